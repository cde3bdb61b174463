/**
 * Convert: copies a random-access image, or the content of a stream's spill file, to the target.
 */
import { copyDisk } from "../../engine/copy-disk.ts";
import { explainSpill } from "../../engine/stream/spill-file.ts";
import { startOutput } from "../start-output.ts";
import type { After, Before, Context } from "../state.ts";

export async function convert(context: Context, state: Before<"Convert">): Promise<After<"Convert">> {
  const { input } = state;
  if (state.outcome === "spilled") {
    const { output, copier } = state;
    const virtualSize = await copier.finish().catch((error: unknown) => explainSpill(error, copier.spilledBytes));
    return { outcome: "converted", input, output, virtualSize, spilledBytes: copier.spilledBytes };
  }
  const { virtualSize = state.file.size } = input.image;
  const output = await startOutput(context, state);
  const { fileOrder, warnings } = context.options;
  await copyDisk(input.image, state.file, context.meter.countDisk(output.outlet, virtualSize), {
    signal: output.signal,
    fileOrder,
    onNote: warnings.announce,
  });
  return { outcome: "converted", input, output, virtualSize, spilledBytes: 0 };
}
