import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { contendersOf } from "../../bench/conversion.ts";

const RUN = { seconds: 1, cpuSeconds: 2, peakRssBytes: 3 };
const DECANT = {
  name: "decant, 2 threads",
  peer: "decant",
  verdict: "same",
  failure: null,
  runs: [{ ...RUN, samples: [] }],
};
const PEER = { ...DECANT, name: "curl | xz", peer: "xz" };

describe("contendersOf", () => {
  it("keeps the time, CPU time and memory of each run", () => {
    assert.deepEqual(contendersOf([DECANT, PEER], [PEER.name]), {
      decant: { name: "decant", runs: [RUN] },
      peers: [{ name: PEER.name, runs: [RUN] }],
    });
  });

  it("gives no figures if a contender is missing, fails or writes a wrong disk", () => {
    assert.throws(() => contendersOf([DECANT], [PEER.name]), /xz: not installed/);
    for (const fault of [{ failure: "status 1" }, { verdict: "different" }]) {
      assert.throws(() => contendersOf([{ ...DECANT, ...fault }, PEER], [PEER.name]), /decant: /);
      assert.throws(() => contendersOf([DECANT, { ...PEER, ...fault }], [PEER.name]), /xz: /);
    }
  });
});
