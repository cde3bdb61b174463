/**
 * Conversions that fail midway: the exit code, a one-line message, no partial disk, an existing file unchanged, and a
 * device that does not boot.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { before, describe, it } from "node:test";
import { randomBytes } from "../support/builders/base-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { startDecant } from "../support/process/start-decant.ts";
import { withExt4, withFolder, withLoopDevice, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireMounts, requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
/** Incompressible and without zeros, so that every part of it is written. */
const disk = denseDisk(12 * MIB);

interface Fault {
  readonly name: string;
  readonly exit: number;
  readonly message: RegExp;
  /** Builds the faulty image. */
  readonly make: () => Buffer;
  readonly args?: (image: Buffer) => string[];
}

const faults: readonly Fault[] = [
  {
    name: "a truncated qcow2",
    exit: 3,
    message: /beyond the end of the file|the image ends at.*truncated/,
    make: () => imageOf(disk, "qcow2").subarray(0, 8 * MIB),
  },
  {
    name: "a compressed cluster that is damaged",
    exit: 3,
    message: /data for disk offset 0x[0-9a-f]+ cannot be decompressed/,
    make: () => damaged(imageOf(disk, "qcow2", ["-c"])),
  },
  { name: "an xz stream that is damaged", exit: 3, message: /xz/, make: () => damaged(compressed("xz", "-0", "-T1")) },
  {
    name: "a truncated xz stream",
    exit: 3,
    message: /xz.*(ends|truncated)/,
    make: () => compressed("xz", "-0", "-T1").subarray(0, -5000),
  },
  {
    name: "a truncated gzip stream",
    exit: 3,
    message: /gzip.*(ends|truncated)/,
    make: () => compressed("gzip", "-1").subarray(0, -9),
  },
  {
    name: "a gzip stream with a wrong length in its trailer",
    exit: 3,
    message: /gzip/,
    make: () => flipped(compressed("gzip", "-1"), -1),
  },
  {
    name: "a truncated zstd stream",
    exit: 3,
    message: /zstd.*(ends|truncated)/,
    make: () => compressed("zstd", "-1").subarray(0, -50),
  },
  {
    name: "a checksum that differs",
    exit: 6,
    message: /source's sha256 is [0-9a-f]{64}, not 0{64}\. .*The new disk was discarded\. \[SOURCE_CHECKSUM\]/,
    make: () => disk,
    args: () => ["--checksum", `sha256:${"0".repeat(64)}`],
  },
];

describe("a conversion that fails midway", { skip: requireTools("qemu-img", "xz", "zstd") }, () => {
  const images = new Map<string, Buffer>();
  before(() => {
    for (const fault of faults) images.set(fault.name, fault.make());
  });

  for (const [index, { name, exit, message, args }] of faults.entries()) {
    for (const [turn, source] of (["path", "standard input"] as const).entries()) {
      // Each fault meets each kind of target once; the sources take turns.
      const isFirst = (index + turn) % 2 === 0;
      // A local qcow2 that is truncated never reaches the device.
      const deviceSource = index === 0 ? "standard input" : source;
      it(`leaves no partial file and keeps an existing one: ${name}, from ${source}`, async () => {
        await withFolder(async (folder) => {
          const image = images.get(name) ?? assert.fail(name);
          writeFileSync(path.join(folder, "old"), "the old disk");
          const target = isFirst ? ["disk.raw"] : ["--force", "old"];
          const result = await run(folder, image, source, [...(args?.(image) ?? [])], target);
          assertFailed(result, exit, message);
          assert.deepEqual(readdirSync(folder).sort(), ["image", "old"]);
          assert.equal(readFileSync(path.join(folder, "old"), "utf8"), "the old disk");
        });
      });

      if (!isFirst) continue;

      it(
        `zeroes a device's first MiB, and keeps its end: ${name}, from ${deviceSource}`,
        { skip: requireLoopDevices() },
        async () => {
          await withTmpfs(64 * MIB, async (folder) => {
            await withLoopDevice({ size: 14 * MIB, folder }, async (device, backing) => {
              const image = images.get(name) ?? assert.fail(name);
              const behind = readFileSync(backing).subarray(disk.length);
              const result = await run(folder, image, deviceSource, [...(args?.(image) ?? [])], [device]);
              assertFailed(result, exit, message);
              const left = readFileSync(backing);
              const zeros = Buffer.alloc(MIB);
              assert.ok(left.subarray(0, MIB).equals(zeros), "the first MiB is not zeroed");
              assert.ok(left.subarray(disk.length).equals(behind), "bytes behind the disk have changed");
            });
          });
        },
      );
    }
  }
});

