/**
 * Truncates untrusted text (from workers, provisioners, schedulers) to a field's limit, at a character boundary, and marks the
 * cut.
 */
import { cutBytes, ELLIPSIS } from "../../importer/contract/cut-bytes.ts";

/** @param maxLength in bytes of UTF-8 */
export function truncate(text: string, maxLength: number): string {
  // Each UTF-16 unit takes at least one byte of UTF-8, so a text with too many units is too long in bytes too.
  if (text.length <= maxLength && Buffer.byteLength(text) <= maxLength) return text;
  return cutBytes(Buffer.from(text.slice(0, maxLength)), Math.max(0, maxLength - Buffer.byteLength(ELLIPSIS)));
}
