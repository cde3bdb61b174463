/**
 * Text files as editors and shells save them: UTF-8 or UTF-16, with or without a byte order mark.
 */
import { hasMagic } from "./bytes.ts";

/** Transcodes UTF-16 and drops a byte order mark; all other bytes stay as they are. */
export function toUtf8(bytes: Uint8Array): Buffer {
  const encoding = utf16Encoding(bytes);
  if (encoding !== undefined) return Buffer.from(new TextDecoder(encoding).decode(bytes));
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).subarray(hasMagic(bytes, "\xef\xbb\xbf") ? 3 : 0);
}

export function decodeText(bytes: Uint8Array): string {
  return toUtf8(bytes).toString();
}

function utf16Encoding(bytes: Uint8Array): string | undefined {
  // Without a byte order mark, the zero bytes of the first ASCII characters show the byte order.
  const zeros = Array.from(bytes.subarray(0, 6), (byte) => (byte === 0 ? "0" : "x")).join("");
  if (hasMagic(bytes, "\xff\xfe") || zeros === "x0x0x0") return "utf-16le";
  if (hasMagic(bytes, "\xfe\xff") || zeros === "0x0x0x") return "utf-16be";
  return undefined;
}

/** Removes the zeros with which some writers fill a text file up to the space that they reserved for it. */
export function withoutPadding(text: string): string {
  let end = text.length;
  while (text[end - 1] === "\0") end--;
  return text.slice(0, end);
}

/** The percent-escapes of one UTF-8 character. */
const ESCAPED_CHARACTER = /%[0-7][\da-f]|%[c-f][\da-f](?:%[89ab][\da-f]){1,3}/gi;

/** Decodes percent-escapes. A `%` that does not begin an escaped UTF-8 character stays as it is. */
export function decodePercents(text: string): string {
  return text.replaceAll(ESCAPED_CHARACTER, (escaped) => {
    try {
      return decodeURIComponent(escaped);
    } catch {
      return escaped;
    }
  });
}
