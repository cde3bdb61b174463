import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { compare, map } from "../../importer/index.ts";
import { skip, inputBuilder } from "../inputs/input-builder.ts";
import { buildTableBomb } from "../support/builders/bombs.ts";
import { expectRefusal } from "../support/drivers/expect-conversion.ts";

const make = inputBuilder(Buffer.alloc(4 << 20, 1));

const vmdkDirectory = (image: Buffer) => image.readUInt32LE(56) * 512;
const vmdkTable = (image: Buffer) => image.readUInt32LE(vmdkDirectory(image)) * 512;

describe("two table entries with the same host offset", { skip }, () => {
  for (const [name, line, width, tableOf] of [
    ["qcow2 L1", "image qcow2 out -o cluster_size=4k", 8, (image: Buffer) => image.readUInt32BE(44)],
    ["VMDK directory", "qemu-img create -f vmdk out 64M", 4, vmdkDirectory],
    ["VMDK table", "image vmdk out", 4, vmdkTable],
    ["compressed VMDK table", "image vmdk out -o subformat=streamOptimized", 4, vmdkTable],
    ["VHD", "image vpc out", 4, (image: Buffer) => image.readUInt32BE(512 + 20)],
    ["VHDX", "image vhdx out -o block_size=1M", 8, () => 2 << 20],
    ["VDI", "image vdi out", 4, (image: Buffer) => image.readUInt32LE(340)],
  ] as const) {
    it(`are refused in ${name}`, async () => {
      const file = make(line);
      const image = fs.readFileSync(file);
      const at = tableOf(image);
      fs.writeFileSync(file, image.copyWithin(at + width, at, at + width));
      await expectRefusal(image, "FORMAT_CORRUPT", [/same host offset/]);
      await assert.rejects(map(file), /same host offset/);
      await assert.rejects(compare(file, file), /same host offset/);
    });
  }

  for (const cluster of ["data", "zero", "compressed"] as const) {
    it(`are refused when 16,384 L1 entries share one L2 table of ${cluster} clusters`, async () => {
      await expectRefusal(buildTableBomb(16_384, cluster), "FORMAT_CORRUPT", [/same host offset/]);
    });
  }
});
