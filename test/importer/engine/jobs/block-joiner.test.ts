import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { qcow2Output } from "../../../../formats/output/qcow2.ts";
import { outputFormats } from "../../../../formats/output/registry.ts";
import { ITEM_FIELDS, setItem } from "../../../../importer/engine/jobs/job.ts";
import { Decoders } from "../../../../importer/engine/threads/decoders.ts";
import { JobPool } from "../../../../importer/engine/threads/job-pool.ts";
import { Thread } from "../../../../importer/system/threads/thread.ts";
import { dice } from "../../../support/builders/mutated-images.ts";
import { noise } from "../../../support/builders/noise.ts";

const BLOCK = 64 * KIB;
const BLOCKS = { format: outputFormats.indexOf(qcow2Output), size: BLOCK, compression: { type: "zlib", level: 1 } };

/** Noise does not shrink, so the target gets it unchanged. */
const DISK = new Uint8Array(new SharedArrayBuffer(4 * MIB));
DISK.set(noise(1, DISK.length));
DISK.fill(0, 5 * BLOCK, 7 * BLOCK).fill(0, 8.5 * BLOCK, 9 * BLOCK);

function jobOf(ranges) {
  const items = new Float64Array(ranges.length * ITEM_FIELDS);
  for (const [row, [offset, end]] of ranges.entries())
    setItem(items, row, { offset, length: end - offset, stored: { encoding: "plain", offset, length: end - offset } });
  return { bytes: DISK, items, positions: Uint32Array.from(ranges, ([offset]) => offset) };
}

/** Later jobs end first. @returns what the target gets */
async function piecesOf(context, jobs, isAscending) {
  const pieces = [];
  const put = async (more) => {
    for (const { offset, bytes, isCompressed = false } of more)
      pieces.push({ offset, bytes: Buffer.from(bytes), isBlock: isCompressed });
    return {};
  };
  const spec = { blocks: { ...BLOCKS, isAscending }, skipsZeros: true, libraries: "portable" };
  let count = 0;
  for (const name of ["decode", "compress"]) {
    const method = Reflect.get(Decoders.prototype, name);
    context.mock.method(Decoders.prototype, name, function (...args) {
      return sleep(4 - (count++ % 4), method.apply(this, args));
    });
  }
  const pool = new JobPool(spec, { threads: 1, slots: 4, partLength: MIB / 2 }, new Thread(), put);
  for (const ranges of jobs) await pool.submit(jobOf(ranges));
  await pool.finish();
  await pool.close();
  context.mock.restoreAll();
  return pieces;
}

/** The same ranges, cut at random places and dealt into jobs of random lengths. */
function recut(ranges, roll) {
  const jobs = [[]];
  for (const [start, end] of ranges) {
    for (let at = start, next; at < end; at = next) {
      next = Math.min(end, at + 512 * (1 + roll(300)));
      jobs.at(-1).push([at, next]);
      if (roll(2) === 0) jobs.push([]);
    }
  }
  return jobs;
}

const ASCENDING = [
  [512, 3 * BLOCK + KIB],
  [3 * BLOCK + 9 * KIB, 3 * BLOCK + 10 * KIB],
  [4 * BLOCK + KIB, 40 * BLOCK + KIB],
  [50 * BLOCK + KIB, 50 * BLOCK + 2 * KIB],
];

it("data in disk order reaches the target in whole blocks, without the blocks of zeros", async (t) => {
  const offsets = (await piecesOf(t, [ASCENDING], true)).map(({ offset, isBlock }) => isBlock && offset / BLOCK);
  const expected = [...Array.from({ length: 41 }, (_, block) => block), 50].filter((one) => one !== 5 && one !== 6);
  assert.deepEqual(offsets, expected);
});

for (const [isAscending, ranges] of [
  [true, ASCENDING],
  [false, ASCENDING.toReversed()],
]) {
  it(`the target gets the same pieces however data ${isAscending ? "in" : "out of"} disk order is cut into jobs`, async (t) => {
    const expected = await piecesOf(t, [ranges], isAscending);
    for (let seed = 1; seed <= 12; seed++)
      assert.deepEqual(await piecesOf(t, recut(ranges, dice(seed)), isAscending), expected, `seed ${seed}`);
  });
}

it("a block that ends in zeros is complete out of disk order too", async (t) => {
  const pieces = await piecesOf(t, [[[8 * BLOCK, 8.5 * BLOCK]], [[8.5 * BLOCK, 9 * BLOCK]]], false);
  assert.deepEqual(
    pieces.map(({ offset, isBlock }) => [offset, isBlock]),
    [[8 * BLOCK, true]],
  );
});
