/**
 * Convert: copies a random-access image, or the content of a stream's spill file, to the target.
 */
import { copyDisk } from "../../engine/copy-disk.ts";
import { explainSpill } from "../../engine/stream/spill-file.ts";
import { startWriting } from "../start-writing.ts";
import type { After, Before, Context } from "../state.ts";

export async function convert(context: Context, state: Before<"Convert">): Promise<After<"Convert">> {
  const { input } = state;
  if (state.outcome === "spilled") {
    const { writing, copier } = state;
    const virtualSize = await copier.finish().catch((error: unknown) => explainSpill(error, copier.spilledBytes));
    return { outcome: "converted", input, writing, virtualSize, spilledBytes: copier.spilledBytes };
  }
  const { virtualSize = state.file.size } = input.image;
  const writing = await startWriting(context, state);
  const { fileOrder, warnings } = context.options;
  await copyDisk(input.image, state.file, context.meter.countDisk(writing.outlet, virtualSize), {
    signal: writing.signal,
    fileOrder,
    onNote: warnings.announce,
  });
  return { outcome: "converted", input, writing, virtualSize, spilledBytes: 0 };
}
