/**
 * The docs are compared with the program: tables with the registries, commands and links with the tree.
 */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { generatedFiles } from "../bench/docs/pages.ts";
import { archives } from "../formats/archives/registry.ts";
import { codecs } from "../formats/codecs/registry.ts";
import { diskFormats } from "../formats/registry.ts";
import { WARNING_CODES } from "../formats/warning-codes.ts";
import { CONVERT_RULES } from "../importer/api/check-options.ts";
import { consequences, workerExit, type ErrorCode } from "../importer/contract/outcome.ts";
import { settings } from "../importer/contract/settings.ts";
import { UsageError } from "../importer/errors.ts";
import { defaultHttpOptions } from "../importer/http/http-options.ts";
import { openSource, URL_KINDS } from "../importer/sources/registry.ts";
import { generatedCommands } from "./support/commands-page.ts";
import { PAGES, readPage as read } from "./support/manual.ts";
import { ROOT } from "./support/process/run-decant.ts";

const readme = read("README.md");
const manual = read("docs/tasks/download.md");

describe("the documentation", () => {
  it("README.md opens with the two commands to convert a sample and to run the tests", () => {
    const firstScreen = readme.split("\n").slice(0, 24).join("\n");
    const commands = [...firstScreen.matchAll(/`(npm ci && [^`]+)`/g)].map((found) => found[1]);
    assert.equal(commands.length, 2);
    const sample = /^npm ci && bin\/decant convert (images\/qcow2\/\S+\.qcow2) sample\.raw$/.exec(
      commands[0] ?? "",
    )?.[1];
    assert.ok(sample !== undefined && existsSync(path.join(ROOT, sample)), commands[0]);
    assert.equal(commands[1], "npm ci && npm test");
  });

  it("docs/reference/formats.md has a row for every format and wrapper", () => {
    const page = read("docs/reference/formats.md");
    const rows = [...page.matchAll(/^\| ([^|]+) \|/gm)].map((found) => found[1]?.toLowerCase() ?? "").join("\n");
    const names = [...diskFormats, ...codecs, ...archives].map((part) => part.name);
    assert.deepEqual(
      names.filter((name) => !rows.includes(name)),
      [],
    );
  });

  it("has the current help texts; otherwise run npm run golden", async () => {
    const page = "docs/reference/commands.md";
    const [written] = /^.*?-->\n\n?/s.exec(read(page)) ?? [];
    const expected = `${written.trimEnd()}\n\n${await generatedCommands()}`;
    if (process.env["UPDATE_GOLDEN"] !== undefined) writeFileSync(path.join(ROOT, page), expected);
    assert.equal(read(page), expected);
  });

  it("has the figures of the saved results; otherwise run npm run bench:docs", () => {
    for (const [file, content] of Object.entries(generatedFiles())) assert.equal(read(file), content, file);
  });

  it("lists every page in the index", () => {
    const index = read("docs/README.md");
    const unlisted = PAGES.filter((page) => !index.includes(`(${path.relative("docs", page)})`));
    assert.deepEqual(unlisted, ["README.md", "docs/README.md"]);
  });

  it("has every page that the code and the manifests name", () => {
    for (const file of globSync("{cmd,controller,importer,deploy}/**/*.{ts,yaml}", { cwd: ROOT })) {
      for (const page of read(file).match(/(?<!\/)docs\/[\w/-]+\.md/g) ?? [])
        assert.ok(PAGES.includes(page), `${file}: ${page}`);
    }
  });

  it("has a row for every kind of source", async () => {
    const options = { env: {}, http: defaultHttpOptions, signal: new AbortController().signal };
    const words: unknown = await openSource("ftp://host/disk", options).catch((error: unknown) => error);
    assert.ok(words instanceof UsageError);
    const [, known = ""] = words.message.split(";");
    const schemes = known.replace("http(s)://", "http:// https://").match(/[a-z0-9]+:\/\//g) ?? [];
    assert.ok(schemes.length >= 5, known);
    const kinds = URL_KINDS.filter((kind) => kind !== "http").map((kind) => `--source ${kind}`);
    const rows = manual.split("\n").filter((line) => line.startsWith("| "));
    const missing = [...schemes, "oci-archive:", ...kinds].filter((name) => !rows.some((row) => row.includes(name)));
    assert.deepEqual(missing, []);
  });

  it("links only to files and headings that exist", () => {
    for (const page of globSync(["*.md", "{.ci,bench,test}/README.md", "docs/**/*.md"], { cwd: ROOT })) {
      for (const [link, file, anchor] of read(page).matchAll(/\]\(([^)#:]*)(?:#([^)]+))?\)/g)) {
        const target = file ? path.join(path.dirname(page), file) : page;
        assert.ok(existsSync(path.join(ROOT, target)), `${page}: ${link}`);
        if (anchor !== undefined) assert.ok(anchorsOf(read(target)).includes(anchor), `${page}: ${link}`);
      }
    }
  });
});

function anchorsOf(page: string) {
  return [...page.matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

describe("CONTRIBUTING.md", () => {
  it("explains every runtime dependency", () => {
    const page = readFileSync(path.join(ROOT, "CONTRIBUTING.md"), "utf8");
    const listed = readFileSync(path.join(ROOT, "package.json"), "utf8");
    const { dependencies, optionalDependencies } = JSON.parse(listed) as Record<string, Record<string, string>>;
    const names = Object.keys({ ...dependencies, ...optionalDependencies });
    const rows = page.split("\n").filter((line) => line.startsWith("| `"));
    assert.deepEqual(
      names.filter((name) => !rows.some((row) => row.includes(`\`${name}\``))),
      [],
    );
  });
});

