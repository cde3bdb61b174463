/** The worker with a list of overlays. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { MIB } from "../../formats/helpers/bytes.ts";
import { backupChain } from "../support/builders/backup-chain.ts";
import { noise } from "../support/builders/noise.ts";
import { runWorker, volumeFiles, workerPlace, type WorkerPlace, type WorkerResult } from "../support/process/worker.ts";
import { withServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { requireTools } from "../support/tools.ts";

const LOGIN = `Basic ${Buffer.from("me:hunter2").toString("base64")}`;

function chain() {
  return backupChain(noise(0, 2 * MIB), [{ writes: ["write -z 0 1M"] }, { writes: ["write 2M 1M"], size: 3 * MIB }]);
}

/** Serves /vm/N to one user. */
async function restore(place: WorkerPlace, images: readonly Buffer[], overlays: string): Promise<WorkerResult> {
  const serve = (url = "", login = ""): Fault => {
    const bytes = images[Number(url.slice("/vm/".length))];
    return login !== LOGIN ? { status: 401 } : bytes === undefined ? { status: 404 } : { bytes };
  };
  const settings = { bytes: Buffer.alloc(0), etag: '"one"' };
  return await withServer(
    { ...settings, fault: (_, { url, headers }) => serve(url, headers.authorization) },
    ({ origin }) =>
      runWorker(place, {
        env: {
          DECANT_CONTROLLER: "1",
          IMPORTER_SOURCE: "http",
          IMPORTER_ENDPOINT: `${origin}/vm/0`,
          IMPORTER_ACCESS_KEY_ID: "me",
          IMPORTER_SECRET_KEY: "hunter2",
          IMPORTER_IMAGE_SIZE: "8Mi",
          FILESYSTEM_OVERHEAD: "0",
          DECANT_OVERLAYS: overlays,
        },
      }),
  );
}

describe("the worker with overlays", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  it("applies them with the source's credentials, and grows the disk to the request", () =>
    withFolder(async (folder) => {
      const [place, { images, disk }] = [workerPlace(folder), chain()];
      const { message, log } = await restore(place, images, "1,../vm/2");
      assert.match(message ?? "", /Import Complete/, log);
      assert.deepEqual(volumeFiles(place), ["disk.img"]);
      assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(Buffer.concat([disk], 8 * MIB)));
    }));

  it("names what is wrong, and never imports the base alone", () =>
    withFolder(async (folder) => {
      const [place, { images }] = [workerPlace(folder), chain()];
      for (const [overlays, expected] of [
        ["1,7", /\/vm\/7.*\[SOURCE_NOT_FOUND\]$/],
        ["2,1", /is smaller than the disk below it.*"terminal":true/],
        ["../../1", /must stay in the source's server.*"terminal":true/],
      ] as const) {
        assert.match((await restore(place, images, overlays)).message ?? "", expected);
        assert.deepEqual(volumeFiles(place), []);
      }
    }));
});
