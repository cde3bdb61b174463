/**
 * The part of Transfer that makes no disk: unpacks an archive into a folder.
 *
 * The source is read to its end before its checksum is compared, also behind the archive's end mark. After a wrong one
 * everything in the folder goes, whoever put it there.
 */
import { SourceError } from "../../errors.ts";
import { loadKernel } from "../../system/kernel.ts";
import { clearFolder } from "../../unpack/clear-folder.ts";
import { unpackArchive } from "../../unpack/unpack-archive.ts";
import type { Context, StateOf } from "../state.ts";

export async function unpack(
  { source, signal }: Context,
  { input, stream, folder }: StateOf<"archive">,
): Promise<StateOf<"unpacked">> {
  const unpacked = await unpackArchive(stream, { folder, kernel: loadKernel(), signal });
  try {
    await input.checksummed?.verify();
  } catch (error) {
    if (error instanceof SourceError && error.code === "SOURCE_CHECKSUM") clearFolder(folder);
    throw error;
  }
  await source.verify?.();
  return { outcome: "unpacked", input, unpacked };
}
