/**
 * The measurement of an image as a process, and the volumes that are requested for its result.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { partitionedDisk } from "../inputs/input-builder.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { filesystemFor } from "../../importer/contract/target-size.ts";
import { freeSpace } from "../../importer/worker/volume/free-space.ts";
import { backupChain } from "../support/builders/backup-chain.ts";
import { noise } from "../support/builders/noise.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withFilesystem } from "../support/system/loop-device.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireFilesystem, requireLoopDevices, requireTools } from "../support/tools.ts";

const DISK = Buffer.from(noise(0, 8 * MIB));

async function measure(settings, more = {}) {
  return await withServer({ etag: '"1"', ...settings }, async ({ origin, served }) => {
    const env = {
      DECANT_CONTROLLER: "1",
      IMPORTER_SOURCE: "http",
      IMPORTER_ENDPOINT: `${origin}/disk`,
      IMPORTER_IMAGE_SIZE: "1Ti",
      ...more,
    };
    const { status, message, log } = await withTemporaryFolder((folder) =>
      runWorker(workerPlace(folder), { task: ["measure"], env }),
    );
    assert.equal(status, 0, log);
    const result = JSON.parse(message);
    return { ...result, size: Number(result.message), served: served() };
  });
}

describe("measuring an image", { concurrency: 2, skip: requireTools("qemu-img", "qemu-io") }, () => {
  const [qcow2, overlay] = backupChain(DISK, [{ writes: ["write 0 4k"], size: 12 * MIB }]).images;

  for (const [name, bytes] of Object.entries({ qcow2, raw: DISK })) {
    it(`reads only the start of a ${name} image, even with a checksum`, async () => {
      const { size, served } = await measure({ bytes }, { IMPORTER_CHECKSUM: `md5:${"0".repeat(32)}` });
      assert.equal(size, DISK.length);
      assert.ok(served < MIB, `${served} bytes`);
    });

    it(`finds the size of a ${name} image that is compressed, or on a server without ranges`, async () => {
      for (const settings of [
        { bytes: gzipSync(bytes, { level: 0 }) },
        { bytes, fault: () => ({ ignoresRange: true }) },
      ])
        assert.equal((await measure(settings)).size, DISK.length);
    });
  }

  it("gives no size for a short disk, even with a checksum", async () => {
    const bytes = gzipSync(partitionedDisk(2 * MIB).subarray(0, MIB));
    assert.match((await measure({ bytes })).message, /RAW_SHORTER_THAN_LAYOUT/);
    const { message } = await measure({ bytes }, { IMPORTER_CHECKSUM: `md5:${"0".repeat(32)}` });
    assert.match(message, /RAW_SHORTER_THAN_LAYOUT/);
  });

  it("gives no size for an image that its header shows to be wrong", async () => {
    const bytes = Buffer.from(qcow2);
    bytes[79] |= 2;
    assert.match((await measure({ bytes })).message, /QCOW2_CORRUPT/);
  });

  it("does not take the first zstd frame's size for the disk's", async () => {
    const frame = zstdCompressSync(DISK, { pledgedSrcSize: DISK.length });
    assert.equal((await measure({ bytes: Buffer.concat([frame, frame]) })).size, 2 * DISK.length);
  });

  it("takes the size of the newest overlay", async () => {
    const fault = (_, { url }) => (url === "/monday" ? { bytes: overlay } : undefined);
    assert.equal((await measure({ bytes: qcow2, fault }, { DECANT_OVERLAYS: "monday" })).size, 12 * MIB);
  });

  it("stops decompressing at the limit", async () => {
    const { size } = await measure({ bytes: gzipSync(Buffer.alloc(64 * MIB, 1)) }, { IMPORTER_IMAGE_SIZE: "4Mi" });
    assert.ok(size > 4 * MIB && size < 16 * MIB, String(size));
  });

  it("stops within one step of the limit in a run of zeros, which it takes 256 MiB at a time", async () => {
    const bytes = Buffer.concat(Array(32).fill(gzipSync(Buffer.alloc(64 * MIB))));
    const { size } = await measure({ bytes }, { IMPORTER_IMAGE_SIZE: "4Mi" });
    assert.ok(size > 4 * MIB && size < 272 * MIB, String(size));
  });

  it("fails terminally for an image that cannot be imported", async () => {
    assert.equal((await measure({ bytes: Buffer.from(qcow2).fill(9, 7, 8) })).terminal, true);
  });
});

describe("the PVC of a measured disk", () => {
  for (const type of ["ext4", "xfs"]) {
    const skip = requireLoopDevices() || requireTools("mke2fs", "mkfs.xfs") || requireFilesystem(type);
    it(`holds all of it on ${type} with default options`, { skip }, async () => {
      for (const mib of [156, 340, 1800, 200_000]) {
        const free = await withFilesystem(filesystemFor(mib * MIB), [`mkfs.${type}`], freeSpace);
        assert.ok(free > mib * MIB * 1.01, `${free} bytes for ${mib} MiB`);
      }
    });
  }
});
