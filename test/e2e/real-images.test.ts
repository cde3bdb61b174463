/**
 * Images that other software than qemu-img made: disks of Virtual PC, Hyper-V, Disk2vhd and VMware from the QEMU sources,
 * images by Bochs, and boot media and filesystems from Debian packages. Each becomes the raw disk that qemu-img makes of it,
 * from a file and from standard input.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { fetchRealImages } from "../support/builders/debian-packages.ts";
import { runDecant, type RunResult } from "../support/process/run-decant.ts";
import { startDecant } from "../support/process/start-decant.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { requireTools } from "../support/tools.ts";

const { packages, qemuSource } = fetchRealImages();

/** Unpacks a sample from QEMU's iotests into `folder`. */
function unpackSample(name: string, folder: string): string {
  const file = path.join(folder, name);
  unpack(["bzip2", "-dc", qemuSource.path(`${name}.bz2`)], file);
  return file;
}

function unpack([program, ...args]: readonly [string, ...string[]], file: string): void {
  const output = fs.openSync(file, "w");
  try {
    execFileSync(program, args, { stdio: ["ignore", output, "inherit"] });
  } finally {
    fs.closeSync(output);
  }
}

/** Converts from the file and from standard input. Both must give the disk that qemu-img reads. */
async function assertSameDisk(image: string, format: string, folder: string, ...args): Promise<RunResult> {
  const disk = path.join(folder, "disk.raw");
  const run = await runDecant(["convert", "--json", ...args, image, disk]);
  assert.equal(run.status, 0, run.stderr);
  assertEqualDisks(format, image, disk);
  const stdinDisk = path.join(folder, "passed.raw");
  const stdin = fs.openSync(image, "r");
  try {
    const fromStdin = await startDecant(["convert", "--json", ...args, "-", stdinDisk], { stdin }).ended;
    assert.equal(fromStdin.status, 0, fromStdin.stderr);
  } finally {
    fs.closeSync(stdin);
  }
  // Compared with the first result, because qemu-img would read all of a VHDX again.
  assertEqualDisks("raw", disk, stdinDisk);
  return run;
}

function assertEqualDisks(format: string, image: string, disk: string): void {
  const info = execFileSync("qemu-img", ["info", "-f", format, "--output=json", image], { encoding: "utf8" });
  assert.equal(fs.statSync(disk).size, (JSON.parse(info) as { "virtual-size": number })["virtual-size"]);
  execFileSync("qemu-img", ["compare", "-q", "-f", format, "-F", "raw", image, disk], { stdio: "pipe" });
}

function result(run: RunResult): { readonly format: string; readonly warnings: readonly { readonly code: string }[] } {
  return JSON.parse(run.stdout) as ReturnType<typeof result>;
}

