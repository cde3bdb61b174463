import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { isUnused } from "../../../../importer/targets/device/partial-mark.ts";
import { RECORD_BEHIND_MARK } from "../../../../importer/targets/device/leftover.ts";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { assertSame, describeTarget, DISK_SIZE, writeDisk } from "../../../suites/target.ts";
import { withExt4, withFolder, withLoopDevice } from "../../../support/system/loop-device.ts";
import { requireLoopDevices, requirePtrace, requireTools } from "../../../support/tools.ts";

const MIB = 1024 * 1024;
const skip = requireLoopDevices();
const skipMounts = skip || requireTools("mount", "umount", "mke2fs");

for (const sectorSize of [512, 4096] as const) {
  describeTarget(`loop device with ${sectorSize}-byte sectors`, skip, async (options, body) => {
    await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
      await body({ target: openTarget(device, options), read: () => readDevice(device) });
    });
  });

  describe(`block device target with ${sectorSize}-byte sectors`, { skip }, () => {
    it("reports its sector size and capacity, also without kernel calls", async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, (device) => {
        for (const kernelCalls of [true, false]) {
          const target = openTarget(device, { kernelCalls });
          assert.equal(target.kind, "block-device");
          assert.equal(target.sectorSize, sectorSize);
          assert.equal(target.capacity, DISK_SIZE);
          assert.equal(target.zeros.startsZeroed, false);
          target.abort();
        }
      });
    });

    it("is marked as unfinished until the rest of its first MiB is flushed", async (context) => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const target = openTarget(device);
        await target.begin(DISK_SIZE);
        await target.writer.write(Buffer.alloc(MIB, "x"), 0);
        const flushed = [];
        context.mock.method(fs, "fsyncSync", () => {
          const bytes = Buffer.from(readDevice(device));
          assert.equal(isUnused(bytes.subarray(0, MIB)), flushed.length < 2);
          flushed.push(bytes.toString("latin1", 0, 6) + bytes.toString("latin1", MIB - 1, MIB));
        });
        target.commit();
        assert.deepEqual(flushed, ["decant\0", "decantx", "xxxxxxx"]);
      });
    });

    it("rejects an oversized disk with both sizes before writing anything", async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const before = readDevice(device);
        const target = openTarget(device);
        await assert.rejects(() => target.begin(DISK_SIZE + 1), {
          code: "TARGET_TOO_SMALL",
          remedy: /8388609.*8388608/,
        });
        target.abort();
        assertSame(readDevice(device), before);
      });
    });

    it("rejects writes past its end, and zeroes the ends of what a stream has reached on abort", async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const target = openTarget(device);
        await target.begin(undefined);
        target.reach(DISK_SIZE);
        await target.writer.write(Buffer.alloc(512, 1), 0);
        await assert.rejects(() => target.writer.write(new Uint8Array(1024), DISK_SIZE - 512), {
          code: "TARGET_TOO_SMALL",
        });
        await assert.rejects(() => target.resize(DISK_SIZE + 1), { code: "TARGET_TOO_SMALL" });
        target.abort();
        assertEmpty(readDevice(device).subarray(0, MIB));
        assertEmpty(readDevice(device).subarray(DISK_SIZE - MIB));
      });
    });

    it("writes only whole sectors", { skip: requirePtrace() }, async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const calls = await withFolder((folder) => traceWrites(device, `${folder}/log`));
        assert.ok(calls.length > 10, `${calls.length} writes`);
        for (const [length, offset] of calls) {
          assert.equal(length % sectorSize, 0, `${length} bytes at ${offset}`);
          assert.equal(offset % sectorSize, 0, `${length} bytes at ${offset}`);
        }
        // The start and the commit each write the first sector, the rest of the first MiB, and that sector again.
        const offsets = calls.map(([, offset]) => offset).filter((offset) => offset < RECORD_BEHIND_MARK);
        assert.deepEqual(offsets, [0, sectorSize, 0, 0, sectorSize, 0]);
        assert.deepEqual(calls.at(-1), [sectorSize, 0]);
      });
    });

    it("writes its first MiB only on commit", async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const target = openTarget(device);
        const disk = await writeDisk(target, false);
        const before = readDevice(device);
        assert.match(before.toString("latin1", 0, 512), /^decant-partial [0-9a-f]{32}\0+$/);
        assertEmpty(before.subarray(512, RECORD_BEHIND_MARK));
        assert.match(before.toString("latin1", RECORD_BEHIND_MARK, MIB), /^decant-wrote \d+ \d+ [\w+/]+\n\0+$/);
        assertSame(before.subarray(MIB), disk.subarray(MIB));
        target.commit();
        assertSame(readDevice(device), disk);
      });
    });

    it("accepts a disk smaller than 1 MiB and leaves the rest of the device unchanged", async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const before = readDevice(device);
        const target = openTarget(device);
        await target.begin(10_000);
        await target.writer.write(Buffer.alloc(10_000, 5), 0);
        await target.resize(10_000);
        target.commit();
        const after = readDevice(device);
        assertSame(after.subarray(0, 10_000), Buffer.alloc(10_000, 5));
        const end = Math.ceil(10_000 / sectorSize) * sectorSize;
        assertEmpty(after.subarray(10_000, end));
        assertSame(after.subarray(end), before.subarray(end));
      });
    });

    it("leaves the device unchanged past the end of a smaller disk", async () => {
      await withLoopDevice({ size: DISK_SIZE + 3 * MIB, sectorSize }, async (device) => {
        const before = readDevice(device);
        const disk = await writeDisk(openTarget(device));
        const after = readDevice(device);
        assertSame(after.subarray(0, DISK_SIZE), disk);
        assertSame(after.subarray(DISK_SIZE), before.subarray(DISK_SIZE));
      });
    });

    it("zeroes the ends of a smaller disk on abort, and nothing behind it", async () => {
      await withLoopDevice({ size: DISK_SIZE + 4 * MIB, sectorSize }, async (device) => {
        const before = readDevice(device);
        const target = openTarget(device);
        await writeDisk(target, false);
        target.abort();
        const after = readDevice(device);
        assertEmpty(after.subarray(0, MIB));
        assertEmpty(after.subarray(DISK_SIZE - MIB, DISK_SIZE));
        assertSame(after.subarray(DISK_SIZE), before.subarray(DISK_SIZE));
      });
    });

    it("skips zeroing with --assume-zero, except for the first MiB", async () => {
      await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device) => {
        const before = readDevice(device);
        const target = openTarget(device, { assumeZero: true });
        assert.equal(target.zeros.startsZeroed, true);
        await target.begin(DISK_SIZE);
        target.zeros.add(0, DISK_SIZE);
        await target.zeros.finish();
        assert.equal(target.zeros.writtenBytes, 0);
        await target.resize(DISK_SIZE);
        target.commit();
        const after = readDevice(device);
        assertEmpty(after.subarray(0, MIB));
        assertSame(after.subarray(MIB, DISK_SIZE - MIB), before.subarray(MIB, DISK_SIZE - MIB));
      });
    });

    it("deallocates zero ranges unless preallocation is on", async () => {
      for (const preallocate of ["off", "falloc", "full"] as const) {
        await withLoopDevice({ size: DISK_SIZE, sectorSize }, async (device, backing) => {
          const target = openTarget(device, { preallocate, assumeZero: preallocate === "full" });
          assert.equal(target.zeros.startsZeroed, false);
          await target.zeros.ahead([0, DISK_SIZE]);
          const disk = await writeDisk(target);
          assertSame(readDevice(device), disk);
          const allocated = fs.statSync(backing).blocks * 512;
          if (preallocate === "off") assert.ok(allocated < 6 * MIB, `${allocated} bytes`);
          else assert.ok(allocated >= DISK_SIZE, `${allocated} bytes`);
        });
      }
    });
  });
}

