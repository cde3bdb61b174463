import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { zstdCompressSync } from "node:zlib";
import { KIB, MIB } from "../../formats/helpers/bytes.ts";
import { convert, convertAllDisks } from "../../importer/index.ts";
import { SectorWriter } from "../../importer/targets/writer/sector-writer.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { send, withTransferSite } from "../support/process/transfer-workers.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { startHaltingServer } from "../support/servers/halting-server.ts";
import { withFilesystem, withFolder, withLoopDevice, withXfs } from "../support/system/loop-device.ts";
import { requireFilesystem, requireLoopDevices, requireTools } from "../support/tools.ts";
import { writeInline } from "../support/system/inline-writes.ts";

const sh = (cwd, line, input) => execFileSync("sh", ["-ec", line], { cwd, input, encoding: "utf8" });
const hintOf = (file) => Number(/\d+/.exec(sh("/", `xfs_io -r -c extsize ${file}`)));
const extentsOf = (file) => Number(sh("/", `filefrag ${file}`).split(" ")[1]);
const isNocow = (file) => /^\S*C/.test(sh("/", `lsattr ${file}`));
const messagesOf = ({ warnings, notes }) => [...warnings, ...notes].map(({ message }) => message).join();

/** A qcow2 with `length` bytes in each of `count` strides, which were written in a scattered order. */
function scattered(folder, count, stride = 64 * KIB, length = stride) {
  const writes = Array.from(
    { length: count },
    (_, n) => `write -q -P ${1 + (n % 255)} ${((n * 37) % count) * stride} ${length}\n`,
  );
  sh(folder, `qemu-img create -f qcow2 image ${count * stride}; qemu-io -t unsafe image`, writes.join(""));
  return path.join(folder, "image");
}

/** The volume has about 220 MiB free. `folder` is on another filesystem. */
const onXfs = (body) =>
  withXfs((volume) => withFolder((folder) => body({ volume, folder, disk: `${volume}/disk.img` })));

function takeRoomAtFirstWrite(context, volume, size) {
  writeInline(context);
  context.mock.method(SectorWriter.prototype, "write").mock.mockImplementationOnce(function (...args) {
    assert.equal(hintOf(`${volume}/.disk.img.decant-partial`), MIB);
    sh(volume, `fallocate -l ${size} neighbour`);
    this.write(...args);
  });
}

const noXfs =
  requireLoopDevices() || requireTools("mkfs.xfs", "mke2fs", "qemu-img", "qemu-io") || requireFilesystem("xfs");

