/**
 * Every format onto loop devices with 512- and 4096-byte sectors that hold random bytes. The disk must match, its last
 * sector must be padded with zeros, and the rest of the device must be unchanged.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, createReadStream, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import path from "node:path";
import { before, describe, it } from "node:test";
import { alignUp } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { noise } from "../support/builders/noise.ts";
import { traceDecant } from "../support/process/start-decant.ts";
import { withFolder, withLoopDevice, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requirePtrace, requireTools } from "../support/tools.ts";
import { countThreads, writeInline, writeThreaded } from "../support/system/inline-writes.ts";

const MIB = 1024 * 1024;
const DEVICE_SIZE = 8 * MIB;
/** Ends within a sector of 4096 bytes. */
const DISK_SIZE = 4 * MIB + 1536;

const formats: readonly (readonly [name: string, format: string, ...options: string[]])[] = [
  ["raw", "raw"],
  ["qcow2 with clusters of 512 bytes", "qcow2", "-o", "cluster_size=512"],
  ["qcow2", "qcow2"],
  ["zlib qcow2", "qcow2", "-c"],
  ["zlib qcow2 with clusters of 512 bytes", "qcow2", "-c", "-o", "cluster_size=512"],
  ["vmdk", "vmdk"],
  ["stream-optimized vmdk", "vmdk", "-o", "subformat=streamOptimized"],
  ["vhd", "vpc", "-o", "force_size=on"],
  ["fixed vhd", "vpc", "-o", "subformat=fixed,force_size=on"],
  ["vhdx", "vhdx"],
  ["vdi", "vdi"],
];

interface Setup {
  readonly sectorSize: 512 | 4096;
  readonly threads: number;
  readonly direct: boolean;
  readonly source: "a path" | "a stream";
}

/** Covers every pair of values of any two columns. */
const setups: readonly Setup[] = [
  { sectorSize: 512, threads: 1, direct: false, source: "a path" },
  { sectorSize: 512, threads: 3, direct: true, source: "a stream" },
  { sectorSize: 4096, threads: 1, direct: true, source: "a stream" },
  { sectorSize: 4096, threads: 3, direct: true, source: "a path" },
  { sectorSize: 4096, threads: 3, direct: false, source: "a stream" },
];

describe(
  "decant convert onto a block device",
  { skip: requireLoopDevices() || requirePtrace() || requireTools("qemu-img") },
  () => {
    const garbage = noise(0, DEVICE_SIZE);
    const images = new Map<string, Buffer>();

    before(async () => {
      await withFolder((folder) => {
        const base = path.join(folder, "base.raw");
        writeFileSync(base, sectorwiseDisk());
        for (const [name, format, ...options] of formats) {
          execFileSync("qemu-img", [
            "convert",
            "-f",
            "raw",
            "-O",
            format,
            ...options,
            base,
            path.join(folder, "image"),
          ]);
          images.set(name, readFileSync(path.join(folder, "image")));
        }
      });
    });

    for (const [index, setup] of setups.entries()) {
      const { sectorSize, threads, direct, source } = setup;
      const title = `writes the disk and nothing after it: ${sectorSize}-byte sectors, ${threads === 1 ? "on the main thread" : `${threads} threads`}, ${direct ? "direct" : "buffered"}, from ${source}`;
      it(title, async (context) => {
        if (threads === 1) writeInline(context);
        // The images are too small for further threads otherwise.
        const started = threads > 1 ? writeThreaded(context) : countThreads(context);
        await withDevice(sectorSize, async (device, backing) => {
          // Every other format, so that each still meets both sector sizes and both kinds of source.
          for (const [name] of formats.filter((_, at) => (at + index) % 2 === 0)) {
            fill(device, garbage);
            const [image, earlier] = [path.join(path.dirname(backing), "image"), started()];
            writeFileSync(image, images.get(name) ?? assert.fail(name));
            await convert(source === "a path" ? image : createReadStream(image), device, { threads, direct });
            // Only compressed data gets further threads.
            const expected = threads === 1 ? 0 : /zlib|stream-optimized/.test(name) ? threads : 1;
            assert.equal(started() - earlier, expected, name);
            assertDevice(readFileSync(backing), garbage, sectorSize, name);
          }
        });
      });
    }

    for (const direct of [false, true]) {
      it(`writes only whole sectors of a 4Kn device, ${direct ? "direct" : "buffered"}`, async () => {
        await withDevice(4096, async (device, backing) => {
          for (const name of [
            "qcow2 with clusters of 512 bytes",
            "zlib qcow2 with clusters of 512 bytes",
            "vmdk",
            "raw",
          ]) {
            fill(device, garbage);
            const image = path.join(path.dirname(backing), "image");
            writeFileSync(image, images.get(name) ?? assert.fail(name));
            const args = ["convert", ...(direct ? ["--direct"] : []), image, device];
            const result = await traceDecant("write,pwrite64,pwritev,pwritev2,fallocate,ioctl", args);
            assert.equal(result.status, 0, result.stderr);
            const calls = changesOf(result.trace, device);
            assert.ok(calls.length > 3, `${name}: the trace shows what is written`);
            const odd = calls.filter(
              ({ offset, length }) => offset % 4096 !== 0 || length % 4096 !== 0 || length === 0,
            );
            assert.deepEqual(odd, [], name);
            assertDevice(readFileSync(backing), garbage, 4096, name);
          }
        });
      });
    }
  },
);

