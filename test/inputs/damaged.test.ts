/**
 * Archives of several parts, damaged or truncated at offsets all over the file.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { buildOvf } from "../support/builders/ova.ts";
import { convertImage } from "../support/drivers/convert-image.ts";
import { assertDisk } from "../support/drivers/expect-conversion.ts";
import { splitVmdk } from "./split-vmdk.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";

const DISK = partitionedDisk(2 << 20, 4096);
const make = inputBuilder(DISK);
const STEPS = 24;

const chunked = buildOvf({ disks: [{ name: "d", content: DISK, chunkSize: 900_000 }] });

/** Every byte of the disk is under a checksum in these. */
const INPUTS = {
  "a split VMDK in a zip": `${splitVmdk("Sparse")}; infozip -r vm`,
  "a split VMDK in a 7z": `${splitVmdk("Flat")}; sevenzip -mx1 -mhc=off vm`,
  "a disk among notes in a zip64": "echo note | tee a.txt z.txt; infozip -fz a.txt disk.img z.txt",
  "an OVA with chunks and a manifest":
    "split -d -a9 -b 900000 disk.img d.; sha256sum vm.ovf d.0* > vm.mf; tar -cf out vm.ovf vm.mf d.0*",
  "a labelled tar in zstd with padding":
    "tar -V label -cf - disk.img | zstd | dd bs=10k conv=sync iflag=fullblock > out",
};

/** Evenly spread, and more densely at the end, where an index lies. The first KiB decides what the file is taken for. */
function offsetsIn(length: number): number[] {
  const steps = Array.from({ length: STEPS }, (_, step) => step);
  return steps.flatMap((step) => [1024 + Math.floor(((length - 1024) * step) / STEPS), length - 1 - step * 17]);
}

describe("a damaged archive", { skip }, () => {
  for (const [name, line] of Object.entries(INPUTS)) {
    it(`${name} gives the right disk, or a format error and no disk`, async () => {
      const whole = fs.readFileSync(make(line, { "vm.ovf": chunked }));
      assertDisk(await convertImage(whole), DISK);
      let refused = 0;
      for (const offset of offsetsIn(whole.length)) {
        const flipped = Buffer.from(whole).fill((whole[offset] ?? 0) ^ 0x41, offset, offset + 1);
        for (const [damage, bytes] of Object.entries({ flipped, truncated: whole.subarray(0, offset) })) {
          const converted = await convertImage(bytes);
          const where = `${damage} at ${offset} of ${whole.length}`;
          if (converted.status === 0) {
            assertDisk(converted, DISK, where);
            continue;
          }
          refused += 1;
          assert.match(converted.code ?? "", /^FORMAT_/, `${where}: ${converted.message}`);
          assert.deepEqual([converted.size, converted.leftovers], [undefined, []], where);
        }
      }
      assert.ok(refused >= STEPS, `only ${refused} were refused`);
    });
  }
});
