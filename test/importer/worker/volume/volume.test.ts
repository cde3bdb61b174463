import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { readConfig } from "../../../../importer/contract/config.ts";
import { TargetError } from "../../../../importer/errors.ts";
import { loadKernel } from "../../../../importer/system/kernel.ts";
import { openFileTarget } from "../../../../importer/targets/file/open-file.ts";
import { workerPaths, type WorkerPaths } from "../../../../importer/worker/paths.ts";
import { freeSpace } from "../../../../importer/worker/volume/free-space.ts";
import { probeVolume, removeLeftovers, volumeKind } from "../../../../importer/worker/volume/volume.ts";
import { withLoopDevice, withTmpfs } from "../../../support/system/loop-device.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireLoopDevices, requireMounts } from "../../../support/tools.ts";

const MIB = 1024 * 1024;
const TEMPORARY = ".decant-0b06ed5c-9a37-4d3c-8c17-7d04a9f3a6a1";
const config = readConfig({ PREALLOCATION: "false", IMPORTER_IMAGE_SIZE: "1Gi", FILESYSTEM_OVERHEAD: "0.06" });

function pathsIn(folder: string): WorkerPaths {
  const at = (name: string): string => path.join(folder, name);
  return workerPaths({
    DECANT_DATA_DIR: at("data"),
    DECANT_BLOCK_DEVICE: at("device"),
    DECANT_SCRATCH_DIR: at("scratch"),
  });
}

function isTargetError(code: string, text: RegExp): (error: unknown) => boolean {
  return (error) => error instanceof TargetError && error.code === code && text.test(error.message);
}

describe("volumeKind", () => {
  it("is filesystem only if the device path does not exist", async () => {
    await withTemporaryFolder(async (folder) => {
      const paths = pathsIn(folder);
      assert.equal(volumeKind(paths), "filesystem");
      fs.writeFileSync(paths.device, "");
      assert.equal(volumeKind(paths), "block");
      assert.equal(volumeKind({ ...paths, device: path.join(paths.device, "below-a-file") }), "block");
    });
  });
});

describe("removeLeftovers", () => {
  it("removes only decant's temporary files and the disk", async () => {
    await withTemporaryFolder(async (folder) => {
      const paths = pathsIn(folder);
      const leftovers = [`data/${TEMPORARY}`, `data/.disk.img.decant-partial`, "data/disk.img", `scratch/${TEMPORARY}`];
      const others = [
        "data/other",
        "data/.decant-x",
        "data/disk.img.old",
        "scratch/tmpimage",
        "data/.other.decant-partial",
      ];
      fs.mkdirSync(paths.data);
      fs.mkdirSync(paths.scratch);
      for (const name of [...leftovers, ...others]) fs.writeFileSync(path.join(folder, name), "x");
      const removed = removeLeftovers(paths).map((name) => path.relative(folder, name));
      assert.deepEqual([...removed].sort(), [...leftovers].sort());
      for (const name of others) assert.ok(fs.existsSync(path.join(folder, name)), name);
      assert.deepEqual(removeLeftovers(paths), []);
    });
  });

  it("keeps the disk on request or if it is a directory, and removes a symlink", async () => {
    await withTemporaryFolder(async (folder) => {
      const paths = pathsIn(folder);
      const disk = path.join(paths.data, "disk.img");
      fs.mkdirSync(paths.data);
      fs.writeFileSync(disk, "x");
      assert.deepEqual(removeLeftovers(paths, { keepsDisk: true }), []);
      fs.unlinkSync(disk);
      fs.mkdirSync(disk);
      assert.deepEqual(removeLeftovers(paths), []);
      fs.rmdirSync(disk);
      fs.symlinkSync("nowhere", disk);
      assert.deepEqual(removeLeftovers(paths), [disk]);
    });
  });

  it("fails with TARGET_BUSY if the partial file is being written", async () => {
    await withTemporaryFolder(async (folder) => {
      const paths = pathsIn(folder);
      const disk = path.join(paths.data, "disk.img");
      fs.mkdirSync(paths.data);
      const options = { preallocate: "off", force: true, direct: false, mode: 0o660, owner: undefined } as const;
      const target = openFileTarget(disk, disk, { ...options, kernel: loadKernel() });
      assert.throws(() => removeLeftovers(paths), isTargetError("TARGET_BUSY", /another process is writing/));
      target.abort();
    });
  });
});

describe("probeVolume", () => {
  it("reports a filesystem's free space with the requested size and overhead", { skip: requireMounts() }, async () => {
    await withTmpfs(8 * MIB, (data) => {
      const volume = probeVolume("filesystem", { ...pathsIn("/nowhere"), data }, config);
      assert.deepEqual(volume, {
        kind: "filesystem",
        free: 8 * MIB,
        total: 8 * MIB,
        requested: 2 ** 30,
        overhead: 0.06,
      });
      fs.writeFileSync(path.join(data, "file"), Buffer.alloc(MIB));
      assert.equal(freeSpace(data), 7 * MIB);
    });
  });

  it("reports a block device's capacity", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: 2 * MIB, fill: "zeros" }, (device) => {
      const volume = probeVolume("block", { ...pathsIn("/nowhere"), device }, config);
      assert.deepEqual(volume, { kind: "block", capacity: 2 * MIB });
    });
  });

  it("fails if the volume is missing or not a block device", async () => {
    await withTemporaryFolder(async (folder) => {
      const paths = pathsIn(folder);
      assert.throws(
        () => probeVolume("filesystem", paths, config),
        isTargetError("TARGET_IO", /the free space of .*data/),
      );
      assert.throws(() => probeVolume("block", paths, config), isTargetError("TARGET_IO", /the size of .*device/));
      fs.writeFileSync(paths.device, "");
      assert.throws(() => probeVolume("block", paths, config), isTargetError("TARGET_DENIED", /is not a block device/));
    });
  });
});
