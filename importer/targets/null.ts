/**
 * `null:`, a target that discards its data. It is for checking an image and for benchmarks.
 */
import { UsageError } from "../errors.ts";
import { Thread } from "../system/threads/thread.ts";
import { Warnings } from "../warnings.ts";
import type { BareTarget, Owned } from "./target.ts";
import type { DiskWriter } from "./writer/disk-writer.ts";
import { WriterHandle } from "./writer/writer-handle.ts";
import { ZeroRanges } from "./zero-ranges.ts";

export const NULL_TARGET = "null:";

const DISCARD: DiskWriter = { write: nothing, drain: nothing, resize: nothing, flush: nothing };

/** @param sink gets the data, which cannot be read back */
export function openNullTarget(sink = DISCARD): Owned<BareTarget> {
  const thread = new Thread();
  const writer = new WriterHandle(thread, { kind: "main-thread", writer: sink });
  return {
    kind: "null",
    name: NULL_TARGET,
    sectorSize: 1,
    capacity: undefined,
    keepsData: false,
    warnings: new Warnings(),
    thread,
    writer,
    zeros: new ZeroRanges({ startsZeroed: () => true, clear: () => [], drain: () => writer.call("drain") }),
    begin: () => Promise.resolve(),
    readAt() {
      throw new UsageError(`${NULL_TARGET} discards its data and cannot be read back`);
    },
    resize: async (size) => void (await writer.call("resize", size)),
    flush: async () => void (await writer.call("flush")),
    commit: nothing,
    abort: nothing,
  };
}

function nothing(): void {
  // This target stores nothing, so there is nothing to do.
}
