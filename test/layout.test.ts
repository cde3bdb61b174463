/**
 * Rules for the tree: tests mirror the sources, and every format is in its registry.
 */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { OPTION } from "../importer/options.ts";
import { fixturesOf } from "./runner/prepare.ts";
import { tierOf } from "./runner/tiers.ts";
import { goProgramsNamedIn, listedPrograms } from "./support/servers/go-programs.ts";
import { listedTools } from "./support/packages.ts";

const ROOT = path.join(import.meta.dirname, "..");

/** Optional native packages, and where alone they are loaded; the lint rule does not see through createRequire. */
const NATIVE: Readonly<Record<string, RegExp>> = {
  koffi: /^(importer\/system\/kernel|formats\/codecs\/system\/)/,
  "@ronomon/direct-io": /^importer\/system\/direct-io\.ts$/,
};

/** Which file lists what: the interface that an export is declared as, and the registry it must be in. */
const REGISTRIES = [
  { kind: "DiskFormat", files: "formats/{*,*/*}.ts", registry: "formats/registry.ts" },
  { kind: "Codec", files: "formats/codecs/{*,*/*}.ts", registry: "formats/codecs/registry.ts" },
  { kind: "Archive", files: "formats/archives/{*,*/*}.ts", registry: "formats/archives/registry.ts" },
] as const;

describe("layout", () => {
  it("every unit test's folder mirrors a source folder", () => {
    const orphans = sources("test/{formats,importer,controller,cmd}/**/*.test.ts").filter((file) => {
      return !existsSync(path.join(ROOT, path.dirname(file.slice("test/".length))));
    });
    assert.deepEqual(orphans, [], list("are in a folder that the sources do not have", orphans));
  });

  it("importer/ and controller/ keep their files in layer folders", () => {
    const loose = [
      "controller/lead.ts",
      "controller/run.ts",
      "importer/errors.ts",
      "importer/index.ts",
      "importer/options.ts",
      "importer/phases.ts",
      "importer/waits.ts",
      "importer/warnings.ts",
    ];
    assert.deepEqual(sources("{controller,importer}/*.ts"), loose);
  });

  it("a planner's function that takes the draft is not named like a query", () => {
    const taking = /function (\w+)\([^)]*: (?:DataVolumeDraft|ActionList)\b/g;
    const names = sources("controller/plan/**/*.ts").flatMap((file) =>
      [...read(file).matchAll(taking)].map(([, name]) => name),
    );
    assert.ok(names.includes("planClone"));
    assert.deepEqual(
      names.filter((name) => /^(?:check|find|is|has|needs|must|may|a?waits)[A-Z]|(?:Of|For|Blocker)$/.test(name)),
      [],
    );
  });

  it("the fast tier needs no Go program, image or download", () => {
    const fast = sources("test/**/*.test.ts").filter((file) => tierOf(file) === "fast");
    assert.deepEqual(
      fast.filter((file) => fixturesOf(file).length > 0),
      [],
    );
  });

  it("the library recognises errors by isError, which works across contexts", () => {
    const library = sources("{formats,importer}/**/*.ts").filter((file) => !file.startsWith("importer/worker/"));
    const files = library.filter((file) => /instanceof (?:Range|Type|Syntax)?Error\b/.test(read(file)));
    assert.deepEqual(files, ["formats/errors.ts"]);
  });

  it("native packages are loaded in their own files only", () => {
    const loaders = Object.entries(NATIVE).flatMap(([name, place]) => {
      const files = sources("{cmd,controller,formats,importer}/**/*.ts").filter((file) =>
        read(file).includes(`"${name}"`),
      );
      return files.filter((file) => !place.test(file)).map((file) => `${file} (${name})`);
    });
    assert.deepEqual(loaders, [], list("load a native package elsewhere", loaders));
  });

  for (const { kind, files, registry } of REGISTRIES) {
    it(`${registry} lists every ${kind}`, () => {
      const declaration = new RegExp(`^export const (\\w+): ${kind}\\b`, "gm");
      const declared = sources(files).flatMap((file) => {
        return [...read(file).matchAll(declaration)].map((found) => ({ file, name: found[1] ?? "" }));
      });
      assert.ok(declared.length > 0, `no file declares a ${kind}`);
      const listed = read(registry);
      const missing = declared.filter(({ file, name }) => {
        const specifier = path.relative(path.dirname(registry), file);
        return !new RegExp(`import \\{[^}]*\\b${name}\\b[^}]*\\} from "\\./${specifier}"`).test(listed);
      });
      const names = missing.map(({ file, name }) => `${file} (${name})`);
      assert.deepEqual(names, [], list(`are not in ${registry}`, names));
    });
  }

  it("every tool that npm test installs is used by a test", () => {
    const tests = sources("test/**/*.ts").filter((file) => file !== "test/support/packages.ts");
    const text = tests.map(read).join("\n");
    const unused = listedTools().filter((tool) => !text.includes(`"${tool}"`));
    assert.deepEqual(unused, [], list("are listed in test/support/packages.ts and used nowhere", unused));
  });

  // CI has every privilege, so it would not notice a missing probe otherwise.
  for (const [need, use, probe] of [
    [
      "mounts",
      /\b(?:with(?:Tmpfs|Ramfs|Mount|ReadableProject)|runDecantAs)\(|Sync\("mount"/,
      /require(?:Mounts|LoopDevices|ImageBase)\(/,
    ],
    ["loop devices", /\bwith(?:LoopDevice|Ext[24]|Xfs|Mirror)\(/, /requireLoopDevices\(/],
    ["ptrace", /traceDecant\(|["`]strace\b/, /requirePtrace\(/],
  ]) {
    it(`a file that uses ${need} has the probe`, () => {
      const files = sources("test/**/*.test.ts").filter((file) => tierOf(file) !== "cluster" && use.test(read(file)));
      assert.deepEqual(
        files.filter((file) => !probe.test(read(file))),
        [],
      );
    });
  }

  it("every program that the runner builds is used by a test", () => {
    const used = sources("test/**/*.test.ts").flatMap((file) => goProgramsNamedIn(read(file)));
    const unused = listedPrograms().filter((name) => !used.includes(name));
    assert.deepEqual(unused, [], list("are listed in test/support/servers/go-programs.ts and used nowhere", unused));
  });

  it("names the command's flags outside cmd/ only in remedies", () => {
    const flags = Object.values(OPTION).flatMap(({ command }) => command.match(/--[a-z-]+/g) ?? []);
    const named = new RegExp(`(?:${flags.join("|")})(?![a-z-])`);
    // Comments, a remedy's wording for the command, and the flags of other programs.
    const exempt = /^\s*(?:\/?\*|\/\/)|command: |skopeo |diskutil |gpg |--allow-node-identity/;
    const naming = sources("{importer,formats}/**/*.ts")
      .filter((file) => !["formats/remedy.ts", "importer/options.ts", "importer/contract/settings.ts"].includes(file))
      .filter((file) =>
        read(file)
          .split("\n")
          .some((line) => named.test(line) && !exempt.test(line)),
      );
    assert.deepEqual(naming, [], list("name a flag instead of using OPTION", naming));
  });
});

function sources(pattern: string): string[] {
  return globSync(pattern, { cwd: ROOT }).sort();
}

function read(file: string): string {
  return readFileSync(path.join(ROOT, file), "utf8");
}

function list(complaint: string, names: readonly string[]): string {
  return `${names.length} ${complaint}:\n${names.map((name) => `  ${name}`).join("\n")}`;
}
