/**
 * The Transfer step for archives: unpacks a tar into a directory.
 *
 * The source is read past the archive's end marker before its checksum is compared. A mismatch empties the directory,
 * including files that were there before.
 */
import { SourceError } from "../../errors.ts";
import { clearFolder } from "../../extract/clear-folder.ts";
import { unpackArchive } from "../../extract/extract-archive.ts";
import { storageFolders } from "../../extract/storage-folders.ts";
import { loadKernel } from "../../system/kernel.ts";
import type { Context, StateOf } from "../state.ts";

export async function unpack(
  { source, signal }: Context,
  { input, stream, folder }: StateOf<"archive">,
): Promise<StateOf<"unpacked">> {
  const kept = storageFolders(folder);
  const unpacked = await unpackArchive(stream, { folder, kernel: loadKernel(), signal });
  try {
    await input.checksummed?.verify(input.unwrapped.wrappers);
  } catch (error) {
    if (error instanceof SourceError && error.code === "SOURCE_CHECKSUM") clearFolder(folder, kept);
    throw error;
  }
  await source.confirm?.();
  return { outcome: "unpacked", input, unpacked };
}
