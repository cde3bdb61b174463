/**
 * What is refused by default, and the right inputs that come closest to it. Real tools make the disks.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { convert, convertAllDisks, inspect } from "../../importer/index.ts";
import { inputBuilder, partitionedDisk, skip as skipTools } from "../inputs/input-builder.ts";
import { noise } from "../support/builders/noise.ts";
import { buildOva } from "../support/builders/ova.ts";
import { buildTar } from "../support/builders/tar.ts";
import { buildDynamicVhd } from "../support/builders/vhd.ts";
import { ROOT, runDecant } from "../support/process/run-decant.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withRawServer } from "../support/servers/raw-server.ts";
import { requireTools } from "../support/tools.ts";

const MIB = 1 << 20;
const skip =
  skipTools || requireTools("fdisk", "mke2fs", "mksquashfs", "mkfs.btrfs", "mkfs.erofs", "xorriso", "python3");
const disk = partitionedDisk(4 * MIB);
const build = inputBuilder(disk);

/** `table` writes a partition table onto `d`, and `ext4 AT SIZE` a filesystem, in MiB. */
const TOOLS = String.raw`mkdir tree; cp noise tree
  table() { truncate -s 32M d; printf "$1" | sfdisk -q d; }
  ext4() { mke2fs -qF -t ext4 -O ^has_journal -d tree -E offset=$(($1 << 20)) d $2M; }
  put() { printf "$2" | dd of=d bs=1 seek=$1 conv=notrunc; }
  crlf() { python3 -c 'import sys; b = sys.stdin.buffer.read().replace(b"\n", b"\r\n"); sys.stdout.buffer.write(b + b"\r\n" * (len(b) % 512 == 0))'; }`;

function make(line, files = {}) {
  return build(`${TOOLS}\n${line}; touch -d yesterday *`, { noise: noise(0, MIB), ...files });
}

const beside = (file, name) => path.join(path.dirname(file), name);

/** The code of the refusal, or undefined after a success. */
async function refusalOf(source, target, options = {}) {
  try {
    await convert(source, target, { force: true, ...options });
    return undefined;
  } catch (error) {
    if (error.code !== "FORMAT_INVALID") throw error;
    return /\[(\w+)]$/.exec(error.message)[1];
  }
}

const [CUT, SHIFTED] = ["RAW_SHORTER_THAN_LAYOUT", "SOURCE_ENDS_IN_SECTOR"];
const ONE = String.raw`table '1M,24M\n'; ext4 1 4`;
const TWO = String.raw`table '1M,4M\n5M,20M\n'; ext4 1 4`;
const LOGICAL = String.raw`table '1M,4M\n5M,26M,5\n6M,4M\n11M,16M\n'; ext4 6 4; ext4 11 4`;
const gpt = (type) => String.raw`table 'label: gpt\n1M,4M,${type}\n5M,20M\n'; ext4 1 4`;

