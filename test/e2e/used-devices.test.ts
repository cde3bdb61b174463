/**
 * What an import does about the data that a device already has: somebody's disk, or what a failed import has left.
 */
import assert from "node:assert/strict";
import { execSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { convert } from "../../importer/index.ts";
import { openBlockDevice } from "../../importer/targets/device/open-device.ts";
import { loadKernel } from "../../importer/system/kernel.ts";
import { dataOn } from "../../importer/worker/volume/used-volume.ts";
import { partitionedDisk } from "../inputs/input-builder.ts";
import { noise } from "../support/builders/noise.ts";
import { DECANT_ENTRY, ROOT, runDecant } from "../support/process/run-decant.ts";
import { addPartition, withLoopDevice } from "../support/system/loop-device.ts";
import { requireFilesystem, requireLoopDevices, requireNamespaces, requireTools } from "../support/tools.ts";

const MIB = 1 << 20;
const skip = requireLoopDevices() || requireTools("mke2fs", "fdisk", "qemu-img");
const OLD = Buffer.concat([Buffer.alloc(4096), noise(0, 16 * MIB - 4096)]);
const LARGE = Buffer.alloc(10 * MIB, "refused image\n");
const WRONG_SUM = `sha256:${"1".repeat(64)}`;

function withOldBytes(body) {
  return withLoopDevice({ size: OLD.length }, (device, backing) => {
    fs.writeFileSync(device, OLD);
    const image = path.join(path.dirname(backing), "image");
    fs.writeFileSync(image, partitionedDisk(2 * MIB));
    return body(device, image);
  });
}

describe("a mounted source", { skip }, () => {
  for (const [kind, filesystem] of [
    ["device", "ext4"],
    ["file", "ext4"],
    ["file", "btrfs"],
  ]) {
    const skip = filesystem === "btrfs" && (requireTools("mkfs.btrfs") || requireFilesystem("btrfs"));
    it(`is refused as a ${kind} with ${filesystem}, unless it is mounted read-only or shared`, { skip }, () =>
      withLoopDevice({ size: 128 * MIB }, async (device, backing) => {
        const [source, point] = [kind === "device" ? device : backing, `${backing}.mount`];
        execSync(
          `wipefs -qa ${device} && mkfs.${filesystem} -q ${device} && mkdir ${point} && mount ${device} ${point}`,
        );
        try {
          await assert.rejects(convert(source, "null:"), { message: /is mounted for writing at .*\.mount/ });
          await convert(source, "null:", { forceShare: true });
          execSync(`mount -o remount,ro ${point}`);
          await convert(source, "null:");
        } finally {
          execSync(`umount ${point}`);
        }
      }),
    );
  }
});

it("a file that is mounted for writing is not replaced, even by force", { skip }, () =>
  withLoopDevice({ size: 16 * MIB }, async (device, backing) => {
    const point = `${backing}.mount`;
    execSync(`mkfs.ext4 -qF ${device} && mkdir ${point} && mount ${device} ${point}`);
    try {
      await assert.rejects(convert("blank:1M", backing, { force: true }), { code: "TARGET_BUSY" });
      execSync(`mount -o remount,ro ${point}`);
      await convert("blank:1M", backing, { force: true });
    } finally {
      execSync(`umount ${point}`);
    }
  }),
);

describe("a source that is mounted in another namespace", { skip: skip || requireNamespaces() }, () => {
  /** Mounts `device` where this process cannot see it, while `body` runs. */
  async function whileMounted(device, body) {
    const script = `mount ${device} /mnt && echo && read line; umount /mnt`;
    const host = spawn("unshare", ["-m", "sh", "-c", script], { stdio: ["pipe", "pipe", "inherit"] });
    await once(host.stdout, "data");
    await body().finally(() => once(host.stdin.end("\n") && host, "close"));
  }

  it("is not another file that has the same path there", () =>
    withLoopDevice({ size: MIB }, async (_, backing) => {
      const folder = `${backing}.work`;
      fs.mkdirSync(folder);
      fs.writeFileSync(`${folder}/d`, partitionedDisk(2 * MIB));
      const other = `-t tmpfs none ${folder} && mke2fs -qF ${folder}/d 2M >/dev/null && mount -o loop ${folder}/d`;
      await whileMounted(other, () => convert(`${folder}/d`, "null:"));
    }));

  it("is refused as a device, as its disk and as its file, unless it is shared or a read-only device", () =>
    withLoopDevice({ size: 32 * MIB, fill: "zeros" }, async (disk, backing) => {
      const [partition, idle] = [1, 2].map((number) => addPartition(disk, number, 8 * number * MIB, 8 * MIB));
      execSync(`mke2fs -qF ${partition}`);
      await whileMounted(partition, async () => {
        for (const source of [partition, disk, backing])
          await assert.rejects(convert(source, "null:"), { message: /cannot see.*\[SOURCE_IN_USE]$/ }, source);
        await convert(disk, "null:", { forceShare: true });
        await convert(idle, "null:");
      });
      execSync(`blockdev --setro ${partition}`);
      await whileMounted(`-r ${partition}`, () => convert(disk, "null:"));
    }));
});

describe("the superblock of an old RAID array at a device's end", { skip }, () => {
  /** Metadata 1.0 of a member that begins at `start`. @returns the offset of its magic */
  function putSuperblock(device, start) {
    const [at, block] = [OLD.length - 8192, Buffer.alloc(4096)];
    block.writeUInt32LE(0xa92b_4efc);
    block.writeUInt32LE(1, 4);
    block.writeUInt32LE((at - start) / 512, 144);
    block.writeUInt32LE((0xa92b_4efc + 1 + (at - start) / 512) % 2 ** 32, 216);
    fs.writeFileSync(device, Buffer.from(OLD).fill(block, at, at + block.length));
    return at;
  }

  for (const [whose, start] of [
    ["the device's, loses only its magic", 0],
    ["a partition's, stays", 8 * MIB],
  ]) {
    it(`if it is ${whose}`, () =>
      withOldBytes(async (device, image) => {
        const at = putSuperblock(device, start);
        const expected = fs.readFileSync(device).fill(0, at, start === 0 ? at + 4 : at);
        await convert(image, device, { force: true });
        assert.ok(
          fs
            .readFileSync(device)
            .subarray(2 * MIB)
            .equals(expected.subarray(2 * MIB)),
        );
        assert.equal(execSync(`blkid -p -o value -s TYPE ${device}`, { encoding: "utf8" }), "");
      }));
  }
});

describe("a device", { skip }, () => {
  for (const [what, line] of [
    ["partition table", "echo 1M,4M | sfdisk -q --no-reread --no-tell-kernel $D"],
    ["ext filesystem", "mke2fs -qF $D"],
    ["qcow2 image", "qemu-img create -qf qcow2 $D 1M"],
    ["VMFS", String.raw`printf '\r\320\1\300' | dd of=$D bs=1M seek=1 status=none`],
    ["Linux RAID", String.raw`printf '\374N+\251' | dd of=$D bs=4K seek=4094 status=none`],
  ]) {
    it(`that shows ${what} needs --force`, () =>
      withOldBytes(async (device, image) => {
        execSync(line, { env: { ...process.env, D: device }, stdio: "pipe" });
        const before = fs.readFileSync(device);
        await assert.rejects(convert(image, device), { code: "USAGE", message: new RegExp(what), remedy: /force/ });
        const bench = ["bench", "--runs=2", "--warmup=0", "--peers=none", "--to", device, image];
        assert.equal((await runDecant(bench)).status, 2);
        assert.ok(fs.readFileSync(device).equals(before));
        if (what === "partition table") assert.equal((await runDecant([...bench, "--force"])).status, 0);
        await convert(image, device, { force: true });
        assert.ok(
          fs
            .readFileSync(device)
            .subarray(0, 2 * MIB)
            .equals(fs.readFileSync(image)),
        );
      }));
  }

  for (const { what, line = "true", options, error = /RAW_SHORTER_THAN_LAYOUT]$/ } of [
    { what: "raw disk" },
    { what: "qcow2", line: "qemu-img convert -O qcow2 $I $I.new; mv $I.new $I" },
    {
      what: "image file",
      line: "yes | head -c 3M > $I.raw; qemu-img convert -O vdi $I.raw $I; truncate -s -1M $I",
      error: /outside the file \(\w+\)$/,
    },
    {
      what: "raw disk with a checksum",
      line: "head -c 32K /dev/zero > $I",
      options: { checksum: WRONG_SUM },
      error: /sha256 is \w+, not 1+$/,
    },
  ]) {
    it(`is not touched for a local ${what} that is cut`, () =>
      withOldBytes(async (device, image) => {
        execSync(`truncate -s 32K $I; ${line}`, { env: { ...process.env, I: image } });
        await assert.rejects(convert(image, device, { force: true, ...options }), { message: error });
        assert.ok(fs.readFileSync(device).equals(OLD));
      }));
  }

  it("of 8 MiB gets no data from a larger disk in a stream", () =>
    withLoopDevice({ size: 8 * MIB, fill: "zeros" }, async (device) => {
      const old = Buffer.concat([Buffer.alloc(MIB), noise(0, 7 * MIB)]);
      fs.writeFileSync(device, old);
      for (const length of [15 * MIB, 9 * MIB]) {
        const stream = Readable.from([partitionedDisk(16 * MIB).subarray(0, MIB), noise(1, length)]);
        await assert.rejects(convert(stream, device, { force: true }), { code: "TARGET_TOO_SMALL" });
        assert.ok(fs.readFileSync(device).equals(old));
      }
    }));

  it("is not touched for a local file whose listed checksum of the unpacked file differs", () =>
    withOldBytes(async (device, image) => {
      execSync(`gzip -k ${image}; echo ${"1".repeat(64)} image > ${image}.sum`);
      const run = () => convert(`${image}.gz`, device, { force: true, checksumFile: `${image}.sum` });
      await assert.rejects(run(), { code: "SOURCE_CHECKSUM" });
      assert.ok(fs.readFileSync(device).equals(OLD));
      execSync(`sha256sum ${image} > ${image}.sum`);
      await run();
      assert.equal(fs.readFileSync(device).indexOf(fs.readFileSync(image)), 0);
    }));

  it("that a failed import has overwritten is named in its error", () =>
    withOldBytes((device) =>
      assert.rejects(convert(Readable.from([LARGE]), device, { force: true, checksum: WRONG_SUM }), {
        code: "SOURCE_CHECKSUM",
        message: new RegExp(`${device} was already overwritten`),
      }),
    ));

  it("with a signature behind an empty first MiB is kept from a standalone worker", () =>
    withLoopDevice({ size: OLD.length, fill: "zeros" }, (device) => {
      assert.equal(dataOn(device), undefined);
      fs.writeFileSync(device, Buffer.concat([Buffer.alloc(MIB), Buffer.from("0dd001c0", "hex")]), { flag: "r+" });
      assert.match(dataOn(device).found, /VMFS/);
    }));

  it("is a source whatever layout its guest has written", () =>
    withOldBytes(async (device) => {
      fs.writeFileSync(device, partitionedDisk(32 * MIB).subarray(0, MIB), { flag: "r+" });
      assert.deepEqual((await convert(device, "null:", { strict: true })).warnings, []);
    }));
});

