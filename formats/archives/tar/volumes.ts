/**
 * The volumes that GNU tar writes with -M. Each later one starts with headers of its own, so they are not pieces of one file.
 */
import { FormatError } from "../../errors.ts";
import { ascii } from "../../helpers/bytes.ts";
import { BLOCK, startsAsTar, typeOf, VOLUME_TYPES } from "./header.ts";

/** The pax format has this record in a global header. */
export const VOLUME_OFFSET = "GNU.volume.offset";

export const VOLUME_HEAD_LENGTH = 8 * BLOCK;

export function startsAsVolume(head: Uint8Array): boolean {
  if (!startsAsTar(head)) return false;
  const type = typeOf(head);
  return type === "g" ? ascii(head, BLOCK).includes(VOLUME_OFFSET) : VOLUME_TYPES.includes(type);
}

export const EXTRACT_VOLUMES =
  "extract it in an empty directory, with an -f for each uncompressed volume: tar -xkM -f FIRST -f SECOND";

export function continuedVolume(subject = "the archive"): FormatError {
  const message = `${subject} starts inside a member that is continued from another volume`;
  return new FormatError("FORMAT_UNSUPPORTED", message, { remedy: `First ${EXTRACT_VOLUMES}.` });
}