describe("block device target in use", { skip: skipMounts }, () => {
  it("rejects a mounted device and names the mount point", async () => {
    await withExt4(16 * MIB, (folder, device) => {
      assert.throws(() => openTarget(device), { code: "TARGET_BUSY", message: new RegExp(`mounted at ${folder}$`) });
    });
  });

  it("rejects a device that is open exclusively", async () => {
    await withLoopDevice({ size: DISK_SIZE }, (device) => {
      const first = openTarget(device);
      assert.throws(() => openTarget(device), { code: "TARGET_BUSY" });
      first.abort();
      openTarget(device).abort();
    });
  });

  it("follows a symlink to a device", async () => {
    await withLoopDevice({ size: DISK_SIZE }, async (device) => {
      await withFolder(async (folder) => {
        fs.symlinkSync(device, `${folder}/by-id`);
        const target = openTarget(`${folder}/by-id`);
        const disk = await writeDisk(target);
        assertSame(readDevice(device), disk);
        assert.ok(fs.lstatSync(`${folder}/by-id`).isSymbolicLink());
      });
    });
  });

  it("names the device's owner if permission is denied", async () => {
    await withLoopDevice({ size: DISK_SIZE }, (device) => {
      const module = new URL("../../../../importer/targets/open-target.ts", import.meta.url).href;
      const script = `
        const { openTarget } = await import(${JSON.stringify(module)});
        process.setegid(65534); process.seteuid(65534);
        try { openTarget(${JSON.stringify(device)}); } catch (error) { console.log(error.code, error.remedy); }`;
      const args = ["--no-warnings", "--input-type=module", "-e", script];
      const text = execFileSync(process.execPath, args, { encoding: "utf8" });
      assert.match(text, /^TARGET_DENIED It is owned by user 0 and group \d+/);
    });
  });
});

/** Length and offset of every pwrite made while writing the suite's disk. */
function traceWrites(device: string, log: string): (readonly [length: number, offset: number])[] {
  const moduleOf = (name: string): string => JSON.stringify(new URL(name, import.meta.url).href);
  const script = `
    const { openTarget } = await import(${moduleOf("../../../../importer/targets/open-target.ts")});
    const { writeDisk } = await import(${moduleOf("../../../suites/target.ts")});
    await writeDisk(openTarget(${JSON.stringify(device)}, { kernelCalls: false }));`;
  const args = ["-f", "-qq", "-e", "trace=pwrite64", "-s", "0", "-P", device, "-o", log, process.execPath];
  execFileSync("strace", [...args, "--no-warnings", "--input-type=module", "-e", script]);
  const text = fs.readFileSync(log, "latin1");
  return [...text.matchAll(/pwrite64\(\d+, ""\.\.\., (\d+), (\d+)\) += \d+/g)].map((found) => [
    Number(found[1]),
    Number(found[2]),
  ]);
}

function readDevice(device: string): Buffer {
  return fs.readFileSync(device);
}

function assertEmpty(bytes: Uint8Array): void {
  assertSame(bytes, Buffer.alloc(bytes.length));
}
