import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { canAlignBuffers } from "../../../../importer/system/direct-io.ts";
import { SectorWriter, writeZeros } from "../../../../importer/targets/writer/sector-writer.ts";
import { DeviceStorage } from "../../../../importer/targets/writer/device-storage.ts";
import { assertSame } from "../../../suites/target.ts";
import { withFolder } from "../../../support/system/loop-device.ts";
import { assertProperty } from "../../../support/property.ts";
import { skipped } from "../../../support/skip.ts";
import { requireDirectIo } from "../../../support/system/capabilities.ts";

const SIZE = 64 * 1024;

async function withWriter(options, body: (writer: SectorWriter, read: () => Buffer) => void): Promise<void> {
  await withFolder((folder) => {
    const name = path.join(folder, "file");
    fs.writeFileSync(name, Buffer.alloc(SIZE, 0xee));
    const fd = fs.openSync(name, fs.constants.O_RDWR | (options.direct === true ? fs.constants.O_DIRECT : 0));
    try {
      const place = { fd, name, sectorSize: 1, direct: false, ...options };
      const device = { capacity: SIZE, ownership: { seenAt: 0 }, ...place };
      using storage = options.head && new DeviceStorage(device);
      body(storage ?? new SectorWriter(place), () => fs.readFileSync(name));
    } finally {
      fs.closeSync(fd);
    }
  });
}

describe("SectorWriter", () => {
  const variants = [
    { sectorSize: 1 },
    { sectorSize: 512 },
    { sectorSize: 4096 },
    { sectorSize: 4096, direct: true },
    { sectorSize: 512, head: new Uint8Array(8192) },
    { sectorSize: 4096, head: new Uint8Array(8192) },
  ] as const;
  for (const options of variants) {
    const held = "head" in options ? options.head : new Uint8Array(0);
    const direct = "direct" in options;
    const name = `sectors of ${options.sectorSize}, head of ${held.length}${direct ? ", O_DIRECT" : ""}`;
    const skip = direct && (canAlignBuffers() ? requireDirectIo() : skipped("needs @ronomon/direct-io"));
    it(`gives the same content as plain writes (${name})`, { skip }, async () => {
      const pieces = fc.array(fc.tuple(fc.nat(SIZE - 1), fc.integer({ min: 1, max: 20_000 }), fc.nat(255)), {
        maxLength: 8,
      });
      await assertProperty(
        fc.property(pieces, async (writes) => {
          held.fill(0xee);
          await withWriter(options, (writer, read) => {
            const expected = Buffer.alloc(SIZE, 0xee);
            for (const [offset, length, value] of writes) {
              const end = Math.min(SIZE, offset + length);
              writer.write(Buffer.alloc(end - offset, value), offset);
              expected.fill(value, offset, end);
            }
            const seen = read();
            assertSame(seen.subarray(0, held.length), Buffer.alloc(held.length, 0xee));
            seen.set(held, 0);
            assertSame(seen, expected);
          });
        }),
        { numRuns: 30, seed: 1 },
      );
    });
  }

  it("writes zeros of any length", async () => {
    await withWriter({ sectorSize: 512 }, (writer, read) => {
      writeZeros(writer, 1000, 3 * 1024 * 1024 + 24);
      const seen = read();
      assertSame(seen.subarray(0, 1000), Buffer.alloc(1000, 0xee));
      assertSame(seen.subarray(1000, 1000 + 3 * 1024 * 1024 + 24), Buffer.alloc(3 * 1024 * 1024 + 24));
      writeZeros(writer, 0, 0);
      assert.equal(read()[0], 0xee);
    });
  });

  it("rejects a write past a device's end without writing any of it", async () => {
    await withWriter({ head: new Uint8Array(0), sectorSize: 512 }, (writer, read) => {
      assert.throws(() => writer.write(new Uint8Array(513), SIZE - 512), { code: "TARGET_TOO_SMALL" });
      assertSame(read(), Buffer.alloc(SIZE, 0xee));
    });
  });

  it("reports the length, offset and errno of a failed write", async () => {
    await withFolder((folder) => {
      fs.writeFileSync(path.join(folder, "file"), "");
      const fd = fs.openSync(path.join(folder, "file"), "r");
      const writer = new SectorWriter({ fd, name: "the disk", sectorSize: 1, direct: false });
      assert.throws(() => writer.write(new Uint8Array(3), 4096), {
        code: "TARGET_IO",
        message: "cannot write 3 bytes at 4096 to the disk (EBADF)",
      });
      fs.closeSync(fd);
    });
  });
});
