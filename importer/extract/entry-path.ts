/**
 * Splits an archive entry's path into components below the target directory.
 *
 * Like tar, it strips leading slashes and rejects `..`.
 */
import { encodeName } from "../../formats/archives/tar/text.ts";
import { quoted } from "../../formats/archives/shown-names.ts";
import { FormatError } from "../../formats/errors.ts";

/** The most directory levels in an entry's path. Unpacking keeps one file descriptor open for each level. */
const MAX_DEPTH = 1024;

/**
 * @returns an empty array for the target directory itself
 * @throws FormatError FORMAT_UNSUPPORTED for `..`, FORMAT_INVALID for a NUL, FORMAT_OUT_OF_BOUNDS for a path that is
 *   too deep
 */
export function namesOf(path: string): readonly string[] {
  const names = path.split("/").filter((name) => name !== "" && name !== ".");
  if (names.includes("..")) {
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      `the entry ${quoted(path)} contains "..", which could escape the target directory`,
      {
        remedy: 'Create the archive again without ".." in its paths.',
      },
    );
  }
  if (path.includes("\0")) throw new FormatError("FORMAT_INVALID", `the entry ${quoted(path)} has a NUL in its name`);
  if (names.length > MAX_DEPTH) {
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", `an entry is nested more than ${MAX_DEPTH} directories deep`);
  }
  return names;
}

export function bytesOf(name: string): Uint8Array {
  return encodeName(name);
}