describe("a disk's file on XFS", { skip: noXfs }, () => {
  it("is not fragmented by a scattered local image, even without a hint", () =>
    onXfs(async ({ folder, disk }) => {
      const image = scattered(folder, 512);
      sh(folder, "qemu-img create -f qcow2 -F qcow2 -b image top; qemu-io -c 'write 1M 4k' top");
      for (const [source, options] of [
        [image, { directSource: true }],
        [`${folder}/top`, { follow: true }],
        [image, { outputFormat: "qcow2" }],
      ]) {
        await convert(source, disk, { force: true, direct: true, extentSizeHint: 0, ...options });
        sh(folder, `qemu-img compare ${source as string} ${disk}`);
        assert.ok(extentsOf(disk) <= 8, `${extentsOf(disk)} extents`);
      }
      assert.match(sh(folder, `qemu-img check ${disk}`), / 0\.00% fragmented/);
    }));

  it("shares each cluster of a scattered image from its own place, and then gets no hint", () =>
    onXfs(async ({ volume, disk }) => {
      const { bytesShared } = await convert(scattered(volume, 512), disk, { reflink: true });
      sh(volume, "qemu-img compare image disk.img");
      assert.deepEqual([bytesShared, hintOf(disk)], [32 * MIB, 0]);
    }));

  it("gets a hint of 1 MiB from files, streams and blank sources", () =>
    onXfs(async ({ folder, disk }) => {
      const image = scattered(folder, 128);
      for (const [source, options] of [
        [image, { size: "128Mi" }],
        [image, { outputFormat: "qcow2" }],
        [image, { outputFormat: "qcow2", compression: "zstd" }],
        [fs.createReadStream(image), { direct: true }],
        ["blank:64Mi", { preallocate: "falloc" }],
      ]) {
        await convert(source, disk, options);
        assert.deepEqual([hintOf(disk), extentsOf(disk) <= 20], [MIB, true], JSON.stringify(options));
        fs.rmSync(disk);
      }
    }));

  it("gets the hint from an upload and from a clone", { skip: requireTools("openssl") }, () =>
    onXfs(({ volume, folder, disk }) =>
      withTransferSite(async (site) => {
        const place = { ...site.place(), data: volume };
        const worker = await site.upload(place);
        assert.equal((await send(worker.endpoint, Buffer.alloc(MIB, 1))).status, 200);
        await worker.ended;
        assert.equal(hintOf(disk), MIB);
        sh(folder, `mv ${disk} .`);
        await site.receiver(place, (await site.sender(folder, "disk")).port).ended;
        assert.equal(hintOf(disk), MIB);
      }),
    ),
  );

  it("takes the hint that is asked for, else the replaced file's, else the directory's", () =>
    onXfs(async ({ volume, disk }) => {
      const hintAfter = async (...args) => {
        assert.equal((await runDecant(["convert", "--force", ...args, "blank:8Mi", disk])).status, 0);
        return hintOf(disk) / KIB;
      };
      assert.equal(await hintAfter("-o", "extent_size_hint=0"), 0);
      sh(volume, "xfs_io -c 'extsize 256k' .");
      assert.deepEqual(
        [await hintAfter(), await hintAfter("-o", "extent_size_hint=4M"), await hintAfter()],
        [256, 4096, 4096],
      );
      const args = ["--standalone", "--force", "-o", "extent_size_hint=2M", "blank:8Mi"];
      assert.equal((await runWorker(workerPlace(volume, { data: volume }), { args })).status, 0);
      assert.equal(hintOf(disk), 2 * MIB);
    }));

  it("gets no hint with which a sparse disk would not fit", () =>
    onXfs(async ({ volume, folder, disk }) => {
      const image = scattered(folder, 256, MIB, 4 * KIB);
      await convert("blank:1Mi", disk);
      assert.match(messagesOf(await convert(image, disk, { force: true })), /does not keep its extent size hint/);
      sh(volume, "touch .disk.img.decant-resume; xfs_io -f -c 'extsize 1m' .disk.img.decant-partial");
      await convert(image, disk, { force: true });
      const piece = zstdCompressSync(Buffer.alloc(MIB).fill(1, 0, 4 * KIB));
      await convert(Readable.from(Array(256).fill(piece)), disk, { force: true });
      sh(folder, "qemu-img create -f qcow2 base 1M; qemu-img rebase -u -F qcow2 -b base image");
      await convert(`${folder}/base`, disk, { force: true, overlays: [image] });
      sh(folder, `qemu-img compare image ${disk}`);
    }));

  it("leaves room for a spill file and for a VM's later disks", () =>
    onXfs(async ({ volume, folder, disk }) => {
      await convert(fs.createReadStream(scattered(folder, 128, MIB, 4 * KIB)), disk);
      assert.equal(hintOf(disk), 0);
      sh(folder, `qemu-img snapshot -c old ${scattered(folder, 8)}`);
      await convert(fs.createReadStream(`${folder}/image`), disk, { force: true });
      assert.equal(hintOf(disk), 0);
      const disks = ["a", "b"].map((id) => `<Disk ovf:diskId="${id}" ovf:capacity="${128 * MIB}"/>`).join("");
      fs.writeFileSync(`${folder}/vm.ovf`, `<Envelope><References/><DiskSection>${disks}</DiskSection></Envelope>`);
      await convertAllDisks(`${folder}/vm.ovf`, volume);
      assert.deepEqual([`${volume}/disk1.raw`, `${volume}/disk2.raw`].map(hintOf), [0, MIB]);
    }));

  it("gets no hint under a quota", (context) =>
    onXfs(async ({ volume, disk }) => {
      sh(volume, "mkdir project; xfs_io -c 'chproj 7' -c 'chattr +P' project");
      await convert("blank:1Mi", `${volume}/project/disk`);
      // Not every kernel can mount XFS with quotas.
      const { readFileSync } = fs;
      context.mock.method(fs, "readFileSync", (name, ...rest) => {
        const content = readFileSync(name, ...rest);
        return name === "/proc/self/mountinfo" ? content.replaceAll("noquota", "usrquota") : content;
      });
      await convert("blank:1Mi", disk);
      assert.deepEqual([`${volume}/project/disk`, disk].map(hintOf), [0, 0]);
    }));

  for (const kind of ["download", "local file"])
    it(`is written again from a ${kind} without the hint if a neighbour takes the room`, (context) =>
      onXfs(async ({ volume, folder, disk }) => {
        using server = await startHaltingServer(fs.readFileSync(scattered(folder, 100, MIB, 4 * KIB)));
        takeRoomAtFirstWrite(context, volume, "170M");
        await convert(`${kind === "download" ? `http://127.0.0.1:${server.port}` : folder}/image`, disk, {
          threads: 1,
          strict: true,
        });
        sh(folder, `qemu-img compare image ${disk}`);
        assert.equal(hintOf(disk), 0);
      }));

  it("names the hint if a neighbour takes the room from a stream, which then fits without it", (context) =>
    onXfs(async ({ volume, folder, disk }) => {
      const image = scattered(folder, 60, MIB, 4 * KIB);
      const pipe = (options) => convert(fs.createReadStream(image), disk, { threads: 1, ...options });
      takeRoomAtFirstWrite(context, volume, "190M");
      await assert.rejects(pipe(), { name: "TargetError", code: "TARGET_NO_SPACE", remedy: /extentSizeHint: 0\.$/ });
      await pipe({ extentSizeHint: 0 });
      sh(folder, `qemu-img compare image ${disk}`);
    }));

  it("keeps a checkpoint if a neighbour takes the room, and names the hint in every run", (context) =>
    onXfs(async ({ volume, folder, disk }) => {
      // Space runs out after more than 96 MiB of data, by when a checkpoint is certain.
      using server = await startHaltingServer(fs.readFileSync(scattered(folder, 196, MIB, 768 * KIB)));
      const run = (options) =>
        convert(`http://127.0.0.1:${server.port}/image`, disk, { threads: 1, resume: true, ...options });
      takeRoomAtFirstWrite(context, volume, "50M");
      for (const extentSizeHint of [undefined, 0])
        await assert.rejects(run({ extentSizeHint }), { remedy: /once its saved progress is deleted/ });
      sh(volume, "rm .disk.img.*");
      await run({ extentSizeHint: 0 });
      sh(folder, `qemu-img compare image ${disk}`);
    }));

  it("warns of attributes that it cannot have, as a device does", () =>
    onXfs(async ({ disk }) => {
      const check = async (target) => {
        const result = await convert("blank:1Mi", target, { extentSizeHint: 4097, nocow: true });
        assert.match(messagesOf(result), /did not get the extent size hint.*did not get nocow/);
      };
      await check(disk);
      await withLoopDevice({ size: 4 * MIB }, check);
    }));
});

const noBtrfs = requireLoopDevices() || requireTools("mkfs.btrfs", "mke2fs") || requireFilesystem("btrfs");

it("a disk's file on Btrfs gets nocow on request, and keeps it when it is replaced", { skip: noBtrfs }, () =>
  withFilesystem(128 * MIB, ["mkfs.btrfs"], async (volume) => {
    const found = [];
    for (const nocow of [undefined, true, undefined, false]) {
      assert.equal(messagesOf(await convert("blank:1Mi", `${volume}/disk`, { force: true, nocow })), "");
      found.push(isNocow(`${volume}/disk`));
    }
    sh(volume, "touch old; chattr +C old; yes | head -c 1M > image");
    const shared = await convert(`${volume}/image`, `${volume}/old`, { force: true, reflink: true, format: "raw" });
    assert.equal(shared.bytesShared, MIB);
    assert.match(messagesOf(shared), /does not keep its nocow attribute, since it is to share blocks/);
    sh(volume, "chattr +C .");
    await convert("blank:1Mi", `${volume}/disk`, { force: true });
    assert.deepEqual([...found, isNocow(`${volume}/disk`)], [false, true, true, false, true]);
  }),
);
