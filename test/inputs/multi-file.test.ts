/**
 * Images stored in several files: numbered pieces, an OVF descriptor with its files, and an OCI layout.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { convert, inspect } from "../../importer/index.ts";
import { buildImage, buildLayer, file, ociArchive } from "../support/builders/container-image.ts";
import { noise } from "../support/builders/noise.ts";
import { buildOvf, manifestOf } from "../support/builders/ova.ts";
import { partitionedDisk as diskByFdisk } from "../support/builders/partitioned-disk.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";

const DISK = partitionedDisk(2 << 20, 600_000);
const make = inputBuilder(DISK);

/** Builds the files, and returns the path of the one that is named. */
const buildFile = (name: string, line: string, files = {}) => path.join(path.dirname(make(line, files)), name);

/** Shows how files are joined, also if the result would be refused. */
const LENIENT = { follow: true, accept: "RAW_SHORTER_THAN_LAYOUT,SOURCE_ENDS_IN_SECTOR,SOURCE_MAY_BE_PIECE" };

async function assertDisk(source: string, options = {}, target = `${source}.raw`) {
  const result = await convert(source, target, { follow: true, threads: 2, verify: true, ...options });
  assert.ok(fs.readFileSync(target).equals(DISK), "the disk differs");
  return result;
}

async function assertRefused(source: string, code: string, message: RegExp, options = {}) {
  await assert.rejects(convert(source, `${source}.raw`, { follow: true, ...options }), { code, message });
  assert.equal(fs.existsSync(`${source}.raw`), false);
}

