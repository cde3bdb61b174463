/**
 * Tells whether an open file has been written.
 */
import fs from "node:fs";

/** Returns a string that changes when a regular file is written, or undefined if `fd` is not a regular file. */
export function fileVersion(fd: number | undefined): string | undefined {
  const stat = fd === undefined ? undefined : fs.fstatSync(fd, { bigint: true });
  return stat?.isFile() === true ? versionOfStat(stat) : undefined;
}

/** Records of `--if-changed` store it, so its form must not change. */
export function versionOfStat({ ino, size, mtimeNs }: fs.BigIntStats): string {
  return `${ino}-${size}-${mtimeNs}`;
}
