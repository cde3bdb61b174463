import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { compileProgram } from "../../scripts/load-program.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const BUNDLE = path.join(ROOT, "dist/decant.bundle.js");
const CONVERT_BUNDLE = path.join(ROOT, "dist/convert.bundle.js");

/** Runs `dist/decant.cjs` in a copy whose files are replaced as given. */
async function runWith(files: Record<string, string>, argument = "--version") {
  return await withTemporaryFolder((folder) => {
    fs.mkdirSync(path.join(folder, "dist"));
    for (const name of ["package.json", "dist/decant.cjs", "dist/decant.bundle.js"])
      fs.copyFileSync(path.join(ROOT, name), path.join(folder, name));
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(folder, "dist", name), text);
    return spawnSync(process.execPath, [path.join(folder, "dist/decant.cjs"), argument], { encoding: "utf8" });
  });
}

describe("a bundled program", () => {
  it("has a code cache that V8 accepts", () => {
    for (const bundle of [BUNDLE, CONVERT_BUNDLE]) assert.equal(compileProgram(bundle).cachedDataRejected, false);
  });

  it("loads no other subcommand for convert", async () => {
    const files = { "convert.bundle.js": '(async function () { console.log("convert alone"); })' };
    assert.equal((await runWith(files, "convert")).stdout, "convert alone\n");
    const hasController = (bundle) => fs.readFileSync(bundle, "latin1").includes("// cmd/controller.ts");
    assert.deepEqual([BUNDLE, CONVERT_BUNDLE].map(hasController), [true, false]);
  });

  it("gives the initializers of all its modules one name", () => {
    const names = fs.readFileSync(BUNDLE, "latin1").matchAll(/= __esm\(\{\s+(?:async )?(\S+)\(/g);
    assert.deepEqual([...new Set(names.map(([, name]) => name))], ["init"]);
  });

  it("runs without a code cache, and with one that V8 rejects", async () => {
    for (const files of [{}, { "decant.bundle.js.cache": "from another version".repeat(9) }])
      assert.match((await runWith(files)).stdout, /^decant \d/);
  });

  it("fails when it waits for something that never comes", async () => {
    const { status, stderr } = await runWith({
      "decant.bundle.js": "(async function () { await new Promise(() => {}); })",
    });
    assert.equal(status, 13);
    assert.match(stderr, /stopped before it had finished/);
  });

  it("can require every package that it names", () => {
    const names = new Set(
      [...fs.readFileSync(BUNDLE, "latin1").matchAll(/requirePackage\("([^"]+)"\)/g)].map(([, name]) => name),
    );
    assert.ok(names.has("jose") && names.has("google-auth-library"));
    const script = `for (const name of ${JSON.stringify([...names])}) require(name)`;
    const { status, stderr } = spawnSync(process.execPath, ["-e", script], { cwd: ROOT, encoding: "utf8" });
    assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
  });
});
