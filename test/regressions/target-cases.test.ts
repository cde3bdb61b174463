/**
 * Faults of targets, devices and filesystems that users of image importers have reported, each with its input.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { canAlignBuffers } from "../../importer/system/direct-io.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { imageOf, inTemporaryFolder } from "../support/builders/qemu-images.ts";
import type { RunResult } from "../support/process/run-decant.ts";
import { NOBODY, runDecantAs, startDecant, traceDecant, until } from "../support/process/start-decant.ts";
import { withExt4, withFolder, withLoopDevice, withRamfs, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requirePtrace, requireTools } from "../support/tools.ts";
import { requireHoles } from "../support/system/capabilities.ts";

const MIB = 1024 * 1024;

describe(
  "decant convert to files and devices",
  { skip: requireLoopDevices() || requirePtrace() || requireTools("qemu-img", "mke2fs") },
  () => {
    // kubevirt/containerized-data-importer#4175
    it("writes empty and unaligned images to a 4Kn device", async () => {
      const inputs: readonly (readonly [name: string, image: Uint8Array, disk: Buffer])[] = [
        ["empty qcow2", emptyQcow2(MIB), Buffer.alloc(MIB)],
        ["qcow2 that ends within a sector", imageOf(baseDisk(MIB + 512), "qcow2"), baseDisk(MIB + 512)],
        ["raw of four bytes", Buffer.from("disk"), Buffer.from("disk")],
      ];
      for (const [name, image, disk] of inputs) {
        await withLoopDevice({ size: 3 * MIB, sectorSize: 4096 }, async (device, backing) => {
          await convertTo(device, image, ["--accept=SOURCE_ENDS_IN_SECTOR"]);
          const padded = Buffer.alloc(Math.ceil(disk.length / 4096) * 4096);
          disk.copy(padded);
          assert.ok(fs.readFileSync(backing).subarray(0, padded.length).equals(padded), name);
        });
      }
    });

    // kubevirt/containerized-data-importer#3567
    it("accepts a disk that only just fits the free space", async () => {
      await withExt4(48 * MIB, async (folder) => {
        const { bavail, bsize } = fs.statfsSync(folder);
        const disk = dense(bavail * bsize - 256 * 1024);
        await convertTo(path.join(folder, "disk.raw"), disk);
        assert.ok(fs.readFileSync(path.join(folder, "disk.raw")).equals(disk));
      });
    });

    // harvester/harvester#11696
    it("exits 4 when the data does not fit, but accepts a larger sparse disk", async () => {
      await withExt4(48 * MIB, async (folder) => {
        const target = path.join(folder, "disk.raw");
        const { bavail, bsize } = fs.statfsSync(folder);
        const tooLarge = dense(bavail * bsize + 8 * MIB);
        const early = await convert(target, tooLarge, ["--preallocate", "falloc"]);
        assert.equal(early.status, 4, early.stderr);
        assert.match(early.stderr, new RegExp(`needs ${tooLarge.length} bytes, and its filesystem has \\d+ left`));
        const late = await convert(target, tooLarge);
        assert.equal(late.status, 4, late.stderr);
        assert.match(late.stderr, /no space left/);
        assert.deepEqual(fs.readdirSync(folder), ["lost+found"]);
        await convertTo(target, imageOf(baseDisk(16 * MIB), "qcow2"), ["--size", "1Gi"]);
        assert.equal(fs.statSync(target).size, 1024 * MIB);
      });
    });

    // kubevirt/containerized-data-importer#779
    it("leaves no stale bytes of a device or file in the disk's holes", async () => {
      const disk = baseDisk(4 * MIB);
      for (const [format, ...options] of [["raw"], ["qcow2"], ["vhdx"], ["qcow2", "-c"]] as const) {
        const image = imageOf(disk, format, options);
        for (const stdin of [false, true]) {
          await withLoopDevice({ size: 4 * MIB }, async (device, backing) => {
            await convertTo(device, image, [], stdin);
            assert.ok(fs.readFileSync(backing).equals(disk), `${format}, device`);
          });
          await withFolder(async (folder) => {
            const target = path.join(folder, "disk.raw");
            fs.writeFileSync(target, dense(6 * MIB));
            await convertTo(target, image, ["--force"], stdin);
            assert.ok(fs.readFileSync(target).equals(disk), `${format}, file`);
          });
        }
      }
    });

    // kubevirt/containerized-data-importer#3614
    it("discards the unused blocks of a thin device", async () => {
      const size = 64 * MIB;
      const disk = Buffer.alloc(size);
      baseDisk(2 * MIB).copy(disk);
      const image = imageOf(disk, "qcow2");
      for (const stdin of [false, true]) {
        await withLoopDevice({ size }, async (device, backing) => {
          assert.ok(allocated(backing) >= size, "it is full of random bytes before");
          await convertTo(device, image, [], stdin);
          assert.ok(fs.readFileSync(backing).equals(disk));
          assert.ok(allocated(backing) <= 6 * MIB, `${allocated(backing)} bytes are still allocated`);
        });
      }
    });

    // harvester/harvester#10056
    it("removes a killed run's partial file before it measures the free space", async () => {
      const disk = dense(16 * MIB);
      await withTmpfs(24 * MIB, async (folder) => {
        const first = startDecant(["convert", "-", "disk.raw"], { cwd: folder, stdin: "pipe" });
        await first.feed(disk.subarray(0, 14 * MIB));
        await until(() => allocated(path.join(folder, ".disk.raw.decant-partial")) > 10 * MIB);
        first.child.kill("SIGKILL");
        await first.ended;
        await convertTo(path.join(folder, "disk.raw"), disk, ["--preallocate", "full"]);
        assert.deepEqual(fs.readdirSync(folder), ["disk.raw"]);
        assert.ok(fs.readFileSync(path.join(folder, "disk.raw")).equals(disk));
      });
    });

    // kubevirt/containerized-data-importer#1311
    it("falls back from O_DIRECT to buffered writes with one warning", async () => {
      await withRamfs(async (folder) => {
        const disk = baseDisk(MIB);
        const { status, stderr, stdout } = await convert(path.join(folder, "disk.raw"), disk, ["--direct", "--json"]);
        assert.equal(status, 0, stderr);
        assert.ok(fs.readFileSync(path.join(folder, "disk.raw")).equals(disk));
        const { warnings } = JSON.parse(stdout) as { readonly warnings: readonly { readonly message: string }[] };
        assert.equal(warnings.length, 1);
        // The optional direct-io addon is missing where there is no compiler.
        const note = canAlignBuffers()
          ? /does not support O_DIRECT; writing through/
          : /needs the package @ronomon\/direct-io/;
        assert.match(warnings[0]?.message ?? "", note);
      });
    });

    // kubevirt/containerized-data-importer#2419
    it("reports a disk above the filesystem's maximum file size", async () => {
      await withExt4(16 * MIB, async (folder) => {
        for (const stdin of [false, true]) {
          const { status, stderr } = await convert(path.join(folder, "disk.raw"), emptyQcow2("20T"), [], stdin);
          assert.equal(status, 4, stderr);
          assert.match(stderr, /21990232555520 bytes in .*: file too large for the filesystem\. Use/);
          assert.deepEqual(fs.readdirSync(folder), ["lost+found"]);
        }
      });
    });

    // kubevirt/containerized-data-importer#3212
    it("writes the zeros of a raw image as holes", { skip: requireHoles() }, async () => {
      const disk = Buffer.alloc(64 * MIB);
      baseDisk(2 * MIB).copy(disk, 16 * MIB);
      for (const [image, stdin] of [
        [disk, false],
        [disk, true],
        [gzipSync(disk, { level: 1 }), false],
      ] as const) {
        await withFolder(async (folder) => {
          const target = path.join(folder, "disk.raw");
          await convertTo(target, image, [], stdin);
          assert.ok(fs.readFileSync(target).equals(disk));
          assert.ok(allocated(target) <= 3 * MIB, `${allocated(target)} bytes are allocated`);
        });
      }
    });

    // kubevirt/containerized-data-importer#2638, longhorn/longhorn#8527
    it("names the owner of a device that the user may not write", async () => {
      await withLoopDevice({ size: MIB }, async (device) => {
        await withFolder(async (folder) => {
          fs.chmodSync(folder, 0o755);
          const source = path.join(folder, "image");
          fs.writeFileSync(source, Buffer.alloc(512));
          const { status, stderr } = await runDecantAs(NOBODY, ["convert", source, device]);
          assert.equal(status, 1);
          const { uid, gid } = fs.statSync(device);
          const remedy = `It is owned by user ${uid} and group ${gid}: run as that user or group, or change its owner.`;
          assert.equal(
            stderr,
            `decant: cannot write to the device ${device}: permission denied. ${remedy} [TARGET_DENIED]\n`,
          );
        });
      });
    });

    // kubevirt/containerized-data-importer#1102
    it("reports success only after fsync of the file and its directory, or of the device", async () => {
      await withLoopDevice({ size: 4 * MIB }, async (device) => {
        await withFolder(async (folder) => {
          fs.writeFileSync(path.join(folder, "image"), imageOf(baseDisk(4 * MIB), "qcow2"));
          const calls = "fsync,pwrite64,link,linkat,rename,renameat,renameat2,write,exit_group";
          const file = await traceDecant(calls, ["convert", "image", "disk.raw"], { cwd: folder });
          assert.equal(file.status, 0, file.stderr);
          inOrder(file.trace, [
            /pwrite64\(\d+<.*decant-partial>/,
            /fsync\(\d+<.*decant-partial>/,
            /link|rename/,
            new RegExp(`fsync\\(\\d+<${folder}>`),
            /write\(2<.*4 MiB disk from/,
          ]);
          const onDevice = await traceDecant(calls, ["convert", "image", device], { cwd: folder });
          assert.equal(onDevice.status, 0, onDevice.stderr);
          const lastWrite = onDevice.trace.findLastIndex(
            (line) => line.includes("pwrite64") && line.includes(`<${device}`),
          );
          assert.ok(lastWrite > 0);
          inOrder(onDevice.trace.slice(lastWrite), [
            /pwrite64/,
            new RegExp(`fsync\\(\\d+<${device}`),
            /write\(2<.*4 MiB disk from/,
          ]);
        });
      });
    });

    // kubevirt/containerized-data-importer#3457
    it("reads the source only once", async () => {
      for (const [format, stdin] of [
        ["raw", false],
        ["qcow2", false],
        ["raw", true],
        ["qcow2", true],
      ] as const) {
        await withFolder(async (folder) => {
          const image = imageOf(baseDisk(8 * MIB), format);
          const source = path.join(folder, "image");
          fs.writeFileSync(source, image);
          const fd = stdin ? fs.openSync(source, "r") : undefined;
          const calls = "read,pread64,readv,preadv,preadv2,sendfile,splice,copy_file_range,mmap";
          const args = ["convert", stdin ? "-" : source, path.join(folder, "disk.raw")];
          const { status, stderr, trace } = await traceDecant(calls, args, { stdin: fd ?? "ignore" });
          if (fd !== undefined) fs.closeSync(fd);
          assert.equal(status, 0, stderr);
          const bytes = bytesRead(trace, source);
          assert.ok(bytes > 0.1 * image.length, "the trace shows what is read");
          assert.ok(bytes <= image.length + 256 * 1024, `${bytes} bytes were read of ${image.length} (${format})`);
        });
      }
    });

    // kubevirt/containerized-data-importer#3808
    it("allocates the whole disk with --preallocate, on a device and in a file", async () => {
      const disk = Buffer.alloc(32 * MIB);
      baseDisk(2 * MIB).copy(disk);
      const image = imageOf(disk, "qcow2");
      for (const [mode, stdin] of [
        ["falloc", false],
        ["full", false],
        ["falloc", true],
        ["full", true],
      ] as const) {
        await withFolder(async (folder) => {
          const target = path.join(folder, "disk.raw");
          await convertTo(target, image, ["--preallocate", mode], stdin);
          assert.ok(fs.readFileSync(target).equals(disk), mode);
          assert.ok(allocated(target) >= disk.length, `${mode}: ${allocated(target)} bytes are allocated`);
        });
        await withLoopDevice({ size: disk.length, fill: "zeros" }, async (device, backing) => {
          await convertTo(device, image, ["--preallocate", mode], stdin);
          assert.ok(fs.readFileSync(backing).equals(disk), mode);
          assert.ok(
            allocated(backing) >= disk.length,
            `${mode}: ${allocated(backing)} bytes of the device are allocated`,
          );
        });
      }
    });
  },
);

/** Converts `image` to `target`. */
async function convert(
  target: string,
  image: Uint8Array,
  options: readonly string[] = [],
  stdin = false,
): Promise<RunResult> {
  return await withFolder(async (folder) => {
    const source = path.join(folder, "image");
    fs.writeFileSync(source, image);
    const decant = startDecant(["convert", ...options, stdin ? "-" : source, target], {
      stdin: stdin ? "pipe" : "ignore",
    });
    decant.child.stdin?.end(image);
    return await decant.ended;
  });
}