describe("a disk's length", { skip }, () => {
  for (const [what, line, code] of [
    ["cuts its filesystem", `${ONE}; head -c 3M d`, CUT],
    ["ends with its filesystem, inside the partition", `${ONE}; head -c 5M d`],
    ["ends before its first partition", `${ONE}; head -c 1M d`, CUT],
    ["lacks an empty last partition", `${TWO}; head -c 5M d`],
    [
      "ends in the unused room before a missing partition",
      String.raw`table '1M,8M\n9M,20M\n'; ext4 1 4; head -c 7M d`,
      CUT,
    ],
    ["has too little of its last partition to tell what that holds", `${TWO}; head -c 5184K d`, CUT],
    ["cuts a recognised volume without a size", `${TWO}; put 5M 'LUKS\\272\\276'; head -c 6M d`, CUT],
    ["cuts a BitLocker volume", `${TWO}; put 5M '...-FVE-FS-'; put 5243390 'U\\252'; head -c 6M d`, CUT],
    [
      "ends in unknown content before the last partition",
      String.raw`table '5M,8M\n1M,4M\n'; dd if=noise of=d bs=1M seek=1 conv=notrunc; head -c 3M d`,
      CUT,
    ],
    ["lacks the last partition of a GPT", `${gpt("L")}; head -c 5M d`, CUT],
    ["ends with the last filesystem of a GPT", `${gpt("L")}; ext4 5 4; head -c 9M d`],
    ["has only a boot partition", String.raw`table '1M,4M,U\n5M,20M\n'; ext4 1 4; head -c 5M d`, CUT],
    ["ends with the filesystem of a logical partition", `${LOGICAL}; head -c 15M d`],
    [
      "ends with the table of an empty logical partition",
      String.raw`table '1M,30M,5\n2M,8M\n11M,8M\n'; ext4 2 4; head -c $((10 * 1048576 + 512)) d`,
    ],
    [
      "ends with such a table after a gap",
      String.raw`table '1M,30M,5\n2M,8M\n14M,8M\n'; ext4 2 4; head -c $((13 * 1048576 + 512)) d`,
    ],
    [
      "ends with a table between two adjacent logical partitions",
      String.raw`table '1,60000,5\n2048,16384\n18433,16384\n'; ext4 1 4; head -c $((18433 * 512)) d`,
    ],
    [
      "ends where a logical partition begins",
      String.raw`table '2048,4096\n8191,,5\n8192,\n'; ext4 1 2; head -c 4M d`,
      CUT,
    ],
    [
      "ends a sector after a partition, where there is no table",
      String.raw`table '1M,8M\n10M,8M\n'; ext4 1 4; head -c $((9 * 1048576 + 512)) d`,
      CUT,
    ],
    ["cuts a logical partition", `${LOGICAL}; head -c 14M d`, CUT],
    ["lacks the table of a logical partition", `${LOGICAL}; head -c 10M d`, CUT],
    ["cuts an ISO", "xorriso -as mkisofs -quiet -o d tree; head -c 512K d", CUT],
    ["cuts the end of an ISO without a run-out", "xorriso -as mkisofs -quiet -no-pad -o d tree; head -c -100K d", CUT],
    ["lacks two sectors more than an ISO's run-out", "xorriso -as mkisofs -quiet -o d tree; head -c -304K d", CUT],
    ["cuts a squashfs", "mksquashfs tree d -quiet -no-progress; head -c 512K d", CUT],
    ["cuts an EROFS", "mkfs.erofs --quiet d tree; head -c 512K d", CUT],
    ["is that of an EROFS", "mkfs.erofs --quiet d tree; cat d"],
    ["cuts a Btrfs", "truncate -s 16M d; mkfs.btrfs -qM d >&2; head -c 8M d", CUT],
    ["is that of a Btrfs", "truncate -s 16M d; mkfs.btrfs -qM d >&2; cat d"],
  ]) {
    it(`${what}: ${code ?? "accepted"}`, async () => {
      const raw = make(`${line} > out; gzip -1k out; qemu-img convert -O qcow2 out image; gzip -1k image`);
      const target = beside(raw, "disk");
      for (const name of ["out", "out.gz", "image", "image.gz"])
        assert.equal(await refusalOf(beside(raw, name), target, { strict: code === undefined }), code, name);
      assert.equal(fs.existsSync(target), code === undefined);
      for (const name of ["out.gz", "image"]) assert.equal(await refusalOf(beside(raw, name), "null:"), code, name);
      await withServer({ bytes: fs.readFileSync(beside(raw, "image")) }, async ({ origin }) => {
        assert.equal(await refusalOf(`${origin}/image`, target), code);
        if (code) assert.equal(await refusalOf(`${origin}/image`, "null:", { strict: true }), code);
        else assert.equal(await refusalOf(`${origin}/image`, "null:"), undefined);
      });
      assert.equal((await inspect(beside(raw, "image"))).refused?.code, code && "FORMAT_INVALID");
      await convert(beside(raw, "image.gz"), target, { force: true, accept: CUT, strict: true });
      assert.ok(fs.readFileSync(target).equals(fs.readFileSync(raw)));
    });
  }

  for (const [what, line, code] of [
    ["has bytes after its last volume", `${ONE}; (cat d; echo end)`],
    ["has bytes after an empty last partition", `${TWO}; (cat d; echo end)`],
    ["is that of an unpadded squashfs", "mksquashfs tree d -nopad -quiet -no-progress; cat d"],
    ["has a length in front", `${ONE}; (printf '\\0\\0\\0\\2\\0\\0\\0\\0'; cat d)`, SHIFTED],
    ["lost a byte before its last volume", `${TWO}; ext4 5 4; (head -c 2M d; tail -c +2097154 d)`, SHIFTED],
    [
      "grew in a terminal, behind its only signature",
      `${ONE}; (head -c 1030K d | tr '\\n' x; tail -c +1054721 d | crlf)`,
      SHIFTED,
    ],
    ["has no layout", "(cat noise; echo)", SHIFTED],
    ...["vpc", "vhdx", "vdi", "parallels"].map((to) => [`is odd, as ${to}`, `image ${to} d; (cat d; echo)`, SHIFTED]),
  ]) {
    it(`${what}: ${code ?? "accepted"}`, async () => {
      const file = make(`${line} > out; gzip -1k out`);
      for (const name of [file, `${file}.gz`]) assert.equal(await refusalOf(name, "null:"), code, name);
      assert.equal(await refusalOf(file, "null:", { accept: [SHIFTED] }), undefined);
    });
  }
});

