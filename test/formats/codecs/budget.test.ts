import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { decodeInParallel } from "../../../formats/archives/7z/parallel-lzma2.ts";
import { GIB, MIB } from "../../../formats/helpers/bytes.ts";
import { reserveMemory, unreservedMemory } from "../../../formats/codecs/budget.ts";
import { bzip2 } from "../../../formats/codecs/bzip2/bzip2.ts";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { xz } from "../../../formats/codecs/xz/xz.ts";
import { CountedInput, readAll, samplePlain } from "../../support/drivers/decode.ts";
import { compressWith } from "../../support/builders/compress.ts";
import { requireTools } from "../../support/tools.ts";

const budgetOf = (parallelMemory, threads = 4) => ({ ...DEFAULT_DECODING, threads, parallelMemory });
const reserved = () => 8 * GIB - unreservedMemory(budgetOf(8 * GIB));
const threadIds = () => new Set(fs.readdirSync("/proc/self/task"));

/** Decodes all of `stream`. Returns the threads that it had started, and the bytes it had reserved, at its first byte. */
async function observe(stream, plain) {
  const before = threadIds();
  await stream.read(new Uint8Array(1));
  const used = { threads: threadIds().difference(before).size, bytes: reserved() };
  assert.ok((await readAll(stream)).equals(plain.subarray(1)));
  assert.equal(reserved(), 0);
  return used;
}

it("decoders share one budget, and get it back when another ends", () => {
  const budget = budgetOf(100);
  const first = reserveMemory(budget, 20, 70);
  assert.equal(reserveMemory(budget, 31, 70), undefined);
  const second = reserveMemory(budget, 20, 70);
  assert.deepEqual([first.bytes, second.bytes], [70, 30]);
  for (const reservation of [first, first, second]) reservation.release();
  assert.equal(unreservedMemory(budget), 100);
});

describe("the budget", { skip: requireTools("xz", "bzip2") }, () => {
  const plain = samplePlain(600_000);
  const inBlocks = (dictionary) =>
    compressWith("xz", "-T2", "--block-size=100KiB", `--lzma2=preset=0,dict=${dictionary}`)(plain);

  it("gives xz threads only if two blocks fit", async () => {
    const file = inBlocks("96MiB");
    const decode = (budget) => observe(xz.decode(new CountedInput(file, 1000), budget), plain);
    const { threads, bytes } = await decode(budgetOf(200 * MIB));
    assert.ok(threads > 0);
    assert.equal(bytes, 200 * MIB);
    assert.deepEqual(await decode(budgetOf(190 * MIB)), { threads: 0, bytes: 0 });
    assert.deepEqual(await decode(budgetOf(GIB, 1)), { threads: 0, bytes: 0 });
  });

  it("leaves what xz's threads cannot use to other decoders", async () => {
    const { bytes } = await observe(xz.decode(new CountedInput(inBlocks("32MiB")), budgetOf(GIB)), plain);
    assert.equal(Math.floor(bytes / (32 * MIB)), 4);
  });

  it("does not raise the limit on a dictionary, and is released on failure", async () => {
    const stream = xz.decode(new CountedInput(inBlocks("8MiB")), { ...budgetOf(GIB), memoryLimit: 8 * MIB });
    await assert.rejects(readAll(stream), { code: "FORMAT_OUT_OF_BOUNDS" });
    assert.equal(reserved(), 0);
  });

  it("gives 7z threads only if two parts fit, and there are two", async () => {
    const packed = compressWith("xz", "--format=raw", "--lzma2=preset=0")(plain);
    // A dictionary of 64 MiB, whose parts have 256 MiB.
    const filters = [{ name: "lzma2", properties: Uint8Array.of(28) }];
    const open = (budget, size = GIB) => decodeInParallel(filters, size, new CountedInput(packed), budget);
    assert.ok((await observe(open(budgetOf(GIB)), plain)).threads > 0);
    assert.equal(open(budgetOf(640 * MIB)), undefined);
    assert.equal(open(budgetOf(GIB, 1)), undefined);
    assert.equal(open(budgetOf(GIB), 256 * MIB), undefined);
  });

  it("gives bzip2 a block for each thread and one more, as far as they fit", async () => {
    const file = compressWith("bzip2", "-1")(plain);
    for (const [budget, expected] of [
      [budgetOf(GIB, 8), 90],
      [budgetOf(30 * MIB, 8), 30],
      [budgetOf(19 * MIB), 0],
    ]) {
      assert.equal((await observe(bzip2.decode(new CountedInput(file), budget), plain)).bytes, expected * MIB);
    }
  });
});
