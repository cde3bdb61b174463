/**
 * The hidden names that decant uses in a volume's root. They are never the user's data.
 */
import { isPartialName } from "../targets/file/partial-file.ts";
import { TEMPORARY_NAME } from "../targets/temporary-file.ts";

/** The directory that an archive is unpacked into. */
export const STAGING = ".decant-unpacking";
/** Exists while the unpacked files are moved into place; see move-journal.ts. */
export const JOURNAL = ".decant-moving";
/** Left by decant 0.7.0 and older, which unpacked in place: the volume was empty when this file was created. */
export const OLD_MARKER = ".decant-incomplete";

/** Any of these shows that an archive was not finished. */
export const UNFINISHED: readonly string[] = [STAGING, JOURNAL, OLD_MARKER];

export function isOwnName(name: string): boolean {
  return UNFINISHED.includes(name) || isPartialName(name) || TEMPORARY_NAME.test(name);
}