describe("a volume that states its size", { skip: skip || requireTools("makefs", "mkfs.minix", "veritysetup") }, () => {
  for (const [name, line] of [
    ["UFS1", "makefs -t ffs -s 2m v tree"],
    ["UFS2", "makefs -t ffs -o version=2 -s 2m v tree"],
    ["big-endian UFS2", "makefs -t ffs -B be -o version=2 -s 2m v tree"],
    ["Minix 3", "truncate -s 2M v; mkfs.minix -3 v"],
    ["verity with SHA-1", "truncate -s 65M data; veritysetup format --hash sha1 data v"],
    ["verity with SHA-512", "truncate -s 9M data; veritysetup format --hash sha512 --hash-block-size 512 data v"],
  ]) {
    it(`is accepted whole and refused without its last sector, also in a last partition: ${name}`, async () => {
      const file = make(`${line}; ${gpt("L")}; head -c 5M d | cat - v > card`);
      for (const whole of ["v", "card"].map((one) => beside(file, one))) {
        assert.equal(await refusalOf(whole, "null:", { strict: true }), undefined, whole);
        fs.truncateSync(whole, fs.statSync(whole).size - 512);
        fs.utimesSync(whole, 1e9, 1e9);
        assert.equal(await refusalOf(whole, "null:"), CUT, whole);
      }
    });
  }

  // pvcreate needs a block device, so these are its label for 2 MiB, and the metadata of a volume group with two members.
  const LABEL = String.raw`truncate -s 2M d; put 512 'LABELONE\1'; put 532 ' \0\0\0LVM2 001${"a".repeat(32)}\0\0 '`;
  const member = (letter, sectors) =>
    `pv { id = "${[6, 4, 4, 4, 4, 4, 6].map((count) => letter.repeat(count)).join("-")}" flags = [] dev_size = ${sectors} }`;
  const resized = (sectors) => `${LABEL}; put 4608 '${member("a", 4096)}${member("a", sectors)}${member("b", 9)}'`;

  it("has an LVM volume's size from its latest metadata, or else from its label", async () => {
    for (const [line, size] of [
      [LABEL, 2 * MIB],
      [resized(2048), MIB],
      [resized(8192), 4 * MIB],
    ]) {
      assert.equal(
        await refusalOf(make(`${line}; truncate -s ${size} d; mv d out`), "null:", { strict: true }),
        undefined,
      );
      assert.equal(await refusalOf(make(`${line}; truncate -s ${size - 512} d; mv d out`), "null:"), CUT);
    }
  });

  it("does not end the partition of an LVM volume, which may have grown, or of a BSD disk label", async () => {
    for (const line of [LABEL, String.raw`makefs -t ffs -s 2m d tree; put 512 'WEV\202'`])
      assert.equal(await refusalOf(make(`${line}; mv d v; ${gpt("L")}; head -c 5M d | cat - v > out`), "null:"), CUT);
  });

  it("is not seen in noise with the two bytes of Minix's magic", async () =>
    assert.equal(await refusalOf(make("cp noise d; put 1048 ZM; mv d out"), "null:", { strict: true }), undefined));
});

