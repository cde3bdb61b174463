/** Which Node.js the launcher runs. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { it } from "node:test";
import { ROOT } from "../support/process/run-decant.ts";
import { withFolder } from "../support/system/loop-device.ts";

const [, MINOR] = /^>=26\.(\d+)$/.exec(JSON.parse(fs.readFileSync(`${ROOT}/package.json`, "utf8")).engines.node);
const [ENOUGH, TOO_OLD] = [`v26.${MINOR}.0`, `v26.${MINOR - 1}.9`];

/** Runs link/decant, which leads through prefix/decant to the package. Each stub of Node.js prints its directory. */
function launch(versions: Record<string, string>) {
  return withFolder((top) => {
    for (const folder of ["link", "prefix", "package/bin"]) fs.mkdirSync(path.join(top, folder), { recursive: true });
    for (const [folder, version] of Object.entries(versions)) {
      fs.mkdirSync(path.join(top, folder), { recursive: true });
      const stub = `#!/bin/sh\ncase $1 in --version) echo ${version} ;; *) echo ${folder} ;; esac\n`;
      fs.writeFileSync(path.join(top, folder, "node"), stub, { mode: 0o755 });
    }
    fs.copyFileSync(`${ROOT}/bin/decant`, `${top}/package/bin/decant`);
    fs.symlinkSync("../package/bin/decant", `${top}/prefix/decant`);
    fs.symlinkSync(`${top}/prefix/decant`, `${top}/link/decant`);
    const env = { PATH: `${top}/first:${top}/second on PATH` };
    const { status, stdout, stderr } = spawnSync(`${top}/link/decant`, { env, encoding: "utf8" });
    return { status, stdout, stderr: stderr.replaceAll(`${top}/`, "") };
  });
}

for (const [title, versions, expected] of [
  ["the first one on PATH", { first: ENOUGH, "second on PATH": "v27.0.0", prefix: ENOUGH }, "first"],
  ["a later one on PATH if the first is too old", { first: TOO_OLD, "second on PATH": "v100.0.0" }, "second on PATH"],
  ["the one beside its installed link, as under sudo or cron", { first: "v18.19.0", prefix: ENOUGH }, "prefix"],
  ["the archive's own", { first: ENOUGH, "package/node/bin": ENOUGH }, "package/node/bin"],
] as const)
  it(`the command runs ${title}`, async () =>
    assert.deepEqual(await launch(versions), { status: 0, stdout: `${expected}\n`, stderr: "" }));

it("the command says in one line which Node.js it needs, and which it found", async () => {
  const needs = `decant: needs Node.js 26.${MINOR} or newer`;
  assert.deepEqual(await launch({ first: TOO_OLD, prefix: "v18.19.0" }), {
    status: 1,
    stdout: "",
    stderr: `${needs}, but first/node is ${TOO_OLD}. Put a suitable one on PATH.\n`,
  });
  assert.equal((await launch({})).stderr, `${needs}, but found no working node. Put a suitable one on PATH.\n`);
});
