/**
 * The calls that write and sync an archive's files. They run on the target's thread, and throw errors of node:fs.
 */
import fs from "node:fs";
import { splitZeros } from "../io/zero-search.ts";
import { kernelError, loadKernel } from "../system/kernel.ts";
import { writeFully } from "../system/positioned-io.ts";
import { WRITE_BEHIND_WINDOW, WriteBehind } from "../targets/writer/write-behind.ts";

export class MemberCalls {
  /** The file that is being written, the bytes written to it, and where the last write ended. */
  #file = { fd: -1, size: 0, count: 0, end: 0 };
  #behind: WriteBehind | undefined;

  /** @param fd a new, empty file, which gets the writes that follow */
  beginFile(fd: number, size: number, kernelCalls: boolean): void {
    this.#file = { fd, size, count: 0, end: 0 };
    this.#behind = size < WRITE_BEHIND_WINDOW ? undefined : new WriteBehind(fd, kernelCalls ? loadKernel() : undefined);
  }

  /** Leaves holes for zeros. */
  write(bytes: Uint8Array, offset: number): void {
    const file = this.#file;
    splitZeros(bytes, offset, (start, end, zero) => {
      if (zero) return;
      writeFully(file.fd, bytes.subarray(start, end), offset + start);
      file.count += end - start;
      file.end = offset + end;
      this.#behind?.wrote(offset + start, end - start);
    });
  }

  /** @returns the bytes written */
  endFile(): number {
    const { fd, size, count, end } = this.#file;
    if (end < size) fs.ftruncateSync(fd, size);
    return count;
  }

  syncFile(fd: number): void {
    fs.fsyncSync(fd);
  }

  syncFilesystem(fd: number): void {
    const kernel = loadKernel();
    const errno = kernel === undefined ? "ENOSYS" : kernel.syncFilesystem(fd);
    if (errno !== undefined) throw kernelError(errno, "syncfs");
  }
}
