/**
 * Parses a file of extra headers, one `Name: value` per line. Empty lines and lines that start with # are ignored.
 *
 * Headers often contain tokens, and every user of the machine can see a command line.
 */
import { UsageError } from "../../importer/errors.ts";

/** The limit for all headers together. Servers reject more than a few KiB. */
export const MAX_HEADER_FILE_BYTES = 64 * 1024;

/** RFC 9110 5.6.2. */
const NAME = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;

/** Excludes control characters other than tab. */
const VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;

/**
 * @param name the file's name, for the error message
 * @throws UsageError with the line number, but not the line's content
 */
export function parseHeaders(text: string, name: string): [name: string, value: string][] {
  return text.split("\n").flatMap((raw, i): [string, string][] => {
    const line = raw.replace(/^[ \t]+|\r$/g, "");
    if (line.trim() === "" || line.startsWith("#")) return [];
    const colon = line.indexOf(":");
    const header = line.slice(0, colon);
    const value = line.slice(colon + 1).trim();
    if (colon === -1 || !NAME.test(header) || !VALUE.test(value)) {
      throw new UsageError(`line ${i + 1} of ${name} is not a valid header: expected "Name: value"`);
    }
    return [[header, value]];
  });
}
