import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { compare, convert, inspect, map } from "../../importer/index.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";

const DISK = partitionedDisk(8 << 20);
const make = inputBuilder(DISK);
const follow = { follow: true };

const overlay = (name: string, backing: string, format: string, more = "") =>
  `qemu-img create -f qcow2 -b ${backing} -F ${format} ${name} ${more}`;
const edit = (name: string) =>
  `qemu-io -c 'write -P 7 1100k 70k' -c 'write -z 4M 68k' -c 'write -c -P 9 6M 64k' ${name}`;
const descriptor = (...lines: string[]) =>
  ["# Disk DescriptorFile", "version=1", "CID=1", "parentCID=ffffffff", 'createType="vmfs"', ...lines, ""].join("\n");

describe("--follow", { skip }, () => {
  for (const [name, line] of Object.entries({
    "an overlay of a raw file": `${overlay("out", "disk.img", "raw")}; ${edit("out")}`,
    "subclusters over compressed clusters": `image qcow2 base -c; ${overlay("out", "base", "qcow2", "-o extended_l2=on")}; ${edit("out")}`,
    "a chain that shrinks and grows": `${overlay("middle", "disk.img", "raw", "4100k")}; ${overlay("out", "middle", "qcow2", "12M -o compat=0.10")}; ${edit("out")}`,
    "a chain through a subdirectory and a link": `mkdir a; ln -s ../disk.img a/link; ${overlay("a/middle", "link", "raw")}; ${overlay("out", "$PWD/a/middle", "qcow2")}`,
    "a raw backing file that starts like a qcow2": `image qcow2 base; ${overlay("out", "base", "raw")}`,
    "an overlay of a VHDX": `image vhdx base; ${overlay("out", "base", "vhdx")}; ${edit("out")}`,
    "an overlay of a flat VMDK": `image vmdk bä.vmdk -o subformat=monolithicFlat; ${overlay("out", "bä.vmdk", "vmdk")}`,
    ...Object.fromEntries(
      ["twoGbMaxExtentSparse", "twoGbMaxExtentFlat"].map((type) => [
        type,
        `qemu-img create -f vmdk -o subformat=${type} out 5G; qemu-io -c 'write -P 3 2047M 2M' -c 'write -P 4 5119M 1M' out`,
      ]),
    ),
    "an image that needs no other file": "image qcow2 out",
  })) {
    it(`reads ${name} as qemu-img does`, async () => {
      const file = make(line);
      const { size } = await convert(file, `${file}.raw`, { ...follow, threads: 2, verify: true });
      assert.match(
        execFileSync("qemu-img", ["compare", "-F", "raw", file, `${file}.raw`], { encoding: "utf8" }),
        /^Images are identical/,
      );
      assert.equal((await inspect(file, follow)).virtualSize, size);
    });
  }

  it("reads offsets and zero extents from a descriptor in any encoding", async () => {
    const text = descriptor('RW 8 VMFS "disk.img"', "RW 8 ZERO", 'RW 16368 FLAT "disk.img" 16');
    for (const out of [text, `\ufeff${text.replaceAll("\n", " \r\n")}`, Buffer.from(`\ufeff${text}`, "utf16le")]) {
      const file = make("", { out });
      assert.equal((await compare(file, file.replace(/out$/, "disk.img"), { ...follow, strict: true })).equal, true);
    }
  });

  it("maps data with qemu-img's depths and offsets", async () => {
    const file = make(`image qcow2 base; ${overlay("out", "base", "qcow2")}; ${edit("out")}`);
    const expected = JSON.parse(execFileSync("qemu-img", ["map", "--output=json", file], { encoding: "utf8" }));
    const data = (rows: Awaited<ReturnType<typeof map>>["rows"]) =>
      rows.filter((row) => row.data).map(({ start, length, depth, offset }) => [start, length, depth, offset]);
    assert.deepEqual(data((await map(file, follow)).rows), data(expected));
  });

  const overlayOf = (name: string, format = "raw") => overlay("image", name, format, "1M -u");
  const described = (line: string) => `printf '%s' '${descriptor(line)}' > image`;
  for (const [name, line, message] of [
    ["a parent directory", overlayOf("../disk.img"), /outside/],
    ["a missing file outside its directory", overlayOf("../missing"), /outside/],
    [
      "a sibling directory with the same name prefix",
      `mkdir ../out2; mv ../disk.img ../out2; ${overlayOf("$PWD/../out2/disk.img")}`,
      /outside/,
    ],
    ["a symlink that leaves its directory", `ln -s ../disk.img link; ${overlayOf("link")}`, /outside/],
    ["an extent behind a linked directory", `ln -s .. up; ${described('RW 8 FLAT "up/disk.img" 0')}`, /outside/],
    ["a FIFO", `mkfifo pipe; ${overlayOf("pipe")}`, /not a regular file/],
    ["a URL", overlayOf("http://me:hunter2@127.0.0.1/a"), /^the image refers to something that is not a file name$/],
    ["a missing file", overlayOf("base"), /cannot open "base"/],
    [
      "itself through another overlay",
      `${overlayOf("other", "qcow2")}; ${overlay("other", "image", "qcow2", "1M -u")}`,
      /loops/,
    ],
    [
      "a chain of more than 101 files",
      `for i in $(seq 102); do ${overlay("$i", "$((i + 1))", "qcow2", "1M -u")}; done; mv 1 image`,
      /more than 101/,
    ],
    [
      "a backing file that is not in its declared format",
      `mv ../disk.img .; ${overlayOf("disk.img", "qcow2")}`,
      /not qcow2/,
    ],
    ["a truncated extent", `mv ../disk.img .; ${described('RW 16385 FLAT "disk.img" 0')}`, /holds 8388608 bytes/],
    ["a mistyped extent", described('RW 8 ZERO\nRW 1O FLAT "a" 0'), /invalid line/],
  ] as const) {
    it(`refuses an image that refers to ${name}`, async () => {
      const folder = make(`mkdir out; cd out; ${line}`);
      await assert.rejects(convert(`${folder}/image`, `${folder}.raw`, follow), { message });
      assert.equal(fs.existsSync(`${folder}.raw`), false);
    });
  }

  it("refuses a backing file as the target, and follows no reference from a stream", async () => {
    const file = make(`${overlay("out", "disk.img", "raw")}; ${edit("out")}`);
    const backing = file.replace(/out$/, "disk.img");
    await assert.rejects(convert(file, backing, { ...follow, force: true }), { code: "USAGE" });
    assert.ok(fs.readFileSync(backing).equals(DISK));
    await assert.rejects(convert(fs.createReadStream(file), "null:", follow), { code: "FORMAT_UNSUPPORTED" });
  });
});
