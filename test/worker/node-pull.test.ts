/**
 * Node pull as in a pod: the image's container runs the image server, the worker imports from it, and the server then
 * exits.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { volumeFiles, runWorker, workerPlace } from "../support/process/worker.ts";
import { buildImageServer, withImageServer } from "../support/servers/image-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const server = await buildImageServer();
const disk = sampleBytes("raw/patterned.raw");

describe("node pull", { skip: server.skip, concurrency: 2 }, () => {
  for (const [name, image] of [
    ["disk.qcow2", sampleBytes("qcow2/zlib.qcow2")],
    ["50% of my disk?#.img", disk],
  ] as const) {
    it(`imports ${name} with the image's labels, and the image server then exits`, async () => {
      if (server.skip !== false) return;
      await withTemporaryFolder(async (folder) => {
        const [imageFolder, shared] = ["disk", "shared"].map((part) => path.join(folder, part)) as [string, string];
        fs.mkdirSync(imageFolder);
        fs.mkdirSync(shared);
        fs.writeFileSync(path.join(imageFolder, name), image);
        const env = { INSTANCETYPE_KUBEVIRT_IO_DEFAULT_PREFERENCE: "fedora" };
        await withImageServer(server.path, { imageFolder, shared, env }, async (running) => {
          const place = workerPlace(folder);
          const { status, message, log } = await runWorker(place, {
            env: {
              IMPORTER_SOURCE: "http",
              IMPORTER_PULL_METHOD: "node",
              IMPORTER_ENDPOINT: `${running.origin()}/disk.img`,
              IMPORTER_READY_FILE: path.join(shared, "ready"),
              IMPORTER_DONE_FILE: path.join(shared, "done"),
              // Must be bypassed for the sidecar.
              http_proxy: "http://127.0.0.1:9",
            },
          });
          assert.equal(status, 0, log);
          assert.match(message ?? "", /"labels":\{"instancetype\.kubevirt\.io\/default-preference":"fedora"\}/);
          assert.deepEqual(volumeFiles(place), ["disk.img"]);
          assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(disk));
          assert.equal(await running.ended, 0);
          assert.deepEqual(fs.readdirSync(shared), []);
        });
      });
    });
  }
});
