/**
 * Reads a file that a container of the tenant's image has written to the pod's shared directory.
 */
import fs from "node:fs";
import { errnoName, SourceError } from "../../errors.ts";
import { readAtMost } from "../../system/positioned-io.ts";

/**
 * Neither follows a link nor blocks on a pipe.
 * @returns at most `length` bytes; undefined if the file is missing
 * @throws SourceError SOURCE_UNAVAILABLE
 */
export function readSharedFile(path: string, length: number): Buffer | undefined {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
  let fd: number;
  try {
    fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  } catch (error) {
    if (errnoName(error) === "ENOENT") return undefined;
    throw new SourceError("SOURCE_UNAVAILABLE", `cannot read the file ${path}`, { cause: error });
  }
  try {
    if (!fs.fstatSync(fd).isFile()) throw new SourceError("SOURCE_UNAVAILABLE", `${path} is not a regular file`);
    return readAtMost(fd, length);
  } finally {
    fs.closeSync(fd);
  }
}
