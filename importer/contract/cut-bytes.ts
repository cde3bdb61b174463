/** Cuts a text to a length in bytes. */

export const ELLIPSIS = "…";

/**
 * Truncates a text and appends an ellipsis.
 * @param length the bytes to keep; a partial character is dropped
 */
export function cutBytes(bytes: Buffer, length: number): string {
  let end = length;
  // A byte 10xxxxxx continues a character.
  while (end > 0 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--;
  return bytes.toString("utf8", 0, end) + ELLIPSIS;
}
