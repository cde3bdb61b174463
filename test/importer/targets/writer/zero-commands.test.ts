/** Each zeroing method on a real loop device. To simulate a device that lacks one, only that call is replaced. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { loadKernel, type Kernel } from "../../../../importer/system/kernel.ts";
import { ZeroCommands } from "../../../../importer/targets/writer/zero-commands.ts";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { assertSame, DISK_SIZE, writeDisk } from "../../../suites/target.ts";
import { withExt2, withLoopDevice } from "../../../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../../../support/tools.ts";
import { requireKoffi } from "../../../support/system/capabilities.ts";
import { writeFully } from "../../../../importer/system/positioned-io.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const kernel = loadKernel();
const skip = requireLoopDevices() || requireKoffi();

/** A range that starts and ends inside a page, and inside a sector of 512. */
const START = 2 * MIB + 700;
const LENGTH = 3 * MIB + 5000;

type Calls = string[];

/** The real kernel with logged zeroing calls, some of them replaced by `answers`. */
function loggingKernel(calls: Calls, answers: Partial<Pick<Kernel, "fallocate" | "blockZeroOut">>): Kernel {
  const real = { ...(kernel as Kernel), ...answers };
  return {
    ...real,
    fallocate: (fd, mode, offset, length) => log(mode, offset, length, real.fallocate(fd, mode, offset, length)),
    blockZeroOut: (fd, offset, length) => log("zero-out", offset, length, real.blockZeroOut(fd, offset, length)),
  };
  function log(call: string, offset: number, length: number, answer: string | undefined): string | undefined {
    calls.push(`${call} ${offset} ${length}`);
    return answer;
  }
}

interface Zeroed {
  readonly calls: Calls;
  readonly answer: boolean;
  readonly after: Buffer;
  readonly expected: Buffer;
}

interface ZeroOptions {
  readonly sectorSize?: 512 | 4096;
  readonly preallocate?: boolean;
  readonly start?: number;
  readonly length?: number;
  readonly times?: number;
}

async function zeroRange(kernelFor: (calls: Calls) => Kernel | undefined, options: ZeroOptions = {}): Promise<Zeroed> {
  const { sectorSize = 512, preallocate = false, start = START, length = LENGTH, times = 1 } = options;
  return await withLoopDevice({ size: DISK_SIZE, sectorSize }, (device) => {
    const expected = fs.readFileSync(device);
    const fd = fs.openSync(device, fs.constants.O_RDWR | fs.constants.O_EXCL);
    try {
      const calls: Calls = [];
      const zeroing = new ZeroCommands({
        fd,
        sectorSize,
        capacity: DISK_SIZE,
        preallocate,
        kernel: kernelFor(calls),
        writeZeros: (offset, count) => writeFully(fd, new Uint8Array(count), offset),
      });
      // Dirty pages at both edges, which dropping the cache must not lose.
      const before = Buffer.alloc(8 * KIB, 0x11);
      writeFully(fd, before, start - before.length);
      expected.set(before, start - before.length);
      if (start + length < DISK_SIZE) {
        writeFully(fd, Buffer.alloc(4 * KIB, 0x22), start + length);
        expected.fill(0x22, start + length, start + length + 4 * KIB);
      }
      let answer = false;
      for (let i = 0; i < times; i++) answer = zeroing.zero(start, length);
      if (answer) expected.fill(0, start, start + length);
      fs.fsyncSync(fd);
      return { calls, answer, after: fs.readFileSync(device), expected };
    } finally {
      fs.closeSync(fd);
    }
  });
}

describe("ZeroCommands", { skip }, () => {
  for (const sectorSize of [512, 4096] as const) {
    it(`punches whole pages and writes the edges (${sectorSize}-byte sectors)`, async () => {
      const { calls, answer, after, expected } = await zeroRange((log) => loggingKernel(log, {}), { sectorSize });
      assert.equal(answer, true);
      assert.deepEqual(calls, [`punch-hole ${2 * MIB + 4 * KIB} ${3 * MIB}`]);
      assertSame(after, expected);
    });
  }

  it("punches up to the end of the device", async () => {
    const start = 3 * MIB;
    const { calls, after, expected } = await zeroRange((log) => loggingKernel(log, {}), {
      start,
      length: DISK_SIZE - start,
    });
    assert.deepEqual(calls, [`punch-hole ${start} ${DISK_SIZE - start}`]);
    assertSame(after, expected);
  });

  it("writes zeros for a range that contains no whole page", async () => {
    const { calls, answer, after, expected } = await zeroRange((log) => loggingKernel(log, {}), { length: 4000 });
    assert.equal(answer, true);
    assert.deepEqual(calls, []);
    assertSame(after, expected);
  });

  it("falls back to BLKZEROOUT and does not try to punch holes again", async () => {
    const result = await zeroRange((log) => loggingKernel(log, { fallocate: () => "EOPNOTSUPP" }), { times: 2 });
    assert.deepEqual(
      result.calls.map((call) => call.split(" ")[0]),
      ["punch-hole", "zero-out", "zero-out"],
    );
    assertSame(result.after, result.expected);
  });

  it("returns false, without further calls, if no method is supported", async () => {
    const none = { fallocate: () => "EOPNOTSUPP", blockZeroOut: () => "ENOTTY" };
    const result = await zeroRange((log) => loggingKernel(log, none), { times: 3 });
    assert.equal(result.answer, false);
    assert.equal(result.calls.length, 2);
  });

  it("returns false without kernel calls", async () => {
    const { answer, after, expected } = await zeroRange(() => undefined);
    assert.equal(answer, false);
    assertSame(after, expected);
  });

  it("uses zero-range instead of punching holes with preallocation", async () => {
    const { calls, after, expected } = await zeroRange((log) => loggingKernel(log, {}), { preallocate: true });
    assert.deepEqual(
      calls.map((call) => call.split(" ")[0]),
      ["zero-range"],
    );
    assertSame(after, expected);
  });

  it("throws an I/O error instead of falling back", async () => {
    const broken = { fallocate: () => "EIO" };
    await assert.rejects(() => zeroRange((log) => loggingKernel(log, broken)), { code: "EIO" });
  });

  it(
    "falls back on a device that advertises discard but cannot do it",
    { skip: requireTools("mount", "umount", "mke2fs") },
    async () => {
      // The backing file is on ext2, which cannot punch holes.
      await withExt2(32 * MIB, async (folder) => {
        await withLoopDevice({ size: DISK_SIZE, folder }, async (device) => {
          const disk = await writeDisk(openTarget(device));
          assertSame(fs.readFileSync(device), disk);
        });
      });
    },
  );
});
