import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Interrupted } from "../../../importer/errors.ts";
import { blankInto } from "../../../importer/worker/import-image.ts";
import { recordingTarget } from "../../support/fakes/recording-target.ts";

const MIB = 1024 * 1024;

function makeBlankDisk(target, size, signal) {
  const settings = {
    config: {},
    mode: {},
    engine: { decoders: "auto", memoryLimit: MIB },
    log: { info: () => undefined },
  };
  return blankInto(() => target, size, { ...settings, signal }).run();
}

describe("a worker's blank disk", () => {
  it("goes from Info to Resize, also if it is empty", async () => {
    for (const size of [0, MIB]) {
      const target = recordingTarget({ size });
      const { phases } = await makeBlankDisk(target, size, new AbortController().signal);
      assert.deepEqual(
        [phases.map(({ outcome }) => outcome), target.calls.at(-1)],
        [
          ["blank", "resized", undefined],
          ["resize", size, 0],
        ],
      );
    }
  });

  it("writes nothing to a target that starts zeroed", async () => {
    const target = recordingTarget({ size: 4 * MIB, startsZeroed: true });
    await makeBlankDisk(target, 4 * MIB, new AbortController().signal);
    assert.deepEqual(
      target.calls.filter(([name]) => name === "write" || name === "zero"),
      [],
    );
  });

  it("zeroes exactly the disk's size on a target that does not start zeroed", async () => {
    const target = recordingTarget({ size: 200 * MIB });
    await makeBlankDisk(target, 130 * MIB, new AbortController().signal);
    const zeroed = target.calls.filter(([name]) => name === "zero").map(([, offset, length]) => [offset, length]);
    assert.deepEqual(zeroed, [[0, 130 * MIB]]);
  });

  it("aborts the target if the signal is aborted", async () => {
    const target = recordingTarget({ size: 4 * MIB });
    const calls: string[] = [];
    const watched = { ...target, abort: () => void calls.push("abort"), commit: () => void calls.push("commit") };
    await assert.rejects(makeBlankDisk(watched, 4 * MIB, AbortSignal.abort()), (error) => error instanceof Interrupted);
    assert.deepEqual(calls, ["abort"]);
  });
});
