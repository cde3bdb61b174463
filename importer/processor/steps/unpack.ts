/**
 * The Transfer step for archives: unpacks a tar into a directory.
 */
import type { Context, StateOf } from "../state.ts";

export async function unpack(
  { signal }: Context,
  { input, stream, directory }: StateOf<"archive">,
): Promise<StateOf<"unpacked">> {
  return { outcome: "unpacked", input, unpacked: await directory.unpack(stream, signal) };
}
