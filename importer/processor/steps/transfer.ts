/**
 * Transfer: copies a stream to the target.
 */
import { explainSpill } from "../../engine/stream/spill-file.ts";
import { startWriting } from "../start-writing.ts";
import type { After, Before, Context } from "../state.ts";

export async function transfer(context: Context, state: Before<"Transfer">): Promise<After<"Transfer">> {
  const { input, copier } = state;
  const writing = await startWriting(context, state);
  const checkFits = (end: number): void => {
    writing.outlet.checkFits(end);
    context.meter.reach(end);
    if (input.image.virtualSize !== undefined) return;
    context.options.checkRoom?.(end, "so far");
    context.target.reach?.(end);
  };
  const raw = input.image.virtualSize === undefined ? { zeros: context.target.zeros } : {};
  const result = await copier
    .copy(input.image, { ...writing.outlet, ...raw, checkFits })
    .catch((error: unknown) => explainSpill(error, copier.spilledBytes));
  context.meter.reach(input.image.virtualSize ?? 0);
  if (result === "spilled") return { outcome: "spilled", input, writing, copier };
  const virtualSize = await copier.finish();
  await input.frozenCopy?.finish();
  await input.layout.run();
  return { outcome: "on-target", input, writing, virtualSize, spilledBytes: copier.spilledBytes };
}
