/**
 * Resize: gives the target its final size and makes zeros of all that the image did not mention.
 */
import { alignUp } from "../../../formats/bytes.ts";
import type { After, Before, Context } from "../state.ts";

export async function resize({ options, target }: Context, state: Before<"Resize">): Promise<After<"Resize">> {
  const { virtualSize } = state;
  const { zeros } = state.output;
  const finalSize = options.finalSize(virtualSize);
  // A device's last sector may be longer than the disk's: what is past the disk in it is padding.
  const end = alignUp(finalSize, target.sectorSize);
  if (end > virtualSize) zeros.add(virtualSize, end - virtualSize);
  await zeros.apply();
  target.resize(finalSize);
  return { ...state, outcome: "resized", finalSize };
}
