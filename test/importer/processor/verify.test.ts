import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { convert } from "../../../importer/index.ts";
import { DataProcessor } from "../../../importer/processor/data-processor.ts";
import { openReadable } from "../../../importer/sources/readable.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { sampleBytes } from "../../support/builders/sample-images.ts";
import { plainRun } from "../../support/drivers/run-options.ts";
import { isolatedEnv } from "../../support/isolation.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withFolder, withLoopDevice } from "../../support/system/loop-device.ts";
import { requireLoopDevices } from "../../support/tools.ts";
import { writeThreaded } from "../../support/system/inline-writes.ts";

const disk = randomBytes(4 * MIB)
  .fill(0, 0, 512)
  .fill(0, 2 * MIB, 3 * MIB);

describe("verification of a source that is read once", () => {
  it("succeeds for qcow2, VMDK, VHD and OVA streams, and for a gzip file on two threads", async (context) => {
    await withFolder(async (folder) => {
      const [image, target] = [path.join(folder, "image"), path.join(folder, "disk")];
      for (const name of ["qcow2/zlib.qcow2", "vmdk/stream-optimized.vmdk", "vpc/fixed.vhd", "ova/sample.ova"]) {
        await convert(Readable.from(sampleBytes(name)), target, { verify: true, force: true, threads: 1 });
      }
      fs.writeFileSync(image, gzipSync(disk, { level: 1 }));
      const started = writeThreaded(context);
      await convert(image, target, { verify: true, force: true, threads: 2, size: 5 * MIB });
      assert.equal(started(), 1);
      assert.ok(fs.readFileSync(target).equals(Buffer.concat([disk], 5 * MIB)));
    });
  });

  it("sends no additional requests", async () => {
    await withFolder((folder) =>
      withServer({ bytes: disk, etag: '"1"' }, async ({ origin, requests }) => {
        const options = { env: isolatedEnv(), force: true, threads: 1 };
        await convert(origin, path.join(folder, "disk"), options);
        const plain = requests.length;
        await convert(origin, path.join(folder, "disk"), { ...options, verify: true });
        assert.equal(requests.length, 2 * plain);
      }),
    );
  });

  for (const [place, at] of [
    ["the first MiB", 700],
    ["data", MIB + 700],
    ["zeros", 2 * MIB + 700],
  ] as const) {
    it(`fails if ${place} on the device changed behind the page cache`, { skip: requireLoopDevices() }, async (t) => {
      await withLoopDevice({ size: 8 * MIB }, async (device, backing) => {
        const target = openTarget(device);
        const { fsyncSync } = fs;
        using stack = new DisposableStack();
        const storage = stack.adopt(fs.openSync(backing, "r+"), fs.closeSync);
        const damage = () => fs.writeSync(storage, Buffer.of(~disk.readUInt8(at)), 0, 1, at);
        // The main thread flushes the first MiB, and the target's thread all other data.
        t.mock.method(fs, "fsyncSync", (fd) => (fsyncSync(fd), damage()));
        const flush = target.flush.bind(target);
        t.mock.method(target, "flush", (...args) => flush(...args).then(damage));
        const source = openReadable(Readable.from(disk));
        const run = new DataProcessor(
          source,
          target,
          { ...plainRun, verify: true },
          new AbortController().signal,
        ).run();
        await assert.rejects(run, { code: "TARGET_IO", context: { offset: at < MIB ? at : at - 700 } });
        assert.deepEqual(fs.readFileSync(backing).subarray(0, 512), Buffer.alloc(512));
      });
    });
  }
});
