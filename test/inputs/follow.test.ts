import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { compare, convert, inspect, map } from "../../importer/index.ts";
import { partitionedDisk, skip, workshop } from "./workshop.ts";

const DISK = partitionedDisk(8 << 20);
const make = workshop(DISK);
const follow = { follow: true };

const over = (name: string, backing: string, format: string, more = "") =>
  `qemu-img create -f qcow2 -b ${backing} -F ${format} ${name} ${more}`;
const edit = (name: string) =>
  `qemu-io -c 'write -P 7 1100k 70k' -c 'write -z 4M 68k' -c 'write -c -P 9 6M 64k' ${name}`;
const descriptor = (...lines: string[]) =>
  ["# Disk DescriptorFile", "version=1", "CID=1", "parentCID=ffffffff", 'createType="vmfs"', ...lines, ""].join("\n");

describe("follow", { skip }, () => {
  for (const [name, line] of Object.entries({
    "an overlay of a raw file": `${over("out", "disk.img", "raw")}; ${edit("out")}`,
    "subclusters over compressed clusters": `image qcow2 base -c; ${over("out", "base", "qcow2", "-o extended_l2=on")}; ${edit("out")}`,
    "a chain that shrinks and grows": `${over("middle", "disk.img", "raw", "4100k")}; ${over("out", "middle", "qcow2", "12M -o compat=0.10")}; ${edit("out")}`,
    "a chain through a subdirectory and a link": `mkdir a; ln -s ../disk.img a/link; ${over("a/middle", "link", "raw")}; ${over("out", "$PWD/a/middle", "qcow2")}`,
    "a raw backing file that starts like a qcow2": `image qcow2 base; ${over("out", "base", "raw")}`,
    "an overlay of a VHDX": `image vhdx base; ${over("out", "base", "vhdx")}; ${edit("out")}`,
    "an overlay of a flat VMDK": `image vmdk bä.vmdk -o subformat=monolithicFlat; ${over("out", "bä.vmdk", "vmdk")}`,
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
    const file = make(`image qcow2 base; ${over("out", "base", "qcow2")}; ${edit("out")}`);
    const expected = JSON.parse(execFileSync("qemu-img", ["map", "--output=json", file], { encoding: "utf8" }));
    const data = (rows: Awaited<ReturnType<typeof map>>["rows"]) =>
      rows.filter((row) => row.data).map(({ start, length, depth, offset }) => [start, length, depth, offset]);
    assert.deepEqual(data((await map(file, follow)).rows), data(expected));
  });

  const naming = (name: string, format = "raw") => over("image", name, format, "1M -u");
  const described = (line: string) => `printf '%s' '${descriptor(line)}' > image`;
  for (const [name, line, message] of [
    ["a parent directory", naming("../disk.img"), /outside/],
    ["a missing file outside", naming("../missing"), /outside/],
    [
      "a sibling with the same prefix",
      `mkdir ../out2; mv ../disk.img ../out2; ${naming("$PWD/../out2/disk.img")}`,
      /outside/,
    ],
    ["a link to the outside", `ln -s ../disk.img link; ${naming("link")}`, /outside/],
    ["an extent behind a linked directory", `ln -s .. up; ${described('RW 8 FLAT "up/disk.img" 0')}`, /outside/],
    ["a FIFO", `mkfifo pipe; ${naming("pipe")}`, /not a regular file/],
    ["a URL", naming("http://me:hunter2@127.0.0.1/a"), /^the image refers to something that is not a file name$/],
    ["a missing file", naming("base"), /cannot open "base"/],
    ["a loop", `${naming("other", "qcow2")}; ${over("other", "image", "qcow2", "1M -u")}`, /loops/],
    [
      "a long chain",
      `for i in $(seq 33); do ${over("$i", "$((i + 1))", "qcow2", "1M -u")}; done; mv 1 image`,
      /more than 32/,
    ],
    ["another format than declared", `mv ../disk.img .; ${naming("disk.img", "qcow2")}`, /not qcow2/],
    ["a truncated extent", `mv ../disk.img .; ${described('RW 16385 FLAT "disk.img" 0')}`, /holds 8388608 bytes/],
    ["a mistyped extent", described('RW 8 ZERO\nRW 1O FLAT "a" 0'), /invalid line/],
  ] as const) {
    it(`refuses ${name}`, async () => {
      const folder = make(`mkdir out; cd out; ${line}`);
      await assert.rejects(convert(`${folder}/image`, `${folder}.raw`, follow), { message });
      assert.equal(fs.existsSync(`${folder}.raw`), false);
    });
  }

  it("never replaces a backing file, and follows nothing from a stream", async () => {
    const file = make(`${over("out", "disk.img", "raw")}; ${edit("out")}`);
    const backing = file.replace(/out$/, "disk.img");
    await assert.rejects(convert(file, backing, { ...follow, force: true }), { code: "USAGE" });
    assert.ok(fs.readFileSync(backing).equals(DISK));
    await assert.rejects(convert(fs.createReadStream(file), "null:", follow), { code: "FORMAT_UNSUPPORTED" });
  });
});