describe("a disk that its maker may have meant to be short or odd", { skip }, () => {
  const ISO = "xorriso -as mkisofs -quiet -o d tree";
  const PROGRAM = String.raw`head -c 510 /dev/zero | tr '\0' x; printf 'U\252'`;
  const KERNEL = String.raw`put 5243374 '\0\0\0\0\1\0\0\0\0\0\0\0\377\377\0\0U\252..HdrS'`;

  for (const [what, line, code = CUT] of [
    ["ends in a blank last partition", `${TWO}; head -c 6M d`],
    ["ends in code", `${TWO}; head -c 5M d; cat noise`],
    ["ends in code of an odd length", `${TWO}; head -c 5M d; head -c 100001 noise`],
    ["ends in a boot loader", `${TWO}; head -c 5M d; ${PROGRAM}; head -c 100K noise`],
    ["ends in a Linux kernel", `${TWO}; ${KERNEL}; head -c 6M d`],
    ["ends in the last partition of a GPT", `${gpt("U")}; head -c 6M d`],
    ["ends with a swap header", `${TWO}; put 5246966 SWAPSPACE2; head -c 5124K d`],
    ["lacks an ISO's run-out", `${ISO}; head -c -300K d`],
    [
      "lacks Nero's longer run-out",
      "xorriso -outdev d -padding 302k -padding included -map tree / >&2; head -c -302K d",
    ],
    ["lacks a part of an ISO's run-out", `${ISO}; head -c -4K d`],
    ["is a boot sector and a kernel", `${PROGRAM}; head -c 100001 noise`, SHIFTED],
  ]) {
    it(`${what}: converts with ${code}`, async () => {
      const raw = make(`(${line}) > out; gzip -1k out; qemu-img convert -f raw -O qcow2 out image; gzip -1k image`);
      for (const name of code === CUT ? ["out", "out.gz", "image", "image.gz"] : ["out", "out.gz"]) {
        assert.equal(await refusalOf(beside(raw, name), beside(raw, "disk"), { strict: true }), code, name);
        const { warnings } = await convert(beside(raw, name), beside(raw, "disk"), { force: true });
        assert.deepEqual(
          warnings.map((one) => one.code),
          [code],
          name,
        );
        assert.equal(fs.readFileSync(beside(raw, "disk")).indexOf(fs.readFileSync(raw)), 0);
      }
    });
  }

  for (const [what, line, code] of [
    [
      "has over 64 MiB of unknown content",
      String.raw`truncate -s 99M d; echo 1M,90M | sfdisk -q d; truncate -s 66M d; mv d out`,
      CUT,
    ],
    [
      "lost bytes before its swap partition",
      String.raw`truncate -s 9M d; printf '1M,4M\n5M,4M,82\n' | sfdisk -q d; head -c 8M d > out`,
      CUT,
    ],
    ["is a boot sector and a kernel from a terminal", `(${PROGRAM}; crlf < noise) > out`, SHIFTED],
    [
      "lost a byte before the volume that precedes its code",
      `${TWO}; (head -c 99K d; tail -c +101378 d | head -c 6000001) > out`,
      SHIFTED,
    ],
  ]) {
    it(`${what}: ${code}`, async () => assert.equal(await refusalOf(make(line), "null:"), code));
  }

  for (const [code, line] of [
    [CUT, `${ONE}; head -c 3M d > out`],
    [SHIFTED, "(cat noise; echo) > out"],
    ["SOURCE_UNFINISHED", "cp disk.img out; touch out.aria2"],
  ]) {
    it(`is refused with ${code} although it matches the user's checksum`, async () => {
      const file = make(line);
      assert.equal(await refusalOf(file, "null:", { checksum: hash("sha256", fs.readFileSync(file)) }), code);
    });
  }
});

