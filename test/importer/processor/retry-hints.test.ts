import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { changed, noRanges } from "../../../importer/download/continuation.ts";
import { SourceError } from "../../../importer/errors.ts";
import { stallFailure } from "../../../importer/http/failure.ts";
import { Place } from "../../../importer/http/place.ts";
import { lacksRanges, mayRestart } from "../../../importer/processor/retry-hints.ts";
import { ROOT } from "../../support/process/run-decant.ts";

const PLACE = Place.parse("http://host/disk?sig=secret");

describe("mayRestart and lacksRanges", () => {
  it("are true only for a changed file or missing range support", () => {
    for (const error of [changed(PLACE, "so"), noRanges(PLACE)])
      assert.deepEqual([mayRestart(error), lacksRanges(error)], [true, true]);
    for (const error of [
      stallFailure(PLACE, 1000).error,
      new SourceError("SOURCE_CHANGED", "x"),
      new Error("x"),
      undefined,
    ]) {
      assert.deepEqual([mayRestart(error), lacksRanges(error)], [false, false]);
    }
  });
});

/** The built-in Node.js modules that importing `modules` loads. */
function loadedBy(...modules: readonly string[]): string[] {
  const imports = modules.map((module) => `await import("./${module}");`).join("");
  const script = `${imports} console.log(process.moduleLoadList.join("\\n"));`;
  const args = ["--input-type=module", "--eval", script];
  const loaded = execFileSync(process.execPath, args, { cwd: ROOT, encoding: "utf8" }).split("\n");
  assert.ok(loaded.includes("NativeModule fs"));
  return loaded.flatMap((name) => (name.startsWith("NativeModule ") ? [name.slice("NativeModule ".length)] : []));
}

describe("module loading", () => {
  it("cmd/convert.ts does not load the HTTP or TLS modules", () => {
    const loaded = loadedBy("cmd/convert.ts");
    assert.deepEqual(
      loaded.filter((name) => /^(http|https|http2|tls|_http_\w+)$/.test(name)),
      [],
    );
  });
});
