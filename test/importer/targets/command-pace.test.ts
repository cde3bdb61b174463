import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { describe, it } from "node:test";
import { GIB, MIB } from "../../../formats/helpers/bytes.ts";
import { CommandPace } from "../../../importer/targets/command-pace.ts";

/** The commands' lengths in MiB. Checks that they cover the ranges exactly. */
async function lengthsOf(t, ranges, msOf: (mebibytes: number, start: number) => number) {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const pace = new CommandPace();
  const lengths = [];
  for (const range of ranges) {
    const pieces = await Array.fromAsync(
      pace.run(range, ([start, end]) => (now += msOf((end - start) / MIB, start)) > 0),
    );
    assert.deepEqual([...pieces.map(([start]) => start), range[1]], [range[0], ...pieces.map(([, end]) => end)]);
    lengths.push(...pieces.map(([start, end]) => (end - start) / MIB));
  }
  return lengths;
}

describe("CommandPace", () => {
  it("grows to 1 GiB on fast storage", async (t) => {
    assert.deepEqual(await lengthsOf(t, [[0, 3 * GIB]], () => 5), [4, 16, 64, 256, 1024, 1024, 684]);
  });

  it("stays at half a second on slow storage", async (t) => {
    assert.deepEqual(await lengthsOf(t, [[0, 100 * MIB]], (length) => 12.5 * length), [4, 16, 40, 40]);
  });

  it("shrinks at once when the storage turns slow", async (t) => {
    assert.deepEqual(
      await lengthsOf(t, [[0, 92 * MIB]], (length, start) => (start < 20 * MIB ? 1 : 200 * length)),
      [4, 16, 64, 4, 4],
    );
  });

  it("keeps its length across short ranges", async (t) => {
    const ranges = [
      [0, 20 * MIB],
      [30 * MIB, 31 * MIB],
      [40 * MIB, 108 * MIB],
    ];
    assert.deepEqual(await lengthsOf(t, ranges, () => 5), [4, 16, 1, 64, 4]);
  });
});
