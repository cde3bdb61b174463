/** The block cache for remote files: correct bytes, no repeated fetches, bounded memory. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { CachedAccess } from "../../../importer/download/cached-access.ts";
import { SourceError } from "../../../importer/errors.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { delayedAccess, type DelayedAccess } from "../../support/fakes/delayed-access.ts";
import { assertProperty } from "../../support/property.ts";
import { isFilled } from "../../support/bytes.ts";

const KIB = 1024;
const BLOCK = 16 * KIB;
const MAX_BLOCKS = 256;
const LONG = 256 * KIB;

const BYTES = baseDisk(2_000_003);
const UNTOUCHED = 0xa5;

function open(
  headLength = 1000,
  bytes: Uint8Array = BYTES,
): { readonly file: DelayedAccess; readonly cached: CachedAccess } {
  const file = delayedAccess(bytes, 1);
  return { file, cached: new CachedAccess(file, bytes.slice(0, headLength)) };
}

async function read(cached: CachedAccess, offset: number, length: number, bytes: Uint8Array = BYTES): Promise<void> {
  const into = Buffer.alloc(length + 1, UNTOUCHED);
  const count = await cached.readAt(into.subarray(0, length), offset);
  assert.equal(count, Math.max(0, Math.min(length, bytes.length - offset)), `${length} at ${offset}`);
  assert.ok(into.subarray(0, count).equals(bytes.subarray(offset, offset + count)), `${length} at ${offset}`);
  assert.ok(isFilled(into.subarray(count), UNTOUCHED), "nothing is written past what is there");
}

describe("CachedAccess", () => {
  it("returns the right bytes for sequential and concurrent reads, fetching no block twice", async () => {
    const reads = fc.array(
      fc.record({
        offset: fc.nat(BYTES.length + 10),
        length: fc.oneof(fc.nat(100), fc.nat(3 * BLOCK), fc.nat(LONG + 10)),
      }),
      { minLength: 1, maxLength: 20 },
    );
    await assertProperty(
      fc.property(reads, fc.nat(), fc.nat(3 * BLOCK), fc.boolean(), async (asked, seed, headLength, atOnce) => {
        const file = delayedAccess(BYTES, seed);
        const cached = new CachedAccess(file, BYTES.slice(0, headLength));
        if (atOnce) await Promise.all(asked.map(({ offset, length }) => read(cached, offset, length)));
        else for (const { offset, length } of asked) await read(cached, offset, length);
        assertNoByteTwice(file);
      }),
      { numRuns: 100, seed: 7 },
    );
  });

  it("serves the cached head synchronously", async () => {
    const { file, cached } = open(70_000);
    const into = new Uint8Array(70_000);
    assert.equal(cached.readAt(into, 0), 70_000);
    assert.equal(cached.readAt(into.subarray(0, 10), 69_990), 10);
    assert.equal(cached.readAt(into, BYTES.length), 0);
    assert.equal(cached.readAt(new Uint8Array(0), 5), 0);
    assert.equal(file.asked.length, 0);
    await read(cached, 69_990, 11);
    assert.equal(file.asked.length, 1);
  });

  it("fetches whole blocks, adjacent missing ones in one request", async () => {
    const { file, cached } = open();
    await read(cached, 5 * BLOCK + 7, 10);
    await read(cached, 4 * BLOCK - 1, 3 * BLOCK + 2);
    assert.deepEqual(file.asked, [
      { offset: 5 * BLOCK, length: BLOCK },
      { offset: 3 * BLOCK, length: 2 * BLOCK },
      { offset: 6 * BLOCK, length: 2 * BLOCK },
    ]);
    await read(cached, 3 * BLOCK, 5 * BLOCK);
    assert.equal(file.asked.length, 3);
    const last = Math.floor(BYTES.length / BLOCK);
    await read(cached, BYTES.length - 1, 100);
    assert.deepEqual(file.asked[3], { offset: last * BLOCK, length: BYTES.length - last * BLOCK }, "up to the end");
  });

  it("shares one fetch among concurrent reads of a block", async () => {
    const { file, cached } = open();
    await Promise.all(Array.from({ length: 50 }, (_, i) => read(cached, 10 * BLOCK + i * 100, 100)));
    assert.equal(file.asked.length, 1);
    await Promise.all([read(cached, 0, 3 * BLOCK), read(cached, BLOCK, 4 * BLOCK)]);
    assert.deepEqual(file.asked.slice(1), [
      { offset: 0, length: 3 * BLOCK },
      { offset: 3 * BLOCK, length: 2 * BLOCK },
    ]);
  });

  it("bypasses the cache for reads above 256 KiB", async () => {
    const { file, cached } = open();
    await read(cached, 5, LONG + 1);
    await read(cached, 5, LONG + 1);
    await read(cached, 100_000, 10);
    assert.deepEqual(file.asked, [
      { offset: 5, length: LONG + 1 },
      { offset: 5, length: LONG + 1 },
      { offset: 6 * BLOCK, length: BLOCK },
    ]);
    await read(cached, 5, LONG);
    assert.equal(file.asked[3]?.offset, 0, "one of just the length is put together from blocks");
  });

  it("fetches a long table only once if it was read in advance, and reads none that would not fit", async () => {
    const { file, cached } = open(0, Buffer.alloc(MAX_BLOCKS * BLOCK, 3));
    const table = new Uint8Array(2048 * KIB);
    assert.equal(await cached.readInAdvance(table, BLOCK), table.length);
    assert.equal(await cached.readInAdvance(table, table.length), 0);
    assert.equal(await cached.readAt(table.fill(0), BLOCK), table.length);
    assert.ok(isFilled(table, 3));
    assert.deepEqual(file.asked, [{ offset: BLOCK, length: table.length }]);
  });

  it("evicts the least recently used block at its limit", async () => {
    const bytes = Buffer.alloc((MAX_BLOCKS + 10) * BLOCK, 3);
    const { file, cached } = open(0, bytes);
    const touch = async (block: number): Promise<void> => await read(cached, block * BLOCK, 1, bytes);
    for (let block = 0; block < MAX_BLOCKS; block++) await touch(block);
    await touch(0);
    assert.equal(file.asked.length, MAX_BLOCKS, "all of them are there");
    await touch(MAX_BLOCKS);
    await touch(0);
    assert.equal(file.asked.length, MAX_BLOCKS + 1, "the one used last stayed");
    await touch(1);
    assert.equal(file.asked.length, MAX_BLOCKS + 2, "the one used first had to go");
    await touch(3);
    assert.equal(file.asked.length, MAX_BLOCKS + 2, "but no other");
  });

  it("returns the right bytes when more blocks are in flight than it caches", async () => {
    const bytes = Buffer.concat(Array.from({ length: 40 }, (_, i) => Buffer.alloc(10 * BLOCK, i + 1)));
    const { cached } = open(0, bytes);
    await Promise.all(Array.from({ length: 40 }, (_, i) => read(cached, i * 10 * BLOCK + 5, 10 * BLOCK - 9, bytes)));
  });

  it("fails only the reads of a failed fetch, and fetches those blocks again later", async () => {
    const file = delayedAccess(BYTES, 1, ({ number }) => number === 0);
    const cached = new CachedAccess(file, new Uint8Array(0));
    const outcomes = await Promise.allSettled([
      read(cached, 5, 2 * BLOCK),
      read(cached, BLOCK, 10),
      read(cached, 9 * BLOCK, 10),
    ]);
    assert.deepEqual(
      outcomes.map((outcome) => outcome.status),
      ["rejected", "rejected", "fulfilled"],
    );
    const [first] = outcomes;
    assert.ok(first?.status === "rejected" && first.reason instanceof SourceError);
    await read(cached, 5, 2 * BLOCK);
    await read(cached, BLOCK, 10);
    assert.equal(file.asked.length, 3);
  });

  it("forwards size, spec and close to the file", () => {
    let closed = 0;
    const file = { ...delayedAccess(BYTES, 1), close: () => void (closed += 1) };
    const cached = new CachedAccess(file, new Uint8Array(0));
    assert.equal(cached.size, BYTES.length);
    assert.equal(cached.spec, file.spec);
    cached.close();
    assert.equal(closed, 1);
  });
});

/** Long reads bypass the cache. The others all fit in it, so no block may be fetched twice. */
function assertNoByteTwice(file: DelayedAccess): void {
  const seen = new Set<number>();
  for (const { offset, length } of file.asked) {
    const isBlocks = offset % BLOCK === 0 && (length % BLOCK === 0 || offset + length === BYTES.length);
    if (!isBlocks || length > LONG + BLOCK) continue;
    for (let block = offset / BLOCK; block * BLOCK < offset + length; block++) {
      assert.ok(!seen.has(block), `block ${block} was fetched twice`);
      seen.add(block);
    }
  }
}
