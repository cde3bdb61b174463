import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { tuneConnections } from "../../../importer/download/connection-tuner.ts";

/** Tunes a modelled download for a minute. @returns the successive connection counts, and when they and the probes began */
async function tune(rateOf, { starved = 1, limit = 16, size = Infinity } = {}) {
  const [counts, times, probes] = [[], [], []];
  let [now, done] = [0, 0];
  const pass = (ms, connections) => {
    now += ms;
    done += ms * rateOf(download.connections, now);
    return rateOf(connections, now);
  };
  const download = {
    connections: 1,
    limit,
    async probe(minLeft, use) {
      if (size - done < minLeft) return;
      probes.push(now);
      await use((ms) => Promise.resolve(pass(ms, 2)));
    },
    sample(ms) {
      if (now > 60_000 || done >= size) return Promise.reject(new Error("closed"));
      if (counts.at(-1) !== download.connections) times[counts.push(download.connections) - 1] = now;
      return Promise.resolve({ bytesPerMs: pass(ms, download.connections), starved });
    },
  };
  await assert.rejects(tuneConnections(download), /closed/);
  return { counts, times, probes };
}

const countsOf = async (...args) => (await tune(...args)).counts;

describe("tuneConnections", () => {
  it("keeps one connection if the link is saturated or the network is not the bottleneck", async () => {
    assert.deepEqual(await countsOf(() => 100), [1]);
    assert.deepEqual(await countsOf((connections) => connections, { starved: 0.1 }), [1]);
  });

  it("goes to the limit in one step if a second connection adds its full rate", async () => {
    const { counts, times } = await tune((connections) => connections);
    assert.deepEqual(counts, [1, 16]);
    assert.equal(times[1], 600);
  });

  it("never exceeds the limit", async () => {
    for (const limit of [2, 4, 6]) assert.deepEqual(await countsOf((count) => count, { limit }), [1, limit]);
    assert.deepEqual(await countsOf(Math.sqrt, { limit: 7 }), [1, 4, 7]);
  });

  it("leaves the limit if four connections would do, and returns to one if they do not help either", async () => {
    assert.deepEqual((await countsOf((count) => Math.min(count, 3))).slice(0, 5), [1, 16, 4, 8, 4]);
    assert.deepEqual((await countsOf((count) => (count === 2 ? 2 : 1))).slice(0, 4), [1, 16, 4, 1]);
  });

  it("adds connections step by step if a second one adds less", async () => {
    assert.deepEqual(await countsOf(Math.sqrt), [1, 4, 8, 16]);
  });

  it("is not misled by an initial burst, or by a first sample that is a little low", async () => {
    assert.deepEqual(await countsOf((connections, ms) => (ms <= 200 ? 100 : connections)), [1, 16]);
    assert.deepEqual(await countsOf((_, ms) => (ms <= 400 ? 70 : 100)), [1]);
  });

  it("waits 2, 8 and 32 seconds after probes that bring no gain", async () => {
    assert.deepEqual((await tune(() => 1)).probes, [400, 3400, 12_400, 45_400]);
  });

  it("does not probe a download that is about to end", async () => {
    assert.deepEqual((await tune(() => 1, { size: 800 })).probes, []);
  });

  it("probes again after a misleading probe", async () => {
    assert.deepEqual(await countsOf((connections, ms) => (ms < 1000 ? 1 : connections)), [1, 16]);
  });
});
