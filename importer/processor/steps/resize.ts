/**
 * Resize: sets the target's final size, and zeroes everything that the image did not write.
 */
import { alignUp } from "../../../formats/bytes.ts";
import type { After, Before, Context } from "../state.ts";
import { trace } from "../../system/trace.ts";
import type { Target } from "../../targets/target.ts";

export async function resize({ options, target }: Context, state: Before<"Resize">): Promise<After<"Resize">> {
  const { virtualSize } = state;
  const { zeros } = state.output;
  const finalSize = options.finalSize(virtualSize);
  // Pads the disk to the device's sector size.
  const end = alignUp(finalSize, target.sectorSize);
  if (end > virtualSize && options.overlay === undefined) zeros.add(virtualSize, end - virtualSize);
  const wroteAll = target.oldContent?.writesAll === true;
  await zeros.apply();
  if (target.expectsOverlay !== true)
    trace(`zeros: ${zeroingOf(target, wroteAll)}; ${zeros.writtenZeros} bytes written`);
  target.resize(finalSize);
  return { ...state, outcome: "resized", finalSize };
}

function zeroingOf({ startsZeroed, oldContent }: Target, wroteAll: boolean): string {
  if (startsZeroed) return "skipped, since the target is new or is known to read as zeros";
  if (oldContent === undefined || wroteAll)
    return "all holes were cleared, since the target is preallocated or had data";
  if (oldContent.writesAll) return "all holes were overwritten, since the device did not unmap them and had old data";
  return oldContent.seemedEmpty
    ? "not needed, since the holes of the device read as zeros"
    : "the device unmapped the holes, or they read as zeros";
}
