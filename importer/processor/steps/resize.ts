/**
 * Resize: sets the target's final size, and zeroes everything that the image did not write.
 */
import { alignUp } from "../../../formats/bytes.ts";
import type { After, Before, Context } from "../state.ts";
import { trace } from "../../system/trace.ts";

export async function resize({ options, target }: Context, state: Before<"Resize">): Promise<After<"Resize">> {
  const { virtualSize } = state;
  const { signal } = state.output;
  const { zeros } = target;
  const finalSize = options.finalSize(virtualSize);
  // Pads the disk to the device's sector size.
  const end = alignUp(finalSize, target.sectorSize);
  if (end > virtualSize && options.overlay === undefined) zeros.add(virtualSize, end - virtualSize);
  await (target.expectsOverlay === true ? zeros.sync(signal) : zeros.finish(signal));
  if (target.startsZeroed) trace("zeros: skipped, since the target is new or is known to read as zeros");
  target.resize(finalSize);
  return { ...state, outcome: "resized", finalSize };
}
