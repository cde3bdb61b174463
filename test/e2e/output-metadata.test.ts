/**
 * The fields of the output formats that hypervisors rely on, and that qemu-img does not check.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { Writable } from "node:stream";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { GIB, KIB, MIB, SECTOR } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { OUTPUTS, VHD, VMDK } from "../support/builders/outputs.ts";
import { qemuImg, qemuIo } from "../support/builders/qcow2.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { assertHolds, assertValid, inFolder, put, requireOutputReaders } from "../support/output-readers.ts";
import { readRangesWith } from "../support/process/python-readers.ts";

const skip = requireOutputReaders();
const DISK = Buffer.from(noise(1, 3 * MIB));

async function written(source, file, options) {
  await convert(source, file, { ...options, force: true });
  return fs.readFileSync(file);
}

describe("identifiers", { skip }, () => {
  const ID_OF = {
    vpc: (file) => file.subarray(-512).toString("hex", 68, 84),
    vdi: (file) => file.toString("hex", 392, 408),
    vhdx: (file) => file.toString("hex", 2 * MIB + 64 * KIB + 16, 2 * MIB + 64 * KIB + 32),
    vmdk: (file) => /\nCID=(\w{8})\n/.exec(file.toString("latin1", 0, KIB))[1],
  };
  for (const { format, title, options } of OUTPUTS.filter((one) => one.format.hasUuid && one.format.name in ID_OF)) {
    it(`of a ${title} depend on all of the disk and on the file's name, and on nothing else`, () =>
      inFolder(async (at) => {
        const idOf = async (source, name = "a", more = {}) =>
          ID_OF[format.name](await written(source, at(name), { ...options, ...more }));
        const changed = put(at("changed"), Buffer.from(DISK).fill(0, 2 * MIB, 2 * MIB + 64 * KIB));
        const id = await idOf(put(at("raw"), DISK));
        const others = [await idOf(changed), await idOf(at("raw"), "b"), await idOf(at("raw"), "a", { size: "4Mi" })];
        assert.equal(new Set([id, ...others]).size, 4);

        fs.mkdirSync(at("folder"));
        assert.equal(
          await idOf(put(at("gz"), gzipSync(imageOf(DISK, "qcow2", ["-c"]))), "folder/a", { verify: true }),
          id,
        );
        qemuImg("create", "-f", "qcow2", "-F", "raw", "-b", at("raw"), at("top"));
        qemuIo(at("top"), ["write -z 2M 64k"]);
        assert.equal(await idOf(at("raw"), "a", { overlays: [at("top")] }), others[0]);
      }));
  }
});

describe("a disk with 4096-byte sectors", { skip }, () => {
  /** An MBR whose partition starts at 1 MiB only with such sectors. */
  const disk = Buffer.from(DISK).fill(0, 0, 4 * KIB);
  disk.set([0x83, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0], 450);
  disk.set([0x55, 0xaa], 510);
  const codes = (list) => list.map(({ code }) => code).filter((code) => code === "SECTOR_SIZE_DIFFERS").length;

  for (const { format, title, options } of OUTPUTS) {
    const { sectorSizes } = format;
    const expected = sectorSizes === undefined ? [0, 1] : [Number(!sectorSizes.includes(4096)), 0];
    it(`gets ${expected[0]} warnings and ${expected[1]} notes as a ${title}`, () =>
      inFolder(async (at) => {
        const { warnings, notes } = await convert(put(at("raw"), disk), at("out"), options);
        assert.deepEqual([codes(warnings), codes(notes)], expected);
      }));
  }

  it("gets the warning in a pipe too", () =>
    inFolder(async (at) => {
      const { warnings } = await convert(
        put(at("raw"), disk),
        new Writable({ write: (_chunk, _, done) => done() }),
        VMDK,
      );
      assert.equal(codes(warnings), 1);
    }));

  it("says so in a VHDX, whose BAT then has longer chunks", () =>
    inFolder(async (at) => {
      const fd = fs.openSync(put(at("raw"), disk), "r+");
      fs.writeSync(fd, "far".padEnd(SECTOR), 5 * GIB);
      fs.closeSync(fd);
      const file = await written(at("raw"), at("out"), { outputFormat: "vhdx", verify: true });
      assert.equal(file.readUInt32LE(2 * MIB + 64 * KIB + 32), 4096);
      const { size, bytes } = readRangesWith("libvhdi", at("out"), [
        [0, disk.length],
        [5 * GIB, 3],
      ]);
      assert.deepEqual([size, bytes.equals(Buffer.concat([disk, Buffer.from("far")]))], [5 * GIB + 4096, true]);
    }));
});