describe("a downloader's state file", { skip }, () => {
  for (const [suffix, source] of [
    ["aria2", "base"],
    ["st", "link"],
    ["lftp-pget-status", "out"],
  ]) {
    it(`.${suffix} refuses ${source}`, async () => {
      const file = make(`image qcow2 base; ln -s base link; qemu-img create -qf qcow2 -F qcow2 -b base out`);
      assert.equal(await refusalOf(beside(file, source), "null:", { follow: true }), undefined);
      fs.writeFileSync(beside(file, `base.${suffix}`), "");
      assert.equal(await refusalOf(beside(file, source), "null:", { follow: true }), "SOURCE_UNFINISHED");
    });
  }
});

describe("a VHD with a smaller geometry than its size", { skip }, () => {
  for (const [offset, code] of [[undefined], [0, "VPC_SIZED_BY_GEOMETRY"], [4095, "VPC_SIZED_BY_GEOMETRY"]]) {
    it(`and ${code ? `a byte at ${offset}` : "only zeros"} beyond it loses nothing`, async () => {
      const blocks = [Buffer.alloc(4096), Buffer.alloc(4096)];
      if (offset !== undefined) blocks[offset === 0 ? 0 : 1][offset || 512] = 1;
      const sizes = { currentSize: 8192, geometry: [1, 1, 1], blockSize: 4096 };
      const vhd = buildDynamicVhd({ ...sizes, creator: "vpc ", table: [0, 1], blocks });
      const file = make("true", { out: vhd, "out.gz": gzipSync(vhd) });
      await convert(file, beside(file, "disk"), { strict: true });
      assert.deepEqual(fs.readFileSync(beside(file, "disk")), Buffer.concat(blocks, code ? 8192 : 512));
      assert.equal(await refusalOf(`${file}.gz`, "null:", { strict: code === undefined }), code);
    });
  }
});

describe("a raw download over plain HTTP that only the connection's end ends", () => {
  const download = (body, options) => {
    const answer = (socket) => void socket.end(Buffer.concat([Buffer.from("HTTP/1.0 200 OK\r\n\r\n"), body]));
    return withRawServer({ answer }, ({ origin }) => refusalOf(origin, "null:", options));
  };

  it("needs a layout", async () => {
    assert.equal(await download(noise(0, MIB)), "SOURCE_END_UNCONFIRMED");
    assert.equal(await download(disk), undefined);
    assert.equal(await download(fs.readFileSync(make("truncate -s 16M out; mkfs.btrfs -qM out >&2"))), undefined);
  });

  it("may be tried again if it is cut", async () => {
    await assert.rejects(download(disk.subarray(0, MIB)), { code: "SOURCE_TRUNCATED", remedy: /accept/ });
    assert.equal(await download(disk.subarray(0, MIB), { accept: `${CUT},SOURCE_END_UNCONFIRMED` }), undefined);
  });
});

