/**
 * The mark at the start of a device whose import is not finished.
 */
import { hash, randomBytes } from "node:crypto";
import { isZero } from "../../../formats/helpers/bytes.ts";

/** The start of the disk that the mark replaces, and that the commit writes last. */
export const MARKED_BLOCK = 4096;

/** A random mark, which ties a checkpoint to its device. */
export function newMark(): string {
  return `decant-partial ${randomBytes(16).toString("hex")}`;
}

/** The mark during the commit. It identifies the rest of the disk's first MiB. */
export function commitMark(head: Uint8Array): string {
  return `decant-partial ${hash("sha256", head.subarray(MARKED_BLOCK)).slice(0, 32)}`;
}

/** The mark that a device's first MiB starts with; empty if there is none. */
export function markOf(head: Uint8Array): string {
  return /^decant-partial [0-9a-f]{32}/.exec(String.fromCharCode(...head.subarray(0, 64)))?.[0] ?? "";
}

/** Whether a device's first MiB holds nothing, or only what an unfinished import wrote. */
export function isUnused(head: Uint8Array): boolean {
  const mark = markOf(head);
  return isZero(head.subarray(mark.length, mark === commitMark(head) ? MARKED_BLOCK : undefined));
}
