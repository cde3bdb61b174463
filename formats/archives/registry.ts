/**
 * The archives, in the order in which they are probed.
 */
import { sevenZip } from "./7z/7z.ts";
import type { Archive } from "./archive.ts";
import type { CompressedArchive } from "./compressed-archive.ts";
import { tar } from "./tar/tar.ts";
import { zip } from "./zip/zip.ts";

export const archives: readonly (Archive | CompressedArchive)[] = [tar, zip, sevenZip];

/** @param head the first 64 KiB of the file, or all of it */
export function detectArchive(head: Uint8Array): Archive | CompressedArchive | undefined {
  return archives.find((archive) => archive.probe(head));
}
