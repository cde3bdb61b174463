import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { tuneConnections } from "../../../importer/download/connection-tuner.ts";

/** The successive connection counts over the first 20 samples. */
async function tuned(rateOf: (connections: number, ms: number) => number, starved = 1): Promise<number[]> {
  const seen: number[] = [];
  let now = 0;
  const download = {
    connections: 1,
    probe: () => Promise.resolve(rateOf(2, now)),
    sample(ms: number) {
      now += ms;
      if (seen.push(download.connections) > 20) return Promise.reject(new Error("closed"));
      return Promise.resolve({ bytesPerMs: rateOf(download.connections, now), starved });
    },
  };
  await assert.rejects(tuneConnections(download), /closed/);
  return seen.filter((count, index) => count !== seen[index - 1]);
}

describe("tuneConnections", () => {
  it("keeps one connection if the link is saturated or the network is not the bottleneck", async () => {
    assert.deepEqual(await tuned(() => 100), [1]);
    assert.deepEqual(await tuned((connections) => connections, 0.1), [1]);
  });

  it("adds connections while the rate rises, and reverts a step that does not help", async () => {
    assert.deepEqual(await tuned((connections) => connections), [1, 4, 8, 16]);
    assert.deepEqual((await tuned((connections) => Math.min(connections, 4))).slice(0, 4), [1, 4, 8, 4]);
  });

  it("is not misled by an initial burst", async () => {
    const seen = await tuned((connections, ms) => (ms > 5000 ? 1 : ms <= 250 ? 100 : connections));
    assert.deepEqual(seen.slice(0, 3), [1, 4, 8]);
  });

  it("waits 2, 8 and at most 32 seconds after probes that bring no gain", async () => {
    const waits: number[] = [];
    const sample = (ms: number) =>
      ms > 1000 && waits.push(ms) === 4
        ? Promise.reject(new Error("closed"))
        : Promise.resolve({ bytesPerMs: 1, starved: 1 });
    await assert.rejects(tuneConnections({ connections: 1, probe: () => Promise.resolve(1), sample }), /closed/);
    assert.deepEqual(waits, [2000, 8000, 32_000, 32_000]);
  });

  it("probes again later if more connections did not help at first", async () => {
    assert.deepEqual(await tuned((connections, ms) => (ms < 10_000 ? 1 : connections)), [1, 4, 8, 16]);
  });
});