describe("one of several candidates", { skip }, () => {
  const uImage = Buffer.concat([Buffer.from("27051956", "hex"), noise(0, 508)]);
  const page = Buffer.from("<html><body>404</body></html>\n");
  for (const { name, content, code } of [
    { name: "root.qcow2", content: page, code: "ARCHIVE_MEMBER_IGNORED" },
    { name: "data.img", content: noise(0, MIB), code: "ARCHIVE_MEMBER_IGNORED" },
    { name: "u-boot.img", content: page, code: "ARCHIVE_MEMBER_IGNORED" },
    { name: "board.img", content: uImage },
    { name: "idbloader.img", content: noise(0, MIB) },
    { name: "QEMU_EFI.img", content: Buffer.concat([Buffer.alloc(4136, 255), Buffer.from("_FVH")], MIB) },
    { name: "vm.vmem", content: noise(0, MIB) },
  ]) {
    it(`is a disk beside ${name} of ${content.length} bytes: ${code ?? "no"}`, async () => {
      const file = make(`image qcow2 vm.qcow2; tar cf out vm.qcow2 ${name}`, { [name]: content });
      assert.equal(await refusalOf(file, "null:", { strict: code === undefined }), code);
      assert.equal(await refusalOf(file, "null:", { member: "vm.qcow2" }), undefined);
    });
  }

  for (const [base, overlay, code] of [
    ["os-Snapshot", "os-Snapshot-web"],
    ["os-Snapshot", "os-Snapshot-snap1", "SOURCE_HAS_SNAPSHOT"],
    ["vm-snap", "vm-snap-2", "SOURCE_HAS_SNAPSHOT"],
    ["snap-monday", "snap-tuesday", "SOURCE_HAS_SNAPSHOT"],
  ]) {
    it(`is ${base} beside its overlay ${overlay}: ${code ?? "no"}`, async () => {
      const file = make(
        `image qcow2 ${base}.qcow2; qemu-img create -qf qcow2 -F qcow2 -b ${base}.qcow2 ${overlay}.qcow2`,
      );
      assert.equal(await refusalOf(beside(file, `${base}.qcow2`), "null:"), code);
    });
  }

  it("is a parent that only its name identifies, and that is newer than copying explains", async () => {
    const top = make("qemu-img create -qf qcow2 -u -F raw -b /gone/disk.img out 4M");
    const options = { followDir: path.dirname(top) };
    fs.utimesSync(beside(top, "disk.img"), 1e9, 1e9);
    assert.equal(await refusalOf(top, "null:", options), undefined);
    fs.utimesSync(top, 1e9 - 3600.2, 1e9 - 3600.2);
    assert.equal(await refusalOf(top, "null:", options), undefined);
    assert.equal(
      await refusalOf(top, "null:", { ...options, strict: true, accept: "PARENT_NOT_VERIFIED" }),
      "PARENT_MODIFIED",
    );
    fs.utimesSync(top, 1e9 - 3601, 1e9 - 3601);
    assert.equal(await refusalOf(top, "null:", options), "PARENT_MODIFIED");
  });

  it("is not a descriptor's own flat extent, also if a stream has that first", async () => {
    const flat = "qemu-img convert -f raw -O vmdk -o subformat=monolithicFlat big m.vmdk";
    const file = make(
      `for n in $(seq 40); do cat noise; done > big; ${flat}; tar cf out m-flat.vmdk m.vmdk; gzip -1k out`,
    );
    const piped = spawnSync("sh", ["-c", `cat out | "$0"/bin/decant convert - null:`, ROOT], {
      cwd: path.dirname(file),
    });
    assert.match(piped.stderr.toString(), /Select it with --member "m-flat.vmdk"/);
    assert.deepEqual((await convert(`${file}.gz`, "null:", { strict: true })).virtualSize, 40 * MIB);
  });

  it("is a file of a Parallels disk that has others", async () => {
    const names = [1, 2].map((n) => `vm.hdd.0.{00000000-0000-4000-8000-00000000000${n}}.hds`);
    const descriptor = (files) =>
      `<Parallels_disk_image><StorageData><Storage>${files.map((one) => `<Image><File>${one}</File></Image>`).join("")}</Storage></StorageData></Parallels_disk_image>`;
    const archive = make(`${names.map((name) => `image parallels '${name}';`).join("")} tar cf out *.hds`);
    for (const [listed, code] of [[names, "PARALLELS_SEVERAL_FILES"], [names.slice(0, 1)], [["a.hds", "b.hds"]]]) {
      fs.writeFileSync(beside(archive, "DiskDescriptor.xml"), descriptor(listed));
      assert.equal(await refusalOf(beside(archive, names[0]), "null:"), code);
    }
    assert.equal(await refusalOf(archive, "null:", { member: names[0] }), "PARALLELS_SEVERAL_FILES");
  });

  it("is a later piece without a layout, but not a whole disk with such a name", async () => {
    const file = make("cp disk.img d.001; cp noise d.002");
    assert.equal(await refusalOf(beside(file, "d.001"), "null:"), undefined);
    assert.equal(await refusalOf(beside(file, "d.002"), "null:"), "SOURCE_MAY_BE_PIECE");
    assert.equal(await refusalOf(beside(file, "d.002"), "null:", { join: false }), undefined);
  });

  it("is another backup than the overlay names, unless that one is gone", async () => {
    const file = make(
      `mkdir 1 2; image qcow2 1/full; image qcow2 2/full; qemu-img create -qf qcow2 -F qcow2 -b full 2/inc`,
    );
    const restore = () => refusalOf(beside(file, "1/full"), "null:", { overlays: [beside(file, "2/inc")] });
    assert.equal(await restore(), "OVERLAY_PARENT_MOVED");
    await withServer({ bytes: fs.readFileSync(beside(file, "2/full")) }, async ({ origin }) => {
      const { warnings } = await convert(`${origin}/full`, "null:", { overlays: [beside(file, "2/inc")] });
      assert.equal(warnings[0].code, "OVERLAY_PARENT_MOVED", "a download may be a copy of it");
    });
    fs.rmSync(beside(file, "2/full"));
    assert.equal(await restore(), undefined);
  });

  it("is an appliance's empty disk beside its CD", async () => {
    const drives = `<Item><HostResource>ovf:/disk/a</HostResource><ResourceType>17</ResourceType></Item><Item><HostResource>ovf:/file/c</HostResource><ResourceType>15</ResourceType></Item>`;
    const ovf = `<Envelope><References><File id="d" href="d.vmdk"/><File id="c" href="c.iso"/></References><DiskSection><Disk diskId="a" capacity="${4 * MIB}" fileRef="d"/></DiskSection><VirtualSystem id="vm"><VirtualHardwareSection>${drives}</VirtualHardwareSection></VirtualSystem></Envelope>`;
    const pack = (line) => make(`${line}; cp noise c.iso; tar cf out vm.ovf d.vmdk c.iso`, { "vm.ovf": ovf });
    assert.equal(await refusalOf(pack("image vmdk d.vmdk"), "null:"), undefined);
    const empty = pack("qemu-img create -qf vmdk d.vmdk 4M");
    assert.equal(await refusalOf(empty, "null:"), "OVF_DISK_EMPTY");
    assert.equal(await refusalOf(empty, "null:", { member: "d.vmdk" }), undefined);
    assert.equal((await convertAllDisks(empty, "null:")).cdroms.length, 1);
  });
});

