/**
 * A device has no old version to go back to. So what a local file can show of its faults is learnt before the first write,
 * although the copy checks it again.
 */
import { SourceChecksum } from "../io/checksum.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import { unwrapStream } from "../unwrap/unwrap.ts";
import { unwrapOptions } from "./steps/info.ts";
import type { Context, StateOf } from "./state.ts";

/** @throws FormatError, SourceError, Interrupted */
export async function checkFirst(
  context: Context,
  state: StateOf<"stream" | "random-access">,
  size = 0,
): Promise<void> {
  const { source, target, options, meter, activities, signal } = context;
  const isLocal = source.file !== undefined && source.file.spec.remote === undefined;
  const willOverwrite = target.hasOverwritten === false && size <= (target.capacity ?? Infinity);
  if (!isLocal || !willOverwrite) return;
  const { image, unwrapped } = state.input;
  // The tables of a truncated image point beyond its file.
  if (state.outcome === "random-access")
    for await (const _ of extentsAhead(image, state.file)) throwIfInterrupted(signal);
  if (options.checksum === undefined) return;
  meter.waitingFor = "the checksum of the source";
  const checksum = new SourceChecksum(options.checksum);
  const stored = checksum.wrapStored(activities.use(source.stream()));
  if (options.checksum.isUnpacked === true) {
    const unwrapping = { ...unwrapOptions(context), wrapContent: checksum.wrapContent };
    activities.use((await unwrapStream(stored, unwrapping, () => Promise.resolve(source.file))).stream);
  }
  await checksum.stream.verify(unwrapped.wrappers);
  await checksum.stream.close();
  meter.waitingFor = undefined;
}
