import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { it } from "node:test";
import { ROOT } from "../../support/process/run-decant.ts";
import { until } from "../../support/process/start-decant.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

/** Sends the signal before any code of the program has run, and leaves a debugger the time to start. */
const EARLY = "process.kill(process.pid, 'SIGUSR1'); await new Promise((done) => setTimeout(done, 100))";
const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --inspect-port=0 --import=data:text/javascript,${encodeURIComponent(EARLY)}`;

for (const [command, line] of [
  ["convert -q - null:", /^Info {2}0 /gm],
  ["import --standalone -", /"msg":"progress"/g],
]) {
  it(`SIGUSR1 prints the progress of ${command}, and opens no debugger`, (context) =>
    withTemporaryFolder(async (folder) => {
      const paths = {
        DECANT_DATA_DIR: folder,
        DECANT_BLOCK_DEVICE: `${folder}/none`,
        DECANT_SCRATCH_DIR: `${folder}/none`,
      };
      const env = { ...process.env, ...paths, NODE_OPTIONS, DECANT_METRICS_PORT: "0" };
      const child = spawn(`${ROOT}/bin/decant`, command.split(" "), { env });
      context.after(() => child.kill());
      const ended = once(child, "close");
      let log = "";
      child.stderr.on("data", (text) => (log += text));
      for (let count = 1; count <= 2; count++) {
        await until(() => log.match(line)?.length >= count || log.includes("Debugger") || child.exitCode !== null);
        child.kill("SIGUSR1");
      }
      child.stdin.end(Buffer.alloc(4096));
      assert.deepEqual(await ended, [0, null], log);
      assert.doesNotMatch(log, /Debugger|throughput so far/);
    }));
}
