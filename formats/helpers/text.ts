/**
 * Text files as editors and shells save them.
 */
import { getBOMEncoding, legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

/** Decodes UTF-8, or the UTF-16 that a byte order mark announces. */
export function decodeText(bytes: Uint8Array): string {
  return legacyHookDecode(bytes);
}

/** For files that may be in a legacy encoding: without a byte order mark, the bytes stay as they are. */
export function toUtf8(bytes: Uint8Array): Buffer {
  return getBOMEncoding(bytes) === null
    ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    : Buffer.from(decodeText(bytes));
}

/**
 * Decodes a file that must be text, without its padding.
 * @param refuse makes the error from the words that follow the file's name
 */
export function requireText(bytes: Uint8Array, refuse: (problem: string) => Error): string {
  const text = withoutPadding(decodeText(bytes));
  if (text.includes("\0")) throw refuse("is neither UTF-8 text nor UTF-16 with a byte order mark");
  return text;
}

/** Removes the zeros with which some writers fill a text file up to the space that they reserved for it. */
function withoutPadding(text: string): string {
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
