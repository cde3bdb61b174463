import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { newCounters } from "../../../importer/engine/jobs/counters.ts";
import { Meter } from "../../../importer/processor/meter.ts";
import { addUsage, stagesOf } from "../../../importer/processor/usage.ts";
import { STDIN_PATH } from "../../../importer/sources/standard-input.ts";
import { openNullTarget } from "../../../importer/targets/null.ts";

/** Of a run whose event loop was never idle. */
function usageOf(path, pauses = {}) {
  const pending = { pauseMs: 0, allPausesMs: 0 };
  const meter = new Meter({ path, transferred: () => ({ bytes: 9, waitedMs: 50 }) }, openNullTarget().zeros, pending);
  Object.assign(pending, pauses);
  const counters = { ...newCounters(), readMs: 200, writeMs: 400.06, compressMs: 600 };
  meter.countJobs({ threads: 4, counters });
  return meter.usage();
}

describe("the usage of a run", () => {
  it("counts waiting for a file as reading, but not waiting for a pipe", () => {
    assert.deepEqual([usageOf("disk").stages.readMs, usageOf(STDIN_PATH).stages.readMs], [250, 200]);
  });

  it("does not count a pending read as waiting while the thread is busy", () => {
    assert.equal(usageOf(undefined).stages.sourceWaitMs, 0);
  });

  it("does not count compressing as writing", () => {
    const { compressMs, writeMs } = stagesOf(usageOf("disk"));
    assert.deepEqual([compressMs, writeMs], [600, 400.1]);
  });

  it("averages the threads' waits for the source, and takes the one writer's time in full", () => {
    const { sourceMs, targetMs } = usageOf("disk").times;
    assert.deepEqual([sourceMs, Math.round(targetMs)], [100, 400]);
  });

  it("counts a pause that still lasts, and one that no job has timed", () => {
    const targetMs = (pauses) => Math.round(usageOf("disk", pauses).times.targetMs);
    assert.deepEqual([{ pauseMs: 5000, allPausesMs: 5000 }, { allPausesMs: 9000 }].map(targetMs), [5400, 9000]);
  });

  it("adds up over the layers of a chain", () => {
    const { bytesRead, stages, times } = addUsage(usageOf("base"), usageOf("overlay"));
    assert.deepEqual([bytesRead, stages.readMs, times.sourceMs], [18, 500, 200]);
  });
});
