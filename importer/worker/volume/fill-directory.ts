/**
 * Keeps the files of a failed attempt out of the next attempt's result, without deleting anything that was there
 * before.
 */
import path from "node:path";
import fs from "node:fs";
import { targetCall, toTargetError } from "../../errors.ts";
import { clearFolder } from "../../extract/clear-folder.ts";
import { storageFolders } from "../../extract/storage-folders.ts";

/**
 * A file that is created in an empty directory before it is filled. While this file exists, everything in the directory
 * comes from an unfinished attempt and may be deleted.
 */
const MARKER = ".decant-incomplete";

export async function fillDirectory<T>(directory: string, fill: () => Promise<T>): Promise<T> {
  const marker = path.join(directory, MARKER);
  const discardUnfinished = (): void => {
    if (fs.existsSync(marker)) clearFolder(directory, [MARKER, ...storageFolders(directory)]);
  };
  try {
    discardUnfinished();
    const ignored = storageFolders(directory);
    if (fs.readdirSync(directory).every((name) => ignored.includes(name))) fs.writeFileSync(marker, "");
  } catch (error) {
    throw toTargetError(error, "write to", directory);
  }
  const removeMarker = (): void => fs.rmSync(marker, { force: true, recursive: true });
  const result = await fill().catch((error: unknown) => {
    try {
      discardUnfinished();
      removeMarker();
    } catch {
      // The first error is the cause. The marker stays, so the next attempt removes the files.
    }
    throw error;
  });
  targetCall("finish", directory, removeMarker);
  return result;
}