/** Backed by tmpfs, because the tests flush often. */
async function withDevice(
  sectorSize: 512 | 4096,
  body: (device: string, backing: string) => Promise<void>,
): Promise<void> {
  await withTmpfs(4 * DEVICE_SIZE, (folder) => withLoopDevice({ size: DEVICE_SIZE, sectorSize, folder }, body));
}

/** Has isolated 512-byte sectors of data, which fill only a part of a 4096-byte sector. */
function sectorwiseDisk(): Buffer {
  const disk = Buffer.concat([baseDisk(4 * MIB), Buffer.alloc(DISK_SIZE - 4 * MIB, 0x5a)]);
  for (let sector = 4096; sector < 4096 + 512; sector += 3)
    disk.fill(sector & 0xff || 1, sector * 512, sector * 512 + 512);
  return disk;
}

function fill(device: string, bytes: Uint8Array): void {
  const fd = openSync(device, "r+");
  writeSync(fd, bytes, 0, bytes.length, 0);
  closeSync(fd);
}

function assertDevice(actual: Buffer, garbage: Buffer, sectorSize: number, name: string): void {
  const disk = sectorwiseDisk();
  const end = alignUp(disk.length, sectorSize);
  const expected = Buffer.from(garbage);
  expected.fill(0, 0, end);
  disk.copy(expected);
  if (actual.equals(expected)) return;
  let at = 0;
  while (actual[at] === expected[at]) at += 1;
  assert.fail(`${name}: differs at ${at} (disk of ${disk.length}, device of ${DEVICE_SIZE}, sector of ${sectorSize})`);
}

interface Change {
  readonly line: string;
  readonly offset: number;
  readonly length: number;
}

/** Writes and zeroings of `device` in a trace. */
function changesOf(trace: readonly string[], device: string): Change[] {
  const changes: Change[] = [];
  for (const line of trace) {
    if (!line.includes(`<${device}>`)) continue;
    const write = /\bpwrite64\(.*, (\d+), (\d+)(?:\) | <unf)/.exec(line);
    const zeroing = /\bfallocate\(.*, (\d+), (\d+)(?:\) | <unf)/.exec(line);
    const ioctl = /\bioctl\(.*(BLKZEROOUT|BLKDISCARD), \[(\d+), (\d+)\]/.exec(line);
    if (write !== null) changes.push({ line, offset: Number(write[2]), length: Number(write[1]) });
    else if (zeroing !== null) changes.push({ line, offset: Number(zeroing[1]), length: Number(zeroing[2]) });
    else if (ioctl !== null) changes.push({ line, offset: Number(ioctl[2]), length: Number(ioctl[3]) });
    else if (!/\bioctl\(.*(BLK\w*(GET|SIZE|RRPART)|FDGET|CDROM_)/.test(line))
      assert.fail(`unexpected system call: ${line}`);
  }
  return changes;
}
