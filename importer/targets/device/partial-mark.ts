/**
 * The mark at the start of a device whose import is not finished. It is random, so it also ties a checkpoint to its
 * device.
 */
import { randomBytes } from "node:crypto";

export function newMark(): string {
  return `decant-partial ${randomBytes(16).toString("hex")}`;
}

/** The length of the mark that `head` starts with, or 0. */
export function markLength(head: Uint8Array): number {
  return /^decant-partial [0-9a-f]{32}/.exec(String.fromCharCode(...head.subarray(0, 64)))?.[0].length ?? 0;
}
