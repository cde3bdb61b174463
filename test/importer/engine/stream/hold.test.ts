import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { Hold, MAX_HELD_BYTES } from "../../../../importer/engine/stream/hold.ts";
import type { Spill } from "../../../../importer/io/spill.ts";
import { assertProperty } from "../../../support/property.ts";

const MIB = 1024 * 1024;

class MemorySpill implements Spill {
  readonly bytes = Buffer.alloc(64 * MIB);
  closes = 0;

  write(bytes: Uint8Array, offset: number): void {
    this.bytes.set(bytes, offset);
  }

  read(into: Uint8Array, offset: number): void {
    into.set(this.bytes.subarray(offset, offset + into.length));
  }

  close(): void {
    this.closes += 1;
  }
}

function noSpill(): Spill {
  throw new Error("no place to spill");
}

/** The held bytes of [start, end), or undefined if any are missing. */
function readAll(hold: Hold, start: number, end: number): Buffer | undefined {
  const bytes = Buffer.alloc(end - start);
  for (let at = start; at < end;) {
    const piece = hold.read(at, end - at);
    if (piece === undefined) return undefined;
    bytes.set(piece, at - start);
    at += piece.length;
  }
  return bytes;
}

const command = fc.oneof(
  fc.record({
    kind: fc.constant("put" as const),
    gap: fc.nat(20),
    length: fc.integer({ min: 1, max: 50 }),
  }),
  fc.record({ kind: fc.constant("forget" as const), start: fc.nat(600), length: fc.integer({ min: 1, max: 80 }) }),
  fc.record({ kind: fc.constant("late put" as const), at: fc.nat(600), length: fc.integer({ min: 1, max: 30 }) }),
);

describe("Hold", () => {
  it("behaves like a map from offset to byte under random puts and forgets", async () => {
    await assertProperty(
      fc.property(fc.array(command, { maxLength: 60, size: "max" }), async (commands) => {
        const hold = new Hold(noSpill);
        const model = new Map<number, number>();
        let end = 0;
        const put = async (start: number, length: number) => {
          const bytes = Uint8Array.from({ length }, (_, i) => (start + i) * 31);
          for (const [i, byte] of bytes.entries()) model.set(start + i, byte);
          await hold.put(start, bytes);
          bytes.fill(0xa5); // it must have been copied
        };
        for (const each of commands) {
          if (each.kind === "put") {
            await put(end + each.gap, each.length);
            end += each.gap + each.length;
          } else if (each.kind === "forget") {
            hold.forget(each.start, each.start + each.length);
            for (let i = 0; i < each.length; i++) model.delete(each.start + i);
          } else {
            let free = 0;
            while (free < each.length && !model.has(each.at + free)) free += 1;
            if (free > 0) await put(each.at, free, false);
            end = Math.max(end, each.at + free);
          }
        }
        for (let at = 0; at < end + 10; at++) {
          const piece = hold.read(at, 7);
          assert.equal(piece !== undefined, model.has(at), `held at ${at}`);
          for (const [i, byte] of (piece ?? []).entries()) assert.equal(byte, model.get(at + i));
        }
      }),
      { seed: 17, numRuns: 300 },
    );
  });

  it("spills what does not fit in memory, and reads it back", async () => {
    const spill = new MemorySpill();
    let opened = 0;
    const hold = new Hold(() => {
      opened += 1;
      return spill;
    });
    const fits = Math.floor(MAX_HELD_BYTES / (MIB + 128));
    for (let i = 0; i < fits; i++) await hold.put(i * MIB, Buffer.alloc(MIB, i));
    assert.deepEqual([opened, hold.spilledBytes], [0, 0]);
    const large = Buffer.alloc(3 * MIB, 0xcc);
    await hold.put(fits * MIB, large);
    await hold.put((fits + 3) * MIB, Buffer.alloc(MIB, 0xdd));
    assert.deepEqual([opened, hold.spilledBytes], [1, (fits + 4) * MIB], "what was in memory goes too");
    assert.ok(readAll(hold, fits * MIB, (fits + 3) * MIB)?.equals(large));
    assert.ok(readAll(hold, (fits - 1) * MIB, fits * MIB)?.equals(Buffer.alloc(MIB, fits - 1)));
    assert.equal(hold.read(fits * MIB, 3 * MIB)?.length, MIB, "in pieces");
    // A spilled range is not split.
    hold.forget(fits * MIB, fits * MIB + 5);
    assert.equal(hold.read(fits * MIB, 1)?.[0], 0xcc);
    assert.equal(hold.read(fits * MIB + 5, 1)?.[0], 0xcc);
    hold.close();
    hold.close();
    assert.equal(spill.closes, 1);
  });

  it("frees memory for partly and fully forgotten ranges", async () => {
    const hold = new Hold(noSpill);
    const piece = Buffer.alloc(MIB, 1);
    for (let i = 0; i < 500; i++) {
      await hold.put(i * MIB, piece);
      // In three parts: first the middle.
      if (i < 20) continue;
      const start = (i - 20) * MIB;
      hold.forget(start + 1000, start + 2000);
      hold.forget(start, start + 1000);
      hold.forget(start + 2000, start + MIB);
    }
    assert.equal(hold.spilledBytes, 0);
    await assert.rejects(async () => {
      for (let i = 500; i < 530; i++) await hold.put(i * MIB, piece);
    }, /no place to spill/);
  });

  it("counts per-range overhead against its memory limit", async () => {
    const hold = new Hold(noSpill);
    const one = Uint8Array.of(1);
    await assert.rejects(async () => {
      for (let i = 0; i <= MAX_HELD_BYTES / 100; i++) await hold.put(2 * i, one);
    }, /no place to spill/);
  });

  it("drops the padding after compressed clusters once the stream is far ahead", async () => {
    const hold = new Hold(noSpill);
    hold.tails.add(1000, Uint8Array.of(1, 2));
    hold.tails.add(5 * MIB, Uint8Array.of(3));
    await hold.put(6000, Uint8Array.of(9));
    hold.forgetTails(17 * MIB + 2000);
    assert.equal(hold.read(1000, 1), undefined);
    assert.equal(hold.read(5 * MIB, 1)?.[0], 3);
    assert.equal(hold.read(6000, 1)?.[0], 9, "what is no tail stays");
  });
});

describe("padding after compressed clusters", () => {
  const padding = Buffer.alloc(40_000).fill(7, 0, 300);

  it("needs no spill file, and reads back", async () => {
    const hold = new Hold(noSpill);
    for (let at = 0; at < 4 * MAX_HELD_BYTES; at += 65_536) await hold.put(at, padding);
    assert.deepEqual(Buffer.from(hold.read(65_536, MIB)), padding);
    hold.forget(100, 200);
    hold.forget(1000, 2000);
    assert.deepEqual(Buffer.from(hold.read(200, MIB)), padding.subarray(200, 1000));
    assert.deepEqual(Buffer.from(hold.read(2000, MIB)), padding.subarray(2000));
  });

  it("moves to the spill file whole", async () => {
    const hold = new Hold(() => new MemorySpill());
    await hold.put(0, padding);
    await hold.put(MIB, Buffer.alloc(MAX_HELD_BYTES, 1));
    assert.deepEqual(Buffer.from(hold.read(0, MIB)), padding);
  });
});