describe("docs/reference/library.md", () => {
  it("names every export and option", async () => {
    const page = read("docs/reference/library.md");
    const names = Object.keys({ ...(await import("../importer/index.ts")), ...CONVERT_RULES });
    assert.deepEqual(
      names.filter((name) => !new RegExp(`\`${name}[\`(]`).test(page)),
      [],
    );
  });
});

describe("docs/reference/errors.md", () => {
  it("has a cause and a remedy for every error code, with its exit code and whether it is retried", () => {
    const row = /^\| `(\w+)` +\| (\d+) +\| (yes|no) +\| [^|\s][^|]+\| [^|\s][^|]+\|$/gm;
    const rows = [...read("docs/reference/errors.md").matchAll(row)].map(([, code, exit, retried]) => [
      code,
      { exit: Number(exit), retry: retried === "yes" ? "transient" : "terminal" },
    ]);
    assert.deepEqual(Object.fromEntries(rows), consequences);
  });

  it("lists every warning and note code under its severity", () => {
    const [, refusals, text] = read("docs/reference/errors.md").split(/\n## (?:Refusals|Warnings)\n/);
    const codesIn = (part) => [...part.matchAll(/^\| `(\w+)`/gm)].map((found) => found[1]);
    const [aboutDisk, others, notes] = text.split(/\n### About the options.*\n|\n## Notes\n/).map(codesIn);
    const listed = {
      refusal: codesIn(refusals),
      "disk-warning": aboutDisk,
      warning: others,
      "disk-note": notes.filter((code) => text.includes(`and the note \`${code}\``)),
      note: notes.filter((code) => !text.includes(`and the note \`${code}\``)),
    };
    // An item of these codes may override its row.
    const overrides = {
      refusal: ["PARENT_MODIFIED", "PARENT_NOT_VERIFIED"],
      "disk-warning": [
        "RAW_SHORTER_THAN_LAYOUT",
        "SOURCE_ENDS_IN_SECTOR",
        "TARGET_NOTE",
        "OVERLAY_PARENT_MOVED",
        "SOURCE_END_UNCONFIRMED",
        "SOURCE_IN_USE",
        "SOURCE_MAY_BE_PIECE",
      ],
      warning: ["ARCHIVE_NOTE", "SOURCE_RESTARTED"],
      note: ["RAW_SHORTER_THAN_LAYOUT", "SECTOR_SIZE_DIFFERS", "TARGET_NOTE", "VPC_SIZED_BY_GEOMETRY"],
    };
    for (const [severity, codes] of Object.entries(listed)) {
      const rows = Object.keys(WARNING_CODES).filter((code) => WARNING_CODES[code] === severity);
      assert.deepEqual(new Set(codes), new Set([...rows, ...(overrides[severity] ?? [])]), severity);
    }
  });
});

describe("docs/worker.md", () => {
  const page = readFileSync(path.join(ROOT, "docs", "worker.md"), "utf8");

  it("has the settings of the worker, with their meanings and defaults", () => {
    const rows = [...page.matchAll(/^\| `([^`/]+)` +\| (.+?) +\| (.+?) +\|$/gm)].map((found) => found.slice(1, 4));
    const expected = Object.entries(settings).map(([name, setting]) => [name, setting.meaning, setting.default]);
    assert.deepEqual(rows, expected);
  });

  it("lists every exit code of the worker", () => {
    const codes = [...page.matchAll(/^\| (\d+) +\| /gm)].map((found) => Number(found[1]));
    const possible = Object.keys(consequences).flatMap((code) => {
      return [false, true].map((own) => workerExit(code as ErrorCode, own));
    });
    // Exit 2 is for an unknown flag.
    assert.deepEqual(
      codes,
      [...new Set([0, 2, ...possible])].sort((one, other) => one - other),
    );
  });
});