describe("images of other hypervisors", { skip: qemuSource.skip || requireTools("qemu-img", "bzip2") }, () => {
  for (const [name, format, maker, ...args] of [
    ["virtualpc-dynamic.vhd", "vpc", "Virtual PC"],
    ["hyperv2012r2-dynamic.vhd", "vpc", "Hyper-V 2012 R2"],
    ["d2v-zerofilled.vhd", "vpc", "Disk2vhd"],
    ["iotest-dynamic-1G.vhdx", "vhdx", "Hyper-V"],
    ["test-disk2vhd.vhdx", "vhdx", "Disk2vhd"],
    ["iotest-version3.vmdk", "vmdk", "VMware, version 3"],
    // Only the boot sector of a disk.
    ["grub_mbr.raw", "raw", "GRUB", "--accept=RAW_SHORTER_THAN_LAYOUT"],
  ] as const) {
    it(`converts ${name} (${maker}) as qemu-img does`, async () => {
      await withFolder(async (folder) => {
        const run = await assertSameDisk(unpackSample(name, folder), format, folder, ...args);
        assert.equal(result(run).format, format);
      });
    });
  }

  it("replays the log of a dirty Hyper-V VHDX in memory, and leaves the image unchanged", async () => {
    await withFolder(async (folder) => {
      const image = unpackSample("iotest-dirtylog-10G-4M.vhdx", folder);
      const before = createHash("sha256").update(fs.readFileSync(image)).digest("hex");
      const disk = path.join(folder, "disk.raw");
      const run = await runDecant(["convert", "--json", image, disk]);
      assert.equal(run.status, 0, run.stderr);
      assert.deepEqual(
        result(run).warnings.map((warning) => warning.code),
        ["VHDX_LOG_REPLAYED"],
      );
      assert.equal(createHash("sha256").update(fs.readFileSync(image)).digest("hex"), before, "the image is unchanged");
      execFileSync("qemu-img", ["check", "-q", "-r", "all", "-f", "vhdx", image], { stdio: "pipe" });
      assertEqualDisks("vhdx", image, disk);
    });
  });

  for (const name of ["afl9.vmdk", "afl5.img"]) {
    it(`${name} (made by a fuzzer) is refused, as qemu-img refuses it`, async () => {
      await withFolder(async (folder) => {
        const image = unpackSample(name, folder);
        assert.throws(() => execFileSync("qemu-img", ["info", image], { stdio: "pipe" }));
        const { status, stderr } = await runDecant(["convert", image, path.join(folder, "disk.raw")]);
        assert.equal(status, 3, stderr);
        assert.deepEqual(fs.readdirSync(folder), [name]);
      });
    });
  }
});

describe("images by Bochs", { skip: packages.skip || requireTools("qemu-img") || notOnX64() }, () => {
  // bximage reads and writes whole cylinders, so the disk is a multiple of 16 heads × 63 sectors.
  const size = 20 * 16 * 63 * 512;
  for (const [mode, format] of [
    ["vpc", "vpc"],
    ["vmware4", "vmdk"],
  ] as const) {
    it(`converts the output of bximage -imgmode=${mode} as qemu-img does`, async () => {
      await withFolder(async (folder) => {
        const flat = path.join(folder, "flat.raw");
        fs.copyFileSync(packages.path("usr/lib/grub-rescue/grub-rescue-cdrom.iso"), flat);
        fs.truncateSync(flat, size);
        const args = ["-q", "-func=convert", `-imgmode=${mode}`, "flat.raw", "image"];
        execFileSync(packages.path("usr/bin/bximage"), args, { cwd: folder, stdio: "ignore" });
        const run = await assertSameDisk(path.join(folder, "image"), format, folder);
        assert.equal(result(run).format, format);
      });
    });
  }
});

describe("media in Debian packages", { skip: packages.skip || requireTools("qemu-img", "xz") }, () => {
  for (const file of [
    "usr/lib/memtest86+/memtest86+x64.iso",
    "usr/lib/ipxe/ipxe.iso",
    "usr/lib/grub-rescue/grub-rescue-cdrom.iso",
    "usr/lib/grub-rescue/grub-rescue-floppy.img",
    "usr/share/OVMF/OVMF_VARS_4M.fd",
  ]) {
    it(`copies ${path.basename(file)} as raw`, async () => {
      await withFolder(async (folder) => {
        const run = await assertSameDisk(packages.path(file), "raw", folder);
        assert.equal(result(run).format, "raw");
      });
    });
  }

  it("decompresses fs.multiple.xz as xz does, with either decoder", async () => {
    await withFolder(async (folder) => {
      const packed = packages.path("usr/share/forensics-samples/fs.multiple.xz");
      const expected = path.join(folder, "expected.raw");
      unpack(["xz", "-dc", packed], expected);
      for (const decoders of ["auto", "portable"]) {
        const disk = path.join(folder, `${decoders}.raw`);
        const run = await runDecant(["convert", packed, disk], { env: { DECANT_DECODERS: decoders } });
        assert.equal(run.status, 0, run.stderr);
        assertEqualDisks("raw", expected, disk);
      }
    });
  });
});

function notOnX64(): false | string {
  return process.arch === "x64" ? false : "the package's program is for x86-64";
}