describe("a file that another program uses", { skip }, () => {
  async function whileLocked(file, kind, body) {
    const script = `import fcntl, sys; f = open(sys.argv[1], "r+b"); fcntl.lockf(f, fcntl.${kind}); print(flush=True); input()`;
    const holder = spawn("python3", ["-c", script, file], { stdio: ["pipe", "pipe", "ignore"] });
    await once(holder.stdout, "data");
    await body().finally(() => holder.stdin.end("\n"));
  }

  for (const [kind, ofSource, ofTarget] of [["LOCK_EX", "SOURCE_IN_USE", "TARGET_IN_USE"], ["LOCK_SH"]]) {
    it(`under ${kind}: ${ofSource ?? "accepted"}`, async () => {
      const file = make("cp disk.img out");
      await whileLocked(file, kind, async () => {
        assert.equal(await refusalOf(file, "null:"), ofSource);
        assert.equal(await refusalOf(file, "null:", { forceShare: true }), undefined);
        assert.equal(await refusalOf("blank:1Mi", file), ofTarget);
        assert.equal(fs.statSync(file).size, ofTarget ? disk.length : MIB);
      });
    });
  }

  it("is refused if it is filled slowly, so that the conversion fits between two writes", async () => {
    const file = make("cp disk.img out");
    await using writer = await fs.promises.open(file, "r+");
    await writer.write("first", 3 * MIB);
    const checking = Promise.withResolvers();
    const onProgress = ({ phase }) => phase === "Complete" && checking.resolve();
    const converting = refusalOf(file, beside(file, "disk"), { onProgress });
    await Promise.race([checking.promise.then(() => sleep(200)), converting]);
    await writer.write("second", 3 * MIB + 512);
    assert.equal(await converting, "SOURCE_IN_USE");
  });
});