describe("a target filesystem that fills up", { skip: requireMounts() || requireTools("qemu-img") }, () => {
  const rows = [
    { name: "tmpfs", within: (body: (folder: string) => Promise<void>) => withTmpfs(8 * MIB, body) },
    { name: "ext4", within: (body: (folder: string) => Promise<void>) => withExt4(16 * MIB, body) },
  ] as const;
  for (const { name, within } of rows) {
    for (const options of [[], ["--threads", "1"], ["--direct"]]) {
      it(
        `exits 4, leaves no partial file and keeps an existing one: ${[name, ...options].join(" ")}`,
        { skip: requireLoopDevices() || requireTools("mke2fs") },
        async () => {
          await withFolder(async (sources) => {
            const source = path.join(sources, "image");
            writeFileSync(source, imageOf(denseDisk(20 * MIB), "qcow2"));
            await within(async (folder) => {
              writeFileSync(path.join(folder, "old"), "the old disk");
              for (const target of [["disk.raw"], ["--force", "old"]]) {
                const args = ["convert", ...options, ...target.slice(0, -1), source, ...target.slice(-1)];
                const result = await startDecant(args, { cwd: folder }).ended;
                assertFailed(
                  result,
                  4,
                  /no space left\. Free up space in its filesystem or pool, or choose another target\. \[TARGET_NO_SPACE\]$/m,
                );
                assert.deepEqual(
                  readdirSync(folder).filter((file) => file !== "lost+found"),
                  ["old"],
                );
                assert.equal(readFileSync(path.join(folder, "old"), "utf8"), "the old disk");
              }
            });
          });
        },
      );
    }
  }
});

async function run(
  folder: string,
  image: Buffer,
  source: "path" | "standard input",
  options: readonly string[],
  target: readonly string[],
): Promise<{ status: number | null; stderr: string }> {
  writeFileSync(path.join(folder, "image"), image);
  const paths = [...target.slice(0, -1), source === "path" ? "image" : "-", ...target.slice(-1)];
  const args = ["convert", "--progress", "none", ...options, ...paths];
  const decant = startDecant(args, { cwd: folder, stdin: source === "path" ? "ignore" : "pipe" });
  decant.child.stdin?.end(image);
  return await decant.ended;
}

function assertFailed(
  { status, stderr }: { status: number | null; stderr: string },
  exit: number,
  message: RegExp,
): void {
  assert.equal(status, exit, stderr);
  assert.match(stderr, message);
  assert.equal(stderr.trimEnd().split("\n").length, 1, stderr);
  assert.doesNotMatch(stderr, /undefined|\[object|NaN|ENOSPC/);
}

function denseDisk(length: number): Buffer {
  const next = randomBytes(3);
  const all = Buffer.alloc(length, 0x41);
  // Every other 4 KiB is random, so that `qemu-img convert -c` compresses every cluster, but only by half.
  for (let at = 0; at < length; at += 8192) for (let i = 0; i < 4096; i++) all[at + i] = next() || 1;
  return all;
}

function compressed(tool: string, ...options: string[]): Buffer {
  return execFileSync(tool, [...options, "-c"], { input: disk, maxBuffer: 64 * MIB });
}

/** Overwrites 128 KiB in the middle, which includes the start of a compressed cluster. */
function damaged(bytes: Buffer): Buffer {
  const changed = Buffer.from(bytes);
  const middle = Math.floor(bytes.length / 2);
  changed.fill(0xff, middle, middle + 128 * 1024);
  return changed;
}

function flipped(bytes: Buffer, at: number): Buffer {
  const changed = Buffer.from(bytes);
  const index = at < 0 ? bytes.length + at : at;
  changed[index] = (changed[index] ?? 0) ^ 1;
  return changed;
}
