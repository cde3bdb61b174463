import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runMeasured } from "../../../importer/worker/throughput-log.ts";

describe("runMeasured", () => {
  it("logs every ten seconds, and last at the end", async (t) => {
    t.mock.timers.enable({ apis: ["setInterval"] });
    const times = { wallMs: 9e6, cpuMs: 0, busiestThreadMs: 0, unwrapMs: 0, sourceMs: 0, targetMs: 9e6, flushMs: 0 };
    const usage = { bytesRead: 1, bytesWritten: 2, stages: { writeMs: 9e6, compressMs: 0 }, times };
    const end = Promise.withResolvers();
    const lines = [];
    const log = { info: (message, { bottleneck, stages }) => lines.push([message, bottleneck, stages]) };
    const running = runMeasured({ usage: () => usage, run: () => end.promise }, { mode: { audience: "cluster" }, log });
    t.mock.timers.tick(10_000);
    end.resolve({ usage });
    await running;
    t.mock.timers.tick(10_000);
    assert.deepEqual(lines, [
      ["throughput so far", "target", { writeMs: 9e6 }],
      ["throughput", "target", { writeMs: 9e6 }],
    ]);
  });
});
