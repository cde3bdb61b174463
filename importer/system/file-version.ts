/**
 * Tells whether an open file has been written.
 */
import fs from "node:fs";

/** Changes with the content of a regular file; undefined for anything else. */
export function fileVersion(fd: number | undefined): string | undefined {
  const stat = fd === undefined ? undefined : fs.fstatSync(fd, { bigint: true });
  return stat?.isFile() === true ? `${stat.ino}-${stat.size}-${stat.mtimeNs}` : undefined;
}
