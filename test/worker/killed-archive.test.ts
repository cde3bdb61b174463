import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { buildTar } from "../support/builders/tar.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const NODE_OPTIONS = `${isolatedEnv().NODE_OPTIONS ?? ""} --require "${ROOT}/test/support/process/kill-at-step.cjs"`;

function unpack(place, names, env) {
  const bytes = Buffer.from(buildTar(names.map((name) => ({ name, content: Buffer.from(name) }))));
  return withServer({ bytes, etag: '"1"' }, ({ origin }) =>
    runWorker(place, {
      args: ["--standalone"],
      env: { IMPORTER_ENDPOINT: `${origin}/x`, IMPORTER_CONTENTTYPE: "archive", ...env },
    }),
  );
}

it("leaves one whole archive after a kill at any step and another run", () =>
  withTemporaryFolder(async (folder) => {
    const seen = new Set<string>();
    for (let step = 1; ; step++) {
      const place = workerPlace(`${folder}/${step}`);
      const names = () => fs.readdirSync(place.data, { recursive: true, encoding: "utf8" }).sort();
      const killed = await unpack(place, ["a", "d/b"], { NODE_OPTIONS, KILL_AT_STEP: String(step) });
      assert.equal(killed.signal, "SIGKILL", killed.log);
      const visible = names()
        .filter((name) => !name.startsWith("."))
        .join();
      // Only the lock file is left to remove, so the import is complete.
      if (names().join() === ".archive.decant-partial,a,d,d/b") break;
      seen.add(visible);
      const { status, log } = await unpack(place, ["d/c"], {});
      assert.deepEqual([status, names()], [0, ["d", "d/c"]], log);
    }
    assert.deepEqual([...seen], ["", "a", "a,d,d/b"]);
  }));
