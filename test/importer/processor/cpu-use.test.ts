import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { bottleneckText } from "../../../importer/contract/throughput.ts";
import { cpuUseOf } from "../../../importer/processor/cpu-use.ts";

const STAGES = { readMs: 50, unwrapMs: 0, decodeMs: 0, zeroSearchMs: 50, compressMs: 0, writeMs: 100 };
const ONE_CORE = { wallMs: 1000, flushMs: 0, cpuMs: 1050, ranMs: 1050, queuedMs: 0, idleCoresMs: 900, throttledMs: 0 };
const BOTH_CORES = { ...ONE_CORE, cpuMs: 1900, ranMs: 1900, idleCoresMs: 50 };
const STARVED = { ...ONE_CORE, cpuMs: 400, ranMs: 400, queuedMs: 1500, idleCoresMs: 0 };

function useOf(stage, wrappers, times, { cores = 2, bottleneck = "cpu" } = {}) {
  return cpuUseOf({ stages: { ...STAGES, [`${stage}Ms`]: 900 }, wrappers, times }, { cores }, bottleneck);
}

describe("the verdict on the CPU", () => {
  for (const [name, use, expected] of [
    [
      "a compressed qcow2",
      useOf("decode", [], BOTH_CORES),
      /, mostly decompressing clusters: use more or faster cores$/,
    ],
    ["a qcow2 on one thread", useOf("decode", [], ONE_CORE), /cores were idle, so raise --threads$/],
    ["compressed output from xz", useOf("compress", ["xz"], BOTH_CORES), /the output: use more or faster cores$/],
    ["gzip beside a busy writer", useOf("unwrap", ["gzip", "tar"], BOTH_CORES), /gzip: .* only one core.* zstd$/],
    ["zstd", useOf("unwrap", ["zstd"], ONE_CORE), /zstd: .* a faster core$/],
    ["one xz block", useOf("unwrap", ["xz"], ONE_CORE), /xz: cores were idle, so use faster cores instead of more/],
    ["several xz blocks", useOf("unwrap", ["xz"], BOTH_CORES), /xz: use more or faster cores/],
    ["xz on the only core", useOf("unwrap", ["xz"], ONE_CORE, { cores: 1 }), /xz: use an image compressed with zstd$/],
    ["nested codecs", useOf("unwrap", ["gzip", "xz"], BOTH_CORES), /unpacking or hashing the stream$/],
    ["time that no stage explains", useOf("none", ["xz"], ONE_CORE), /CPU: cores were idle.* more$/],
    ["a busy machine", useOf("decode", [], STARVED), /: other programs kept the cores busy$/],
    ["no evidence", undefined, /^limited by the CPU$/],
  ] as const) {
    it(`fits ${name}`, () => assert.match(bottleneckText("cpu", "command", use), expected));
  }

  it("names no flag to a pod", () => {
    assert.doesNotMatch(bottleneckText("cpu", "cluster", useOf("decode", [], ONE_CORE)), /threads/);
  });

  it("says how far a higher CPU limit helps gzip", () => {
    const use = useOf("unwrap", ["gzip"], ONE_CORE, { bottleneck: "cpu-limit" });
    assert.match(bottleneckText("cpu-limit", "command", use), /gzip: raise the limit .*only one core$/);
  });

  it("blames other programs only if they made the import wait", () => {
    const of = (times) => useOf("decode", [], times, { bottleneck: "target" });
    assert.deepEqual(of(STARVED), { cores: "contended" });
    for (const change of [{ queuedMs: 0 }, { throttledMs: 900 }, { cpuMs: 1400 }, { idleCoresMs: 700 }])
      assert.equal(of({ ...STARVED, ...change }), undefined);
  });
});
