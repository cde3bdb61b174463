import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { FormatError } from "../../../formats/errors.ts";
import { Interrupted, SourceError, TargetError, UsageError } from "../../../importer/errors.ts";
import { consequences, errorCode, errorText, exitMeanings, workerExit } from "../../../importer/contract/outcome.ts";

const ROOT = path.join(import.meta.dirname, "..", "..", "..");

/** The error codes declared in the source text of an errors.ts. */
function declaredCodes(file: string): string[] {
  const text = readFileSync(path.join(ROOT, file), "utf8");
  return [...text.matchAll(/^ {2}\| "([A-Z_]+)"|(?:TargetErrorCode =|\|) "([A-Z_]+)"/gm)].map(
    (found) => found[1] ?? found[2] ?? "",
  );
}

describe("consequences", () => {
  it("has a row for every code that is declared", () => {
    const declared = new Set([...declaredCodes("formats/errors.ts"), ...declaredCodes("importer/errors.ts")]);
    assert.ok(declared.size >= 16, [...declared].join());
    const rows = new Set(Object.keys(consequences));
    for (const code of declared) assert.ok(rows.delete(code), `${code} has no row`);
    assert.deepEqual([...rows].sort(), ["INTERNAL", "INTERRUPTED", "USAGE"]);
  });

  it("uses exactly the exit statuses that the help and the manual list", () => {
    const explained = new Map(exitMeanings);
    const manual = readFileSync(path.join(ROOT, "docs/reference/commands.md"), "utf8");
    for (const { exit } of Object.values(consequences)) assert.ok(explained.has(exit), `${exit}`);
    const used = new Set([0, ...Object.values(consequences).map(({ exit }) => exit)]);
    for (const [exit] of exitMeanings) {
      assert.ok(used.has(exit), `${exit} is explained and not used`);
      assert.match(manual, new RegExp(`\\b${exit}\\b`));
    }
  });

  it("marks errors with exit status 2, 3 or 6 as terminal", () => {
    for (const [code, { exit, retry }] of Object.entries(consequences)) {
      if (exit === 2 || exit === 3 || exit === 6) assert.equal(retry, "terminal", code);
    }
  });
});

describe("workerExit", () => {
  it("is 143 for an interruption, 0 for a checksum mismatch and otherwise 1", () => {
    for (const code of Object.keys(consequences) as (keyof typeof consequences)[]) {
      const expected = code === "INTERRUPTED" ? 143 : code === "SOURCE_CHECKSUM" ? 0 : 1;
      assert.equal(workerExit(code, false), expected, code);
    }
  });

  it("is 0 for terminal errors under decant's controller", () => {
    for (const code of ["USAGE", "FORMAT_CORRUPT", "TARGET_TOO_SMALL", "SOURCE_CHECKSUM"] as const) {
      assert.equal(workerExit(code, true), 0, code);
    }
    for (const code of ["SOURCE_NOT_FOUND", "TARGET_NO_SPACE", "INTERNAL"] as const) {
      assert.equal(workerExit(code, true), 1, code);
    }
    assert.equal(workerExit("INTERRUPTED", true), 143);
  });
});

describe("errorCode", () => {
  it("returns the code of each error class, and INTERNAL for anything else", () => {
    assert.equal(errorCode(new FormatError("FORMAT_CORRUPT", "m")), "FORMAT_CORRUPT");
    assert.equal(errorCode(new SourceError("SOURCE_TLS", "m")), "SOURCE_TLS");
    assert.equal(errorCode(new TargetError("TARGET_BUSY", "m")), "TARGET_BUSY");
    assert.equal(errorCode(new UsageError("m")), "USAGE");
    assert.equal(errorCode(new Interrupted()), "INTERRUPTED");
    assert.equal(errorCode(Object.assign(new Error("m"), { code: "FORMAT_CORRUPT" })), "INTERNAL");
    assert.equal(errorCode("thrown text"), "INTERNAL");
  });
});

describe("errorText", () => {
  it("joins the message, each distinct cause and the remedy", () => {
    const kernel = new Error("EIO: i/o error, read");
    const between = new Error("the disk is gone", { cause: new Error("the disk is gone", { cause: kernel }) });
    const error = new SourceError("SOURCE_UNAVAILABLE", "cannot read x", { cause: between, remedy: "Look at dmesg." });
    assert.equal(errorText(error), "cannot read x: the disk is gone: EIO: i/o error, read. Look at dmesg.");
    assert.equal(errorText(new UsageError("no")), "no");
    assert.equal(errorText(42), "42");
  });

  it("terminates on a cycle of causes", () => {
    const error = new Error("round");
    error.cause = new Error("and round", { cause: error });
    assert.equal(errorText(error), "round: and round");
  });
});
