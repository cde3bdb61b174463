import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { withFolder } from "../support/system/loop-device.ts";

const SCRIPT = path.join(import.meta.dirname, "..", "..", "bin", "pinned-node");

/** Claims the other architecture, whose glibc loader is missing here as it is on musl. */
async function runWithoutGlibc(machineVersion: number) {
  const arch = process.arch === "x64" ? "arm64" : "x64";
  const packaged = `node_modules/node-linux-${arch}/bin`;
  const programs = {
    [`${packaged}/node`]: "#!/missing/loader",
    "bin/uname": `#!/bin/sh\necho ${arch === "x64" ? "x86_64" : arch}`,
    "bin/node": `#!/bin/sh\necho ${machineVersion}`,
  };
  return await withFolder((home) => {
    for (const [name, text] of Object.entries(programs)) {
      fs.mkdirSync(path.join(home, path.dirname(name)), { recursive: true });
      fs.writeFileSync(path.join(home, name), `${text}\n`, { mode: 0o755 });
    }
    const env = { decant_home: home, PATH: `${home}/${packaged}:${home}/bin` };
    return spawnSync("/bin/sh", [SCRIPT], { env, encoding: "utf8" });
  });
}

it("finds its Node.js through a link, although PATH has no tools", () =>
  withFolder((PATH) => {
    fs.symlinkSync(path.join(SCRIPT, "..", "decant"), `${PATH}/decant`);
    const result = spawnSync(`${PATH}/decant`, ["--version"], { env: { ...process.env, PATH }, encoding: "utf8" });
    assert.partialDeepStrictEqual(result, { status: 0, stderr: "" });
  }));

describe("bin/pinned-node without glibc", () => {
  it("runs the machine's Node.js, also if the packaged one is first on PATH", async () => {
    assert.partialDeepStrictEqual(await runWithoutGlibc(26), { status: 0, stdout: "26\n", stderr: "" });
  });

  it("says what is needed if that is too old", async () => {
    const { status, stderr } = await runWithoutGlibc(22);
    assert.equal(status, 1);
    assert.match(stderr, /^decant: needs Node\.js 26 or newer; .* needs glibc/);
  });
});