describe("accept", { skip }, () => {
  it("lifts only its own codes, and the refusal lists all that are needed", async () => {
    const file = make(
      String.raw`head -c 2M disk.img > d; qemu-img convert -O qcow2 d out; printf '\2' | dd of=out bs=1 seek=79 conv=notrunc`,
    );
    const refused = await runDecant(["convert", "--accept=QCOW2_CORRUPT", file, "null:"]);
    assert.equal(refused.status, 3);
    const [, codes] = /pass --accept ([\w,]+)\./.exec(refused.stderr);
    const { status, stdout } = await runDecant(["convert", "--json", "--accept", codes, file, "null:"]);
    assert.deepEqual([status, JSON.parse(stdout).warnings.map(({ code }) => code)], [0, ["QCOW2_CORRUPT", CUT]]);
  });

  it("takes no unknown code", () =>
    assert.rejects(convert("blank:1Mi", "null:", { accept: "RAW_SHORT" }), { code: "USAGE", message: /RAW_SHORT/ }));

  it("lets a worker unpack a tar without an end marker", async () => {
    const place = workerPlace(path.dirname(make("true")));
    await withServer({ bytes: buildTar([{ name: "a", content: noise(0, 512) }], false) }, async ({ origin }) => {
      const env = {
        DECANT_CONTROLLER: "1",
        IMPORTER_SOURCE: "http",
        IMPORTER_ENDPOINT: origin,
        IMPORTER_CONTENTTYPE: "archive",
      };
      assert.match((await runWorker(place, { env })).message, /decant.dev\/accept=ARCHIVE_UNTERMINATED/);
      assert.deepEqual(fs.readdirSync(place.data), []);
      await runWorker(place, { env: { ...env, DECANT_ACCEPT: "ARCHIVE_UNTERMINATED" } });
      assert.deepEqual(fs.readdirSync(place.data), ["a"]);
    });
  });
});

describe("strict mode", { skip }, () => {
  it("accepts a wrong ovf:size only under a manifest", async () => {
    const ova = Buffer.from(buildOva({ disks: [{ name: "d.img", content: disk, capacity: disk.length }] }));
    const resize = `tar xf vm.ova; sed -i 's/ovf:href="d.img"[^>]*>/ovf:href="d.img" ovf:size="1"\\/>/' *.ovf`;
    const pack = (line) => make(`${resize}; ${line}`, { "vm.ova": ova });
    assert.equal(await refusalOf(pack("tar cf out *.ovf d.img"), "null:", { strict: true }), "OVA_SIZE_DIFFERS");
    const listed = pack("sha256sum --tag d.img > vm.mf; tar cf out *.ovf vm.mf d.img");
    assert.equal(await refusalOf(listed, "null:", { strict: true }), undefined);
  });
});

describe("a worker that no controller runs", { skip }, () => {
  it("leaves an existing disk alone", async () => {
    const place = workerPlace(path.dirname(make("mkdir data; cp noise data/disk.img")));
    const env = { OWNER_UID: "", IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "2Mi" };
    const { status, message } = await runWorker(place, { env });
    assert.equal(status, 1);
    assert.match(message, /already holds a disk.*--standalone/);
    assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(noise(0, MIB)));
  });
});