describe("what a failed import has written beyond the next disk", { skip }, () => {
  const refuse = (device, bytes = LARGE) =>
    assert.rejects(convert(Readable.from([bytes]), device, { checksum: WRONG_SUM }), { code: "SOURCE_CHECKSUM" });

  function assertClean(device, diskSize, writtenEnd) {
    const bytes = fs.readFileSync(device);
    assert.ok(bytes.subarray(diskSize, writtenEnd).equals(Buffer.alloc(writtenEnd - diskSize)), "is zeroed");
    assert.ok(bytes.subarray(writtenEnd).equals(OLD.subarray(writtenEnd)), "other bytes stay");
  }

  for (const size of [2 * MIB, 4096]) {
    it(`is zeroed after a disk of ${size} bytes, also if a smaller import failed in between`, () =>
      withOldBytes(async (device) => {
        await refuse(device);
        await refuse(device, LARGE.subarray(0, 3 * MIB));
        await convert(Readable.from([noise(1, size)]), device, { verify: true });
        assertClean(device, size, LARGE.length);
      }));
  }

  it("is zeroed in the region where the disk ends", () =>
    withLoopDevice({ size: 1024 * MIB, fill: "zeros" }, async (device) => {
      await refuse(device);
      await convert(Readable.from([noise(1, 2 * MIB)]), device);
      execSync(`cmp -i 2M:0 -n 14M ${device} /dev/zero`);
    }));

  it("is zeroed in the disk's holes too, although the device is said to be zero", () =>
    withLoopDevice({ size: OLD.length, fill: "zeros" }, async (device) => {
      await refuse(device);
      await convert("blank:4Mi", device, { assumeZero: true });
      assert.ok(fs.readFileSync(device).equals(Buffer.alloc(OLD.length)));
    }));

  it("is zeroed after a kill", () =>
    withOldBytes(async (device, image) => {
      const args = [path.join(ROOT, DECANT_ENTRY), "convert", "-", device];
      const child = spawn(process.execPath, args, { stdio: ["pipe", "ignore", "ignore"] });
      child.stdin.on("error", () => undefined).write(LARGE);
      const isAt = (offset) =>
        fs
          .readFileSync(device)
          .subarray(offset, offset + 99)
          .includes("refused");
      while (!isAt(7 * MIB)) await sleep(50);
      child.kill("SIGKILL");
      await once(child, "close");
      await convert(image, device);
      const bytes = fs.readFileSync(device);
      // The record lacks the last writes.
      assert.equal(bytes.subarray(0, 4 * MIB).indexOf("refused image"), -1);
      assert.ok(bytes.subarray(LARGE.length).equals(OLD.subarray(LARGE.length)));
    }));

  it("is zeroed after a kill, although the jobs were planned far ahead of the writes", () =>
    withOldBytes(async (device, image) => {
      fs.writeFileSync(`${image}.large`, LARGE);
      const args = [path.join(ROOT, DECANT_ENTRY), "convert", "-r", "4M", `${image}.large`, device];
      const child = spawn(process.execPath, args, { stdio: "ignore" });
      while (
        !fs
          .readFileSync(device)
          .subarray(6 * MIB, 7 * MIB)
          .includes("refused")
      )
        await sleep(10);
      child.kill("SIGKILL");
      await once(child, "close");
      await convert(image, device, { force: true });
      assert.equal(
        fs
          .readFileSync(device)
          .subarray(0, 4 * MIB)
          .indexOf("refused image"),
        -1,
      );
    }));

  it("stays where another program has written since", () =>
    withOldBytes(async (device, image) => {
      await refuse(device);
      execSync(`echo foreign | dd of=${device} bs=1K seek=5200 status=none`);
      const before = fs.readFileSync(device);
      await convert(image, device);
      const expected = before.fill(0, 2 * MIB, 5 * MIB).fill(0, 6 * MIB, LARGE.length);
      assert.ok(
        fs
          .readFileSync(device)
          .subarray(2 * MIB)
          .equals(expected.subarray(2 * MIB)),
      );
    }));

  for (const [what, start] of [
    ["a record of 0.16.0", Buffer.concat([Buffer.alloc(MIB), Buffer.from(`decant-wrote ${OLD.length}\n`)], MIB + 4096)],
    ["a kill during the commit", Buffer.concat([Buffer.from(`decant-partial ${"0".repeat(32)} changing`)], 512)],
  ] as const) {
    for (const isOwnVolume of [true, false]) {
      it(`${isOwnVolume ? "is zeroed on a controller's volume" : "stays on another device"} after ${what}`, () =>
        withOldBytes(async (device) => {
          fs.writeFileSync(device, start, { flag: "r+" });
          const target = openBlockDevice(device, {
            preallocate: "off",
            direct: false,
            kernel: loadKernel(),
            isOwnVolume,
          });
          await target.begin(2 * MIB);
          await target.resize(2 * MIB);
          await target.flush();
          target.commit();
          const rest = isOwnVolume ? Buffer.alloc(OLD.length) : OLD;
          assert.ok(
            fs
              .readFileSync(device)
              .subarray(2 * MIB)
              .equals(rest.subarray(2 * MIB)),
          );
        }));
    }
  }

  it("stays if the device has had another use since", () =>
    withOldBytes(async (device, image) => {
      await refuse(device);
      fs.writeFileSync(device, partitionedDisk(16 * MIB).subarray(0, 512), { flag: "r+" });
      const before = fs.readFileSync(device);
      await convert(image, device, { force: true });
      assert.ok(
        fs
          .readFileSync(device)
          .subarray(2 * MIB)
          .equals(before.subarray(2 * MIB)),
      );
    }));
});