/** Converts, and asserts success. */
async function convertTo(
  target: string,
  image: Uint8Array,
  options?: readonly string[],
  stdin?: boolean,
): Promise<void> {
  const { status, stderr } = await convert(target, image, options, stdin);
  assert.equal(status, 0, stderr);
}

function emptyQcow2(size: number | string): Buffer {
  return inTemporaryFolder((folder) => {
    execFileSync("qemu-img", ["create", "-q", "-f", "qcow2", "empty", String(size)], { cwd: folder });
    return fs.readFileSync(path.join(folder, "empty"));
  });
}

/** Without a zero in it. */
function dense(length: number): Buffer {
  return Buffer.alloc(length, "no zeros in here; ");
}

function allocated(file: string): number {
  return (fs.statSync(file, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
}

function inOrder(trace: readonly string[], steps: readonly RegExp[]): void {
  let from = 0;
  for (const step of steps) {
    const at = trace.findIndex((line, index) => index >= from && step.test(line));
    assert.ok(
      at >= 0,
      `${String(step)} does not come after what was expected before it:\n${trace.slice(from).join("\n")}`,
    );
    from = at + 1;
  }
}

/** The bytes that calls on `file` returned. strace splits a call into two lines when another thread intervenes. */
function bytesRead(trace: readonly string[], file: string): number {
  const unfinished = new Set<string>();
  let bytes = 0;
  for (const line of trace) {
    const thread = line.split(" ")[0] ?? "";
    const isOurs = line.includes(`<${file}>`) || (unfinished.has(thread) && line.includes("resumed>"));
    if (!isOurs) continue;
    assert.doesNotMatch(line, /mmap|sendfile|splice|copy_file_range/);
    if (line.includes("<unfinished")) unfinished.add(thread);
    else unfinished.delete(thread);
    bytes += Number(/\) += (\d+)$/.exec(line)?.[1] ?? 0);
  }
  return bytes;
}
