/**
 * One clone and one upload as whole processes, for the fast tier.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { sampleBytes } from "../support/builders/sample-images.ts";
import {
  CLONE_COMPLETE,
  assertEnding,
  assertUploaded,
  diskIn,
  send,
  withTransferSite,
} from "../support/process/transfer-workers.ts";
import { requireTools } from "../support/tools.ts";

const image = sampleBytes("qcow2/zlib.qcow2");

describe("transfer workers", { skip: requireTools("openssl") }, () => {
  it("the upload worker converts a qcow2 to raw", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload();
      assert.equal((await send(worker.endpoint, image)).status, 200);
      await assertUploaded(worker, sampleBytes("raw/patterned.raw"));
    });
  });

  it("the clone workers copy a qcow2 file unchanged", async () => {
    await withTransferSite(async (site) => {
      const [source, place] = [site.directory(), site.place()];
      fs.writeFileSync(path.join(source, "disk.img"), image);
      const { port } = await site.sender(source, "disk");
      assertEnding(await site.receiver(place, port).ended, CLONE_COMPLETE);
      assert.ok(diskIn(place).equals(image));
    });
  });
});
