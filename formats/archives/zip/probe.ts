/**
 * Recognises a zip archive by a plausible local header (4.3.7), the end of an empty archive (4.3.16) or the marker of a split
 * one (8.5.4).
 */
import { hasMagic, viewOf } from "../../helpers/bytes.ts";
import {
  DESCRIPTOR,
  END_OF_DIRECTORY,
  END_OF_DIRECTORY_LENGTH,
  LOCAL_HEADER,
  LOCAL_HEADER_LENGTH,
  SINGLE_SEGMENT,
} from "./records.ts";

/** "Version needed to extract" is 6.3 in the latest specification; its high byte names a system, below 20. */
const MAX_VERSION = 100;
const MAX_SYSTEM = 20;

/** The highest assigned compression method: 99, AES. */
const MAX_METHOD = 99;

export function isZip(head: Uint8Array): boolean {
  if (hasMagic(head, DESCRIPTOR) || hasMagic(head, SINGLE_SEGMENT)) return isLocalHeader(head.subarray(4));
  return isLocalHeader(head) || isEmptyArchive(head);
}

function isLocalHeader(head: Uint8Array): boolean {
  if (!hasMagic(head, LOCAL_HEADER) || head.length < LOCAL_HEADER_LENGTH) return false;
  const view = viewOf(head);
  const nameLength = view.getUint16(26, true);
  const nameIsText = head.subarray(LOCAL_HEADER_LENGTH, LOCAL_HEADER_LENGTH + nameLength).every((byte) => byte >= 0x20);
  return (
    (head[4] ?? 0) <= MAX_VERSION &&
    (head[5] ?? 0) < MAX_SYSTEM &&
    view.getUint16(8, true) <= MAX_METHOD &&
    nameLength > 0 &&
    nameIsText
  );
}

/** Nothing but the end record: no entries, an empty directory at offset 0. */
function isEmptyArchive(head: Uint8Array): boolean {
  return (
    hasMagic(head, END_OF_DIRECTORY) &&
    head.length >= END_OF_DIRECTORY_LENGTH &&
    head.subarray(4, 20).every((byte) => byte === 0)
  );
}
