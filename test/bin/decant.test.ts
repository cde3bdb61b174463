/**
 * The launcher: which program it starts, and whether from what was built or from the sources.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { withFolder } from "../support/system/loop-device.ts";

const LAUNCHER = path.join(import.meta.dirname, "..", "..", "bin", "decant");
const SOURCES = [
  "cmd/decant.ts",
  "cmd/cdi-importer.ts",
  "controller/plan.ts",
  "formats/raw.ts",
  "importer/engine/jobs/job.ts",
];
const BUILT = ["dist/decant.cjs", "dist/cdi-importer.cjs"];

/** Modification times, in seconds. */
const EARLIER = 1_700_000_000;
const LATER = EARLIER + 60;

/** The entry point that the launcher picks in a tree with these files and times. A stub Node.js prints it. */
async function entryOf(files: Readonly<Record<string, number>>, name = "decant", first = "--version"): Promise<string> {
  return await withFolder(async (home) => {
    for (const [file, time] of Object.entries(files)) {
      fs.mkdirSync(path.join(home, path.dirname(file)), { recursive: true });
      fs.writeFileSync(path.join(home, file), "");
      fs.utimesSync(path.join(home, file), time, time);
    }
    for (const folder of fs.globSync("**/", { cwd: home })) fs.utimesSync(path.join(home, folder), EARLIER, EARLIER);
    fs.mkdirSync(path.join(home, "bin"));
    fs.copyFileSync(LAUNCHER, path.join(home, "bin", "decant"));
    fs.mkdirSync(path.join(home, "node/bin"), { recursive: true });
    fs.writeFileSync(
      path.join(home, "node/bin/node"),
      '#!/bin/sh\nfor entry; do case $entry in -*) ;; *) break ;; esac; done; echo "$entry"',
      { mode: 0o755 },
    );
    fs.symlinkSync("decant", path.join(home, "bin", "cdi-importer"));
    const { stdout, stderr } = spawnSync("sh", [path.join(home, "bin", name), first], { encoding: "utf8" });
    assert.equal(stderr, "");
    return path.relative(fs.realpathSync(home), stdout.trimEnd());
  });
}

function at(time: number, files: readonly string[]): Record<string, number> {
  return Object.fromEntries(files.map((file) => [file, time]));
}

describe("bin/decant", () => {
  it("passes no flag that invalidates the code cache of Node.js's own modules", () => {
    const script = "import v8 from 'node:v8'; console.log(v8.cachedDataVersionTag()); process.exit()";
    const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --import=data:text/javascript,${encodeURIComponent(script)}`;
    const tagOf = (...command) =>
      spawnSync(command[0], command.slice(1), { env: { ...process.env, NODE_OPTIONS }, encoding: "utf8" }).stdout;
    const plain = tagOf(process.execPath, "--input-type=module", "-e", "0");
    assert.match(plain, /^\d+\n$/);
    // The upload proxy starts once and has no threads, so it gives that cache up for fewer collections.
    for (const command of ["convert", "import", "controller", "map"])
      assert.equal(tagOf(LAUNCHER, command, "--help"), plain);
  });

  it("finds its files through a linked directory, and with CDPATH set", async () => {
    await withFolder(async (cwd) => {
      fs.symlinkSync(path.dirname(LAUNCHER), path.join(cwd, "linked"));
      const env = { ...process.env, CDPATH: cwd };
      const { stdout, stderr } = spawnSync(path.join("linked", "decant"), ["--version"], {
        cwd,
        env,
        encoding: "utf8",
      });
      assert.match(stdout, /^decant \d/, stderr);
    });
  });

  it("runs dist/ when there are no sources, as in the container image", async () => {
    assert.equal(await entryOf(at(EARLIER, BUILT)), "dist/decant.cjs");
    assert.equal(await entryOf(at(EARLIER, BUILT), "cdi-importer"), "dist/cdi-importer.cjs");
  });

  it("runs the sources when there is no dist/", async () => {
    assert.equal(await entryOf(at(EARLIER, SOURCES)), "cmd/decant.ts");
    assert.equal(await entryOf(at(EARLIER, SOURCES), "cdi-importer"), "cmd/cdi-importer.ts");
  });

  it("runs dist/ when it is newer than the sources", async () => {
    assert.equal(await entryOf({ ...at(EARLIER, SOURCES), ...at(LATER, BUILT) }), "dist/decant.cjs");
  });

  for (const source of SOURCES) {
    it(`runs the sources when ${source} is newer than dist/`, async () => {
      const files = { ...at(EARLIER, [...SOURCES, ...BUILT]), [source]: LATER };
      assert.equal(await entryOf(files), "cmd/decant.ts");
    });
  }
});
