/**
 * Reads small files given on the command line, such as headers and passwords. Pipes work too, so `--header-file <(pass
 * show token)` keeps a secret off the disk.
 */
import fs from "node:fs";
import { requireText, toUtf8 } from "../../formats/helpers/text.ts";
import { UsageError } from "../errors.ts";
import { osPath } from "../system/os-path.ts";
import { readAtMost } from "../system/positioned-io.ts";
import { closeAfterReading } from "../io/read-descriptor.ts";

export interface SmallFile {
  /** The content, converted from UTF-16 to UTF-8 if necessary, and without a byte order mark. */
  readonly bytes: Buffer;
  /** Whether it is a regular file that is group- or world-readable. */
  readonly isOpenToOthers: boolean;
}

/** @throws UsageError if it is missing, unreadable, not text or larger than `limit` bytes */
export function readSmallFile(file: string, limit: number): SmallFile {
  let fd: number;
  try {
    fd = fs.openSync(osPath(file), "r");
  } catch (error) {
    throw unreadable(file, error);
  }
  try {
    const stat = fs.fstatSync(fd);
    const bytes = readUpTo(fd, file, limit);
    requireText(bytes, (problem) => new UsageError(`${file} ${problem}`));
    return { bytes: toUtf8(bytes), isOpenToOthers: stat.isFile() && (stat.mode & 0o044) !== 0 };
  } finally {
    closeAfterReading(fd);
  }
}

function readUpTo(fd: number, file: string, limit: number): Buffer {
  let bytes: Buffer;
  try {
    bytes = readAtMost(fd, limit + 1);
  } catch (error) {
    throw unreadable(file, error);
  }
  if (bytes.length > limit) throw new UsageError(`${file} is larger than the limit of ${limit} bytes`);
  return bytes;
}

function unreadable(given: string, error: unknown): UsageError {
  // Users of curl pass a header itself in the place of a file of headers.
  const file = given.replace(/^([\w-]+:)(?!\/).+/s, "$1 ***");
  const { code = "unknown" } = error as NodeJS.ErrnoException;
  if (code === "ENOENT") return new UsageError(`${file} does not exist`, { cause: error });
  return new UsageError(`cannot read ${file} (${code})`, { cause: error });
}
