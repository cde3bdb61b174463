/**
 * A copy of a stream in a file without a name, for commands that must look at an image in any order (`map`, `compare`).
 * An import never needs such a copy.
 */
import fs from "node:fs";
import path from "node:path";
import { randomUUID } from "node:crypto";
import { isZero } from "../../formats/bytes.ts";
import { asRead, readFully, readSparse } from "../../formats/byte-stream.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { toTargetError } from "../errors.ts";
import { osPath } from "../system/os-path.ts";
import { openLocalAccess } from "./random-access.ts";
import type { LocalAccess } from "./random-access.ts";

const BLOCK = 1024 * 1024;

/** Matches a file that `openUnnamed` left behind, because its process was killed between creating and unlinking it. */
export const TEMPORARY_NAME = /^\.decant-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * Copies the stream to its end, sparsely.
 * @param folder the directory in which the file is created
 * @returns the copy; closing its descriptor frees the space
 */
export async function copyToTemporary(stream: ByteStream, folder: string): Promise<LocalAccess> {
  const fd = openUnnamed(folder);
  try {
    const block = Buffer.allocUnsafe(BLOCK);
    let size = 0;
    for (;;) {
      const first = await readSparse(stream, block, Infinity);
      if (first === 0) break;
      if (-first >= BLOCK) {
        size -= first;
        continue;
      }
      const count = (await asRead(first, block)) + (await readFully(stream, block.subarray(Math.abs(first))));
      if (!isZero(block, 0, count)) write(fd, block.subarray(0, count), size, folder);
      size += count;
    }
    fs.ftruncateSync(fd, size);
    return openLocalAccess({ fd, name: "the unwrapped image", size });
  } catch (error) {
    fs.closeSync(fd);
    throw error;
  }
}

/**
 * Opens a file for reading and writing that has no name: its space is free again when it is closed, whatever happens.
 */
export function openUnnamed(folder: string): number {
  const name = path.join(folder, `.decant-${randomUUID()}`);
  const { O_RDWR, O_CREAT, O_EXCL, O_NOFOLLOW } = fs.constants;
  try {
    const fd = fs.openSync(osPath(name), O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW, 0o600);
    fs.unlinkSync(osPath(name));
    return fd;
  } catch (error) {
    throw toTargetError(error, "create a temporary file in", folder);
  }
}

function write(fd: number, bytes: Buffer, offset: number, folder: string): void {
  try {
    for (let done = 0; done < bytes.length;) {
      done += fs.writeSync(fd, bytes, done, bytes.length - done, offset + done);
    }
  } catch (error) {
    throw toTargetError(error, "write a temporary file in", folder);
  }
}
