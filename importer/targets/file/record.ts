/**
 * A record that is kept with a finished file, in an extended attribute, and that holds only until the file is written.
 *
 * The attribute is JSON: `version`, `file` (its inode, size and modification time), and the caller's `content`. A copy
 * of the file has another inode, so it has no valid record even if its attributes were copied.
 */
import fs from "node:fs";
import { advise } from "../../../formats/remedy.ts";
import { UsageError } from "../../errors.ts";
import { OPTION } from "../../options.ts";
import { versionOfStat } from "../../system/file-version.ts";
import { isUnsupported, kernelError, type Kernel } from "../../system/kernel.ts";
import { osPath, realPath } from "../../system/os-path.ts";

const ATTRIBUTE = "user.decant.record";
const VERSION = 1;
/** ext4 has one block for all attributes of a file. */
const MAX_RECORD_LENGTH = 1024;

export interface RecordOptions {
  /** Asked at the commit. */
  readonly content: () => object;
  /** Whether the file to be replaced must have a valid record. */
  readonly replacesOnlyRecorded: boolean;
}

/** @returns the untrusted content; undefined unless the file has a record and was not written since */
export function readRecord(name: string, kernel: Kernel | undefined): object | undefined {
  if (!fs.existsSync(osPath(name))) return undefined;
  const file = osPath(realPath(name));
  const bytes = kernel?.readAttribute(Buffer.from(file), ATTRIBUTE);
  if (bytes === undefined || bytes.length > MAX_RECORD_LENGTH) return undefined;
  try {
    const record = JSON.parse(bytes.toString()) as Readonly<Record<string, unknown>>;
    const isValid =
      record["version"] === VERSION && record["file"] === versionOfStat(fs.statSync(file, { bigint: true }));
    return isValid ? (Object(record["content"]) as object) : undefined;
  } catch {
    return undefined; // a damaged record is none
  }
}

/** Takes the record's space, so that a filesystem without it fails before the download. @throws UsageError */
export function reserveRecord(fd: number, name: string, kernel: Kernel | undefined): void {
  const errno = kernel?.writeAttribute(fd, ATTRIBUTE, new Uint8Array(MAX_RECORD_LENGTH));
  if (kernel !== undefined && errno === undefined) return;
  if (errno !== undefined && !isUnsupported(errno) && errno !== "EPERM") throw kernelError(errno, "setxattr");
  const reason = kernel === undefined ? "the package koffi is missing" : "its filesystem has no extended attributes";
  throw new UsageError(advise`${OPTION.ifChanged} cannot keep its record with ${name}: ${reason}`);
}

/** Follows the file's last write. */
export function writeRecord(fd: number, content: object, kernel: Kernel | undefined): void {
  // File times are coarse, so a write that follows at once could otherwise leave the same time.
  const { atime, mtimeMs } = fs.fstatSync(fd);
  fs.futimesSync(fd, atime, new Date(mtimeMs - 1000));
  const file = versionOfStat(fs.fstatSync(fd, { bigint: true }));
  const errno = kernel?.writeAttribute(fd, ATTRIBUTE, Buffer.from(JSON.stringify({ version: VERSION, file, content })));
  if (errno !== undefined) throw kernelError(errno, "setxattr");
}
