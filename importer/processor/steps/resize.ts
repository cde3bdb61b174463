/**
 * Resize: sets the target's final size, and zeroes everything that the image did not write.
 */
import { alignUp } from "../../../formats/helpers/bytes.ts";
import { diskSummary } from "../disk-summary.ts";
import { startWriting } from "../start-writing.ts";
import type { After, Before, Context, StateOf, Written } from "../state.ts";
import { trace } from "../../system/trace.ts";

export async function resize(context: Context, before: Before<"Resize">): Promise<After<"Resize">> {
  const { options, target, role, meter } = context;
  const state = before.outcome === "blank" ? await startBlank(context, before) : before;
  const { virtualSize } = state;
  const { signal } = state.writing;
  const { zeros } = target;
  await state.writing.outlet.pool.finish();
  const finalSize = options.finalSize(virtualSize);
  // Pads the disk to the device's sector size.
  const end = alignUp(finalSize, target.sectorSize);
  if (end > virtualSize && role.overlay === undefined) zeros.add(virtualSize, end - virtualSize);
  await options.saved?.beforeGrowing(target, finalSize);
  await meter.timeTarget("zero", async () => {
    await (role.followedBy === "overlay" ? zeros.sync(signal) : zeros.finish(signal));
    if (zeros.startsZeroed) trace("zeros: skipped, since the target is new or is known to read as zeros");
    await target.resize(finalSize);
  });
  if (role.followedBy !== "overlay") await target.finish?.(await diskSummary(context, state, finalSize));
  return { ...state, outcome: "resized", finalSize };
}

async function startBlank(context: Context, { input, file }: StateOf<"blank">): Promise<Written> {
  const writing = await startWriting(context, { outcome: "random-access", input, file });
  const { virtualSize = file.size } = input.image;
  context.meter.countDisk(writing.outlet, virtualSize).hole(0, virtualSize);
  return { input, writing, virtualSize, spilledBytes: 0 };
}
