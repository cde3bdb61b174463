/**
 * Reads and writes that continue after short ones. All functions throw the errors of node:fs.
 */
import fs from "node:fs";
import { promisify } from "node:util";

const write = promisify(fs.write);

export function writeFully(fd: number, bytes: Uint8Array, offset: number): void {
  for (let done = 0; done < bytes.length;) done += fs.writeSync(fd, bytes, done, bytes.length - done, offset + done);
}

/** Like `writeFully`, on libuv's pool. */
export async function writeFullyAsync(fd: number, bytes: Uint8Array, offset: number): Promise<void> {
  for (let done = 0; done < bytes.length;)
    done += (await write(fd, bytes, done, bytes.length - done, offset + done)).bytesWritten;
}

/** Reads until `into` is full or the file ends, and returns the count. @param offset null for the current position */
export function readFully(fd: number, into: Uint8Array, offset: number | null): number {
  let done = 0;
  while (done < into.length) {
    const count = fs.readSync(fd, into, done, into.length - done, offset === null ? null : offset + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}

/** Reads from the current position, so a pipe works too. The result is shorter than `length` only at the file's end. */
export function readAtMost(fd: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  return bytes.subarray(0, readFully(fd, bytes, null));
}
