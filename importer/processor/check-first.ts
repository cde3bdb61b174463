/**
 * A device has no old version to go back to. So what a local file can show of its faults is learnt before the first write,
 * although the copy checks it again.
 */
import { ChecksummedStream } from "../io/checksum.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import type { Context, StateOf } from "./state.ts";

/** @throws FormatError, SourceError, Interrupted */
export async function checkFirst(
  { source, target, options, meter, activities, signal }: Context,
  state: StateOf<"stream" | "random-access">,
  size = 0,
): Promise<void> {
  const isLocal = source.file !== undefined && source.file.spec.remote === undefined;
  const willOverwrite = target.hasOverwritten === false && size <= (target.capacity ?? Infinity);
  if (!isLocal || !willOverwrite) return;
  const { image, unwrapped } = state.input;
  // The tables of a truncated image point beyond its file.
  if (state.outcome === "random-access")
    for await (const _ of extentsAhead(image, state.file)) throwIfInterrupted(signal);
  if (options.checksum === undefined) return;
  meter.waitingFor = "the checksum of the source";
  await new ChecksummedStream(activities.use(source.stream()), options.checksum).verify(unwrapped.wrappers);
  meter.waitingFor = undefined;
}
