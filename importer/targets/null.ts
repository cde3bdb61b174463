/**
 * `null:`, a target that discards its data. It is for checking an image and for benchmarks.
 */
import { UsageError } from "../errors.ts";
import { Thread } from "../system/threads/thread.ts";
import { Warnings } from "../warnings.ts";
import type { Owned, Target } from "./target.ts";
import { ZeroRanges } from "./zero-ranges.ts";

export const NULL_TARGET = "null:";

export function openNullTarget(): Owned<Target> {
  return {
    kind: "null",
    name: NULL_TARGET,
    sectorSize: 1,
    capacity: undefined,
    keepsData: false,
    writer: undefined,
    warnings: new Warnings(),
    thread: new Thread(),
    begin: done,
    writeAt: done,
    readAt() {
      throw new UsageError(`${NULL_TARGET} discards its data and cannot be read back`);
    },
    nextData: (offset) => offset,
    zeros: new ZeroRanges({ startsZeroed: () => true, clear: () => [], drain: done }),
    resize: done,
    flush: done,
    commit: nothing,
    abort: nothing,
  };
}

function done(): Promise<void> {
  return Promise.resolve();
}

function nothing(): void {
  // This target stores nothing, so there is nothing to do.
}