describe("a VHD", { skip }, () => {
  it("has no date and the largest geometry if it is fixed", () =>
    inFolder(async (at) => {
      const footer = (await written(put(at("raw"), DISK), at("out"), VHD)).subarray(DISK.length);
      assert.deepEqual([footer.length, footer.readUInt32BE(24), footer.readUInt32BE(56)], [512, 0, 0xffff_10ff]);
    }));

  it("has the specification's geometry if it is dynamic, and keeps its size", () =>
    inFolder(async (at) => {
      for (const size of [3 * MIB, 100 * MIB, 200 * MIB, 8 * GIB, 40 * GIB, 200 * GIB]) {
        // qemu-img rounds the size up to a geometry, which the specification then gives for any size up to the next cylinder.
        qemuImg("create", "-f", "vpc", at("peer"), String(size));
        const peer = fs.readFileSync(at("peer"));
        const exact = Number(peer.readBigUInt64BE(48)) + SECTOR;
        const file = await written(`blank:${exact}`, at("out"), { outputFormat: "vpc" });
        assert.equal(file.toString("hex", 56, 60), peer.toString("hex", 56, 60));
        assertValid(at("out"), { name: "vpc" }, exact);
      }
    }));

  it("has its blocks and its footer where qemu-img has them, without padding", () =>
    inFolder(async (at) => {
      const file = await written(put(at("raw"), DISK), at("out"), { outputFormat: "vpc" });
      const peer = Buffer.from(imageOf(DISK, "vpc", ["-o", "force_size"]));
      assert.deepEqual([file.length, file.subarray(1536, 2048)], [peer.length, peer.subarray(1536, 2048)]);
      assert.deepEqual(file.subarray(0, 512), file.subarray(-512));
    }));
});

it("a VHDX marks its empty blocks as zero, and has no state for a sector bitmap or beyond the disk", () =>
  inFolder(async (at) => {
    const file = await written(put(at("raw"), DISK), at("out"), { outputFormat: "vhdx", size: 9 * GIB + SECTOR });
    const states = Array.from({ length: MIB / 8 }, (_, entry) => file[3 * MIB + 8 * entry]).join("");
    assert.match(states, /^6662{4093}02{4096}02{1025}0+$/);
  }));

it("a VDI has VirtualBox's text, offsets and second sector size, and counts its blocks", () =>
  inFolder(async (at) => {
    const file = await written(put(at("raw"), DISK), at("out"), { outputFormat: "vdi", size: "9Mi" });
    assert.match(file.toString("latin1", 0, 64), /^<<< Oracle VM VirtualBox Disk Image >>>\n\0+$/);
    assert.deepEqual(
      [72, 340, 344, 384, 388, 468].map((field) => file.readUInt32LE(field)),
      [400, MIB, 2 * MIB, 9, 3, 512],
    );
    assert.notDeepEqual(file.subarray(408, 424), Buffer.alloc(16));
  }));

describe("a VMDK", { skip }, () => {
  const SPARSE = { outputFormat: "vmdk", formatOptions: {} };
  const ddbOf = (file) => file.toString("latin1", 512, 2 * KIB).match(/ddb\.(?:virtualHW|tools|adapter).*/g);

  for (const { formatOptions: kind } of [SPARSE, VMDK]) {
    it(`has qemu-img's versions and keeps the disk's size as ${kind.subformat ?? "the default"}`, () =>
      inFolder(async (at) => {
        for (const given of [
          {},
          { compat6: "yes" },
          { hwversion: "13", toolsversion: "0", adapter_type: "lsilogic" },
        ]) {
          const formatOptions = { ...kind, ...given };
          const words = Object.entries(formatOptions).flatMap((entry) => ["-o", entry.join("=")]);
          qemuImg("create", "-f", "vmdk", ...words, at("peer"), "1M");
          const file = await written("blank:66048", at("out"), { outputFormat: "vmdk", formatOptions });
          assert.deepEqual([ddbOf(file), file.readUInt32LE(12)], [ddbOf(fs.readFileSync(at("peer"))), 129]);
        }
      }));
  }

  it("has two equal sets of tables, where qemu-img has them", () =>
    inFolder(async (at) => {
      const file = await written(put(at("raw"), DISK), at("out"), { ...SPARSE, size: "100Mi" });
      qemuImg("create", "-f", "vmdk", at("peer"), "100M");
      assert.deepEqual(file.subarray(0, 512), fs.readFileSync(at("peer")).subarray(0, 512));
      const [redundant, primary] = [48, 56].map(
        (field) => SECTOR * file.readUInt32LE(SECTOR * file.readUInt32LE(field)),
      );
      assert.notEqual(redundant, primary);
      assert.deepEqual(file.subarray(redundant, redundant + 8 * KIB), file.subarray(primary, primary + 8 * KIB));
    }));

  for (const options of [SPARSE, VMDK])
    it(`names its own file as ${options.formatOptions.subformat ?? "the default"}, unless a reader would take the name for syntax`, () =>
      inFolder(async (at) => {
        put(at("raw"), DISK);
        for (const name of ["my disk.vmdk", "größe.vmdk", 'a"b', "a\nRW 1 FLAT x", "parentFileNameHint__x"]) {
          const file = await written(at("raw"), at(name), options);
          const [, stated] = /SPARSE "(.*)"\n/.exec(file.toString("utf8", 512, 2 * KIB));
          assert.equal(stated, name.endsWith(".vmdk") ? name : "disk.vmdk");
          assert.equal(assertHolds(at(name), { name: "vmdk" }, at("raw"), DISK.length)["backing-filename"], undefined);
        }
      }));
});