describe("numbered pieces with --follow", { skip }, () => {
  for (const [what, first, line] of [
    ["a raw disk with alphabetic suffixes", "disk.aa", "split -b 300001 disk.img disk."],
    ["a raw disk with split's default names", "xaa", "split -n 7 disk.img"],
    ["more than 100 pieces with two-digit suffixes", "d.00", "split -d -b 16k disk.img d."],
    ["hexadecimal suffixes", "d.00", "split -x -b 100k disk.img d."],
    [
      "counters without padding",
      "d.part1",
      "split -d -b 190k disk.img x; n=0; for f in x*; do mv $f d.part$((n+=1)); done",
    ],
    ["counters of one letter", "d.a", "split -a1 -b 1M disk.img d."],
    ["counters without a separator", "dataaa", "split -b 1M disk.img data"],
    [
      "a stream-optimized VMDK",
      "v.vmdk.01",
      "image vmdk v -o subformat=streamOptimized; split --numeric-suffixes=1 -n 2 v v.vmdk.",
    ],
    ["one digit behind an extension", "d.img.gz.0", "gzip < disk.img | split -d -a1 -b 400k - d.img.gz."],
    ["a fixed VHD", "v.aa", "image vpc v -o subformat=fixed,force_size=on; split -b 1M v v."],
    ["a qcow2", "q.001", "image qcow2 q -c; split -a3 --numeric-suffixes=1 -b 100k q q."],
    ["a tar", "t.part00", "image qcow2 q; tar cf - q | split -d -b 250000 - t.part"],
    ["a sparse tar", "t.00", "fallocate -d disk.img; tar cSf - disk.img | split -d -b 250000 - t."],
    ["a gzip stream", "g.gz.aa", "gzip < disk.img | split -b 100k - g.gz."],
    ["a 7z archive", "s.7z.001", "7zz a -v200k s.7z disk.img"],
    ["a zip archive", "s.zip.001", "7zz a -v200k s.zip disk.img"],
  ]) {
    it(`joins ${what}`, async () => {
      const { source } = await assertDisk(buildFile(first, line), { strict: true });
      assert.match(source, / to \S+$/);
    });
  }

  it("joins counters before an extension with a warning, since the sizes of disks may add up by chance", async () => {
    const { warnings } = await assertDisk(buildFile("d00.img", "split -d -b 1M --additional-suffix=.img disk.img d"));
    assert.equal(warnings[0]?.code, "SOURCE_MAY_BE_PIECE");
  });

  it(
    "takes a GPT's size for the total only if the last file ends with its backup",
    { skip: requireTools("fdisk") },
    async () => {
      for (const sectorSize of [512, 4096]) {
        const files = { g: await diskByFdisk("gpt", sectorSize) };
        const cut = "split -d -a1 -b 6M g vm-1-disk-";
        const joined = await convert(buildFile("vm-1-disk-0", cut, files), "null:", { follow: true, strict: true });
        assert.equal(joined.virtualSize, 8 << 20);
        const shrunk = buildFile("vm-1-disk-0", `${cut}; cp other vm-1-disk-1`, { ...files, other: noise(0, 2 << 20) });
        assert.equal((await convert(shrunk, "null:", { follow: true })).virtualSize, 6 << 20);
      }
    },
  );

  it("does not join a VM's disks because their sizes add up to what a truncated one states", async () => {
    const source = buildFile("vm-1-disk-0", "head -c 1M disk.img > vm-1-disk-0; truncate -s 1M vm-1-disk-1");
    assert.equal((await convert(source, "null:", LENIENT)).virtualSize, 1 << 20);
  });

  const split = "split -d -b 400k disk.img d.";
  it("reports the size of all pieces", async () => {
    assert.equal((await inspect(buildFile("d.00", split), { follow: true })).storedSize, DISK.length);
  });

  for (const [fault, change, message] of [
    ["a missing second piece", "rm d.01", /"d\.01" is missing/],
    ["a missing later piece", "rm d.03", /"d\.03" is missing/],
    ["a missing last piece", "rm d.05", /last piece is missing/],
    ["a short piece", "truncate -s 100k d.02", /"d\.02" has 102400 bytes/],
    ["a piece that is a link to another", "ln -f d.01 d.02", /same file/],
  ] as const) {
    it(`refuses ${fault}`, async () => {
      await assertRefused(buildFile("d.00", `${split}; ${change}`), "SOURCE_TRUNCATED", message);
    });
  }

  it("refuses a piece that links out of the directory", async () => {
    const line = `mkdir in; cd in; split -d -b 1M ../disk.img d.; mv d.01 ..; ln -s ../d.01 d.01`;
    await assertRefused(buildFile("in/d.00", line), "FORMAT_UNSUPPORTED", /outside/);
  });

  it("replaces a file behind a missing directory with --force, unless it is read", async () => {
    const first = buildFile("d.00", `${split}; : > old; chmod 600 old`);
    const behind = (name) => first.replace(/d\.00$/, `missing/../${name}`);
    const options = { follow: true, force: true };
    for (const name of ["d.00", "d.02"])
      await assert.rejects(convert(first, behind(name), options), { code: "USAGE", message: /image's own files/ });
    await convert(first, behind("old"), options);
    const old = first.replace(/d\.00$/, "old");
    assert.deepEqual([fs.readFileSync(old).equals(DISK), fs.statSync(old).mode & 0o777], [true, 0o600]);
  });

  it("refuses to overwrite a piece", async () => {
    const first = buildFile("d.00", split);
    await assert.rejects(convert(first, first.replace(/0$/, "2"), { follow: true, force: true }), { code: "USAGE" });
  });

  it("refuses a split overlay instead of reading its first piece alone", async () => {
    const line = `qemu-img create -f qcow2 -b disk.img -F raw o; qemu-io -c 'write -P 7 0 1M' o; split -d -b 512k o o.`;
    await assert.rejects(convert(buildFile("o.00", line), "null:", { follow: true }), { name: "FormatError" });
  });

  it("without --follow, the first piece gets an error that suggests --join", async () => {
    await assert.rejects(convert(buildFile("d.00", split), "null:"), { message: /use the option join.*MAY_BE_PIECE/ });
    const compressed = buildFile("g.aa", "gzip < disk.img | split -b 100k - g.");
    await assert.rejects(convert(compressed, "null:"), { message: /use the option join.*MAY_BE_PIECE/ });
  });

  it("refuses a later piece", async () => {
    await assertRefused(buildFile("d.01", split), "USAGE", /not the first piece/);
  });

  for (const [what, line] of [
    ["a copy", "cp disk.img vm.01; cp disk.img vm.02"],
    ["a blank disk", "cp disk.img vm.01; truncate -s 2M vm.02"],
    ["a gap", "cp disk.img vm.01; truncate -s 1M vm.03"],
    ["a blank disk, as an overlay", "qemu-img create -f qcow2 -b disk.img -F raw vm.01; truncate -s 64k vm.02"],
    ["a blank disk, as a fixed VHD", "image vpc vm.01 -o subformat=fixed,force_size=on; truncate -s 1M vm.02"],
    ["an image, compressed", "gzip < disk.img > vm.01; qemu-img create -f qcow2 vm.02 1M"],
  ]) {
    it(`reads a whole disk alone, and without a warning, beside ${what}`, async () => {
      const first = buildFile("vm.01", line);
      assert.equal((await assertDisk(first, { strict: true })).source, first);
      if (!line.includes("-b disk.img")) await convert(first, "null:", { strict: true });
    });
  }

  it("warns if data may continue behind the last partition in the next file", async () => {
    const source = buildFile("d-01", "cp disk.img d-01; cp rest d-02", { rest: noise(0, 1 << 20) });
    assert.equal((await assertDisk(source)).warnings[0]?.code, "SOURCE_MAY_BE_PIECE");
  });

  it("warns if only the names tell whether a disk's unused end continues in the next file", async () => {
    for (const [first, second, size] of [
      ["d-01", "d-02", 3 << 20],
      ["d_0", "d_1", 3 << 20],
      ["d.aa", "d.ab", 4 << 20],
      ["d.img.01", "d.img.02", 4 << 20],
    ] as const) {
      const line = `cp disk.img ${first}; truncate -s 3M ${first}; truncate -s 1M ${second}`;
      const { virtualSize, warnings } = await convert(buildFile(first, line), "null:", { follow: true });
      assert.deepEqual([virtualSize, warnings[0]?.code], [size, "SOURCE_MAY_BE_PIECE"]);
    }
  });

  for (const [what, first, line] of [
    ["a raw disk", "d1.img", "head -c 1500k disk.img > d1.img; truncate -s 1M d2.img"],
    ["an image", "d-0", "image qcow2 q; head -c 600k q > d-0; truncate -s 600k d-1 d-2 d-3 d-4"],
    [
      "an image with an extension",
      "d00.qcow2",
      "image qcow2 q; head -c 600k q > d00.qcow2; truncate -s 600k d01.qcow2 d02.qcow2 d03.qcow2",
    ],
    ["an image beside a larger disk", "d-01", "image qcow2 q; head -c 600k q > d-01; cp disk.img d-02"],
  ]) {
    it(`does not complete ${what} that is truncated from its neighbour`, async () => {
      await assert.rejects(convert(buildFile(first, line), "null:", { follow: true }), { code: /USAGE|FORMAT_/ });
    });
  }

  it("warns if what it reads alone is named like a piece", async () => {
    for (const [first, line] of [
      ["d.001", "cp disk.img d.001; truncate -s 1M d.002"],
      ["d.aa.gz", "split -b 1M --filter='gzip > $FILE.gz' disk.img d."],
    ]) {
      const { warnings } = await convert(buildFile(first, line), "null:", LENIENT);
      assert.equal(warnings[0]?.code, "SOURCE_MAY_BE_PIECE");
    }
  });

  it("warns of a Parallels image under any name or wrapper, since it may be one layer of a disk", async () => {
    for (const name of ["root.hdd", "vm.tar"]) {
      const source = buildFile(name, "image parallels root.hdd; tar -cf vm.tar root.hdd");
      assert.equal((await assertDisk(source)).warnings[0]?.code, "PARALLELS_ONE_LAYER");
    }
  });

  describe(
    "a raw disk that ends too early, beside a file that begins like a disk",
    { skip: requireTools("mke2fs") },
    () => {
      const twoPartitions = Buffer.alloc(3 << 20);
      twoPartitions.write("00000000830000000100000000020000" + "00000000830000000008000000080000", 446, "hex");
      twoPartitions.write("55aa", 510, "hex");
      const atPartition = "head -c 1M two > d.01";
      const cutFilesystem = "mke2fs -qF fs 2M; head -c 1M fs > d.01";
      const guestImage = "qemu-img create -f qcow2 d.02 1M; truncate -s 1M d.02";

      for (const [what, line, kibibytes] of [
        ["joins a partition's filesystem", `${atPartition}; mke2fs -qF d.02 1M; truncate -s 4k d.03`, 2052],
        [
          "joins a partition's filesystem in a larger last piece",
          `${atPartition}; mke2fs -qF d.02 1M; truncate -s 2M d.02`,
          3072,
        ],
        ["joins a guest's image file if the total is stated", `${cutFilesystem}; ${guestImage}`, 2048],
        ["joins a guest's image file among equal pieces", `${cutFilesystem}; ${guestImage}; truncate -s 4k d.03`, 2052],
        ["does not join a filesystem that exceeds the partition", `${atPartition}; mke2fs -qF d.02 2M`, 1024],
        [
          "joins a filesystem that is cut at a backup superblock",
          `${cutFilesystem}; tune2fs -L b fs; head -c 1M fs > d.02`,
          2048,
        ],
        [
          "joins a logical partition in an equal piece",
          "head -c 1100k disk.img > d.01; mke2fs -qF d.02 900k; truncate -s 1100k d.02",
          2200,
        ],
        ["does not join another filesystem", `${cutFilesystem}; mke2fs -qF d.02 1M; cp d.02 d.03`, 1024],
        [
          "joins a partition's backup superblock",
          "head -c 1500k disk.img > d.01; mke2fs -qF fs 2M; head -c 600k fs > d.02",
          2100,
        ],
        ["does not join another truncated disk", `${atPartition}; head -c 1M disk.img > d.02`, 1024],
        [
          "does not join a smaller partitioned disk",
          `${atPartition}; head -c 512k two > d.02; dd if=/dev/zero of=d.02 bs=1 seek=462 count=16 conv=notrunc`,
          1024,
        ],
        ["does not join a data disk", "head -c 1500k disk.img > d.01; mke2fs -qF d.02 1200k", 1500],
      ] as const) {
        it(`${what}, and warns`, async () => {
          const source = buildFile("d.01", line, { two: twoPartitions });
          const { virtualSize, warnings } = await convert(source, "null:", LENIENT);
          assert.deepEqual([virtualSize, warnings[0]?.code], [kibibytes << 10, "SOURCE_MAY_BE_PIECE"]);
        });
      }

      it("joins a partition's filesystem without a warning if the total is stated", async () => {
        const source = buildFile("d.01", `${atPartition}; mke2fs -qF d.02 1M`, { two: twoPartitions });
        assert.equal((await convert(source, "null:", { follow: true, strict: true })).virtualSize, 2 << 20);
      });

      it("does not join a second attempt at its download, under any name", async () => {
        for (const [first, second] of [
          ["d.01", "d.02"],
          ["d.001", "d.002"],
        ]) {
          for (const line of [atPartition, cutFilesystem]) {
            const source = buildFile(first, `${line}; mv d.01 half; cp half ${first}; cp half ${second}`, {
              two: twoPartitions,
            });
            const { virtualSize, warnings, notes } = await convert(source, "null:", LENIENT);
            assert.equal(virtualSize, 1 << 20);
            assert.ok([...warnings, ...notes].some(({ code }) => code === "RAW_SHORTER_THAN_LAYOUT"));
          }
        }
      });

      it("reads the other file alone without a warning", async () => {
        const source = buildFile("d.02", "head -c 1500k disk.img > d.01; mke2fs -qF d.02 1200k");
        assert.equal((await convert(source, "null:", { strict: true })).virtualSize, 1200 << 10);
      });
    },
  );

  describe("files without a known layout", () => {
    const contents = { blank: Buffer.alloc(1 << 16), data: noise(0, 1 << 16) };
    const convertOf = (names: readonly string[], content: Buffer, source = names[0], options = { follow: true }) =>
      convert(buildFile(source, "", Object.fromEntries(names.map((name) => [name, content]))), "null:", options);

    for (const [names, outcomes] of [
      [["x-00", "x-01"], { blank: "joined", data: "joined" }],
      [["xaa", "xab"], { blank: "joined", data: "joined" }],
      [["d-01", "d-02"], { blank: "joined", data: "joined" }],
      [["d.1", "d.2"], { blank: "alone", data: "refused" }],
      [["d_0", "d_1"], { blank: "alone", data: "refused" }],
      [["d00.bin", "d01.bin"], { blank: "alone", data: "refused" }],
      [["vm-1-disk-0", "vm-1-disk-1"], { blank: "alone", data: "alone" }],
    ] as const) {
      it(`are never joined or read alone silently: ${names.join(", ")}`, async () => {
        for (const kind of ["blank", "data"] as const) {
          const converting = convertOf(names, contents[kind]);
          if (outcomes[kind] === "refused") {
            await assert.rejects(converting, { code: "USAGE", message: /cannot tell/ });
            continue;
          }
          const { virtualSize, warnings } = await converting;
          const size = contents[kind].length * (outcomes[kind] === "joined" ? 2 : 1);
          assert.deepEqual([virtualSize, warnings[0]?.code], [size, "SOURCE_MAY_BE_PIECE"], kind);
        }
      });
    }

    it("joins them if a guest's compressed file begins at the cut", async () => {
      const compressed = Buffer.concat([gzipSync("a guest's file"), contents.data], contents.data.length);
      const source = buildFile("d-01", "", { "d-01": contents.data, "d-02": compressed });
      assert.equal((await convert(source, "null:", { follow: true })).virtualSize, 2 * contents.data.length);
    });

    it("joins them if a compressed file begins at the cut and the disk ends inside a sector", async () => {
      const rest = Buffer.concat([gzipSync("a guest's file"), contents.data], 1000);
      const source = buildFile("d.001", "", { "d.001": contents.data, "d.002": rest });
      const { source: joined, warnings } = await convert(source, "null:", LENIENT);
      assert.deepEqual([joined, warnings[0]?.code], [`${source} to d.002`, "SOURCE_MAY_BE_PIECE"]);
    });

    it("does not append a compressed file of its own", async () => {
      const source = buildFile("d.img.0", "", { "d.img.0": contents.data, "d.img.1": gzipSync(contents.blank) });
      const { virtualSize, warnings } = await convert(source, "null:", { follow: true });
      assert.deepEqual([virtualSize, warnings[0]?.code], [contents.data.length, "SOURCE_MAY_BE_PIECE"]);
    });

    it("warns if the first is read alone only because the next is larger", async () => {
      const source = buildFile("d.01", "", { "d.01": contents.data, "d.02": noise(1, 1 << 17) });
      assert.equal((await convert(source, "null:", { follow: true })).warnings[0]?.code, "SOURCE_MAY_BE_PIECE");
    });

    it("reads a later one alone if that is accepted", async () => {
      for (const follow of [true, false]) {
        const { virtualSize, warnings } = await convertOf(["x-00", "x-01"], contents.data, "x-01", {
          ...LENIENT,
          follow,
        });
        assert.deepEqual([virtualSize, warnings[0]?.code], [contents.data.length, "SOURCE_MAY_BE_PIECE"]);
      }
    });
  });
});

describe("an OVF descriptor with --follow", { skip }, () => {
  const disk = { name: "my disk", content: DISK, capacity: DISK.length };
  const ovf = buildOvf({ disks: [disk] });
  const manifest = manifestOf([file("vm.ovf", ovf), file(disk.name, DISK)], "sha256");
  const files = { "vm.ovf": ovf, "vm.mf": manifest, [disk.name]: DISK };

  it("converts its disk without a warning", async () => {
    await assertDisk(buildFile("vm.ovf", "", files), { strict: true });
  });

  it("warns that the manifest was not checked if the descriptor was renamed", async () => {
    const { warnings } = await assertDisk(buildFile("new.ovf", "mv vm.ovf new.ovf", files));
    assert.match(warnings[0].message, /"vm.mf" was not checked/);
    await assertDisk(buildFile("vm.ovf", "rm vm.mf; echo 'SHA1(other)= 0' > other.mf", files), { strict: true });
  });

  it("finds a file whose name is percent-encoded", async () => {
    await assertDisk(buildFile("vm.ovf", "rm vm.mf", { ...files, "vm.ovf": ovf.replaceAll("my disk", "my%20disk") }));
  });

  it("joins the chunks of its disk", async () => {
    const chunked = buildOvf({ disks: [{ ...disk, name: "d", chunkSize: 900_000 }] });
    await assertDisk(buildFile("vm.ovf", "split -d -a9 -b 900000 disk.img d.", { "vm.ovf": chunked }));
    await assertDisk(buildFile("vm.ovf", "split -d -a9 -b 900000 disk.img d.", { "vm.ovf": chunked }), { member: "d" });
  });

  it("needs --member to choose among several disks", async () => {
    const two = { "vm.ovf": buildOvf({ disks: [{ ...disk, name: "other" }, disk] }), [disk.name]: DISK };
    await assertRefused(buildFile("vm.ovf", "", two), "FORMAT_UNSUPPORTED", /2 disks/);
    await assertDisk(buildFile("vm.ovf", "", two), { member: disk.name });
  });

  it("refuses a disk that differs from the manifest", async () => {
    const changed = Buffer.from(DISK).fill(1, 1000, 1001);
    await assertRefused(buildFile("vm.ovf", "", { ...files, [disk.name]: changed }), "FORMAT_CORRUPT", /manifest/);
  });

  it("refuses a disk that is missing or outside its directory", async () => {
    await assertRefused(buildFile("vm.ovf", "rm my*", files), "SOURCE_NOT_FOUND", /my disk/);
    const outside = buildOvf({ disks: [{ ...disk, name: "../disk.img" }] });
    await assertRefused(
      buildFile("in/o.ovf", "mkdir in; mv o.ovf in", { "o.ovf": outside }),
      "FORMAT_UNSUPPORTED",
      /outside/,
    );
  });

  it("is refused without --follow, and the remedy suggests it", async () => {
    await assert.rejects(convert(buildFile("vm.ovf", "", files), "null:"), { remedy: /the option follow/ });
  });
});

describe("a target that shares storage with a file that is read", { skip }, () => {
  it("is refused if it is a loop device over a backing file", { skip: requireLoopDevices() }, async () => {
    const top = buildFile("top", `qemu-img create -f qcow2 -u -b backing.img -F raw top 1M`);
    await withLoopDevice({ size: 1 << 20, folder: path.dirname(top) }, async (device, backing) => {
      const before = fs.readFileSync(backing);
      await assert.rejects(convert(top, device, { follow: true }), { code: "USAGE" });
      assert.ok(fs.readFileSync(backing).equals(before));
    });
  });

  it("is refused if it is the checksum list", async () => {
    const list = buildFile("SUMS", "", { SUMS: `${hash("sha256", DISK)}  disk.img\n` });
    const source = path.join(list, "../disk.img");
    await assert.rejects(convert(source, list, { checksumFile: list, force: true }), { code: "USAGE" });
  });
});

describe("an OCI layout in a directory", { skip }, () => {
  const files = { "image.tar": ociArchive(buildImage([buildLayer([file("disk/disk.img", DISK)])])) };
  const unpack = "mkdir layout; tar xf image.tar -C layout";

  it("converts its disk", async () => {
    const layout = buildFile("layout", unpack, files);
    await assertDisk(`oci:${layout}`, { follow: false }, `${layout}.raw`);
  });

  it("refuses to overwrite one of its files", async () => {
    const layout = buildFile("layout", unpack, files);
    await assert.rejects(convert(`oci:${layout}`, `${layout}/index.json`, { force: true }), { code: "USAGE" });
  });

  it("is refused if a blob is missing", async () => {
    const layout = buildFile("layout", `${unpack}; cd layout/blobs/sha256; rm $(ls -S | head -1)`, files);
    await assert.rejects(convert(`oci:${layout}`, "null:"), {
      code: "SOURCE_NOT_FOUND",
      message: /not in the directory/,
    });
  });
});
