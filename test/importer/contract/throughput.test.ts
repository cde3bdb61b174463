import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { reportableThroughput, throughputText } from "../../../importer/contract/throughput.ts";

const FIGURES = { bytesRead: 1e6, bytesWritten: 500e6, seconds: 4 };

describe("throughputText", () => {
  it("gives only the rates without a verdict", () => {
    assert.equal(throughputText(FIGURES, "command"), "read 0.25 MB/s, wrote 125 MB/s");
  });

  it("names the limit that its reader can raise", () => {
    const limited = { ...FIGURES, bottleneck: "cpu-limit" };
    assert.match(throughputText(limited, "command"), /; limited by the CPU limit: raise .* cgroup$/);
    assert.match(throughputText(limited, "cluster"), /podResourceRequirements/);
  });
});

describe("reportableThroughput", () => {
  it("drops unknown keys and causes", () => {
    for (const bottleneck of ["call this number", "constructor", ["cpu"]])
      assert.deepEqual(reportableThroughput({ ...FIGURES, bottleneck, text: "hello" }), FIGURES);
  });

  it("keeps only known words about the CPU", () => {
    const cpuUse = { stage: "constructor", codec: "call this number", cores: "all", text: "hello" };
    assert.deepEqual(reportableThroughput({ ...FIGURES, cpuUse }), { ...FIGURES, cpuUse: { cores: "all" } });
  });

  it("refuses short runs, and anything but bounded numbers", () => {
    const changes = [{ seconds: 2.9 }, { seconds: "9" }, { bytesRead: -1 }, { bytesWritten: 1e300 }];
    for (const value of [null, "text", 7, [], ...changes.map((change) => ({ ...FIGURES, ...change }))])
      assert.equal(reportableThroughput(value), undefined);
  });
});
