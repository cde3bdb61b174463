import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { freeSpace } from "../../../../importer/worker/volume/free-space.ts";
import { workerPaths } from "../../../../importer/worker/paths.ts";
import { removeLeftovers } from "../../../../importer/worker/volume/volume.ts";
import { withXfs } from "../../../support/system/loop-device.ts";
import { requireFilesystem, requireLoopDevices, requireTools } from "../../../support/tools.ts";

const MIB = 1024 * 1024;
const skip = requireLoopDevices() || requireTools("mkfs.xfs") || requireFilesystem("xfs");

describe("the space of a leftover", { skip }, () => {
  it("is free once it is removed, although XFS frees it in the background", async () => {
    await withXfs((data) => {
      const before = freeSpace(data);
      const fd = fs.openSync(path.join(data, "disk.img"), "w");
      // Many extents take longer to free.
      for (let at = 64 * MIB; at > 0; at -= 32_768) fs.writeSync(fd, Buffer.alloc(4096, 1), 0, 4096, at);
      fs.fsyncSync(fd);
      fs.closeSync(fd);
      removeLeftovers(workerPaths({ DECANT_DATA_DIR: data, DECANT_SCRATCH_DIR: path.join(data, "none") }));
      assert.ok(freeSpace(data) > before - 2 * MIB);
    });
  });
});
