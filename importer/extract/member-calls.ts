/**
 * The calls that write and sync an archive's files. They run on the target's writer thread, and throw errors of node:fs.
 */
import fs from "node:fs";
import { splitZeros } from "../io/zero-search.ts";
import { kernelError, loadKernel } from "../system/kernel.ts";
import { WriteBehind } from "../targets/write-behind.ts";
import type { WriteBehindSpec } from "../targets/write-behind.ts";
import { Hosted } from "../system/threads/hosted.ts";
import type { Thread } from "../system/threads/thread.ts";
import { writeFully } from "../system/positioned-io.ts";

/** The main thread's handle on `MemberCalls`. */
export class MemberStorage extends Hosted<MemberCalls> {
  readonly beginFile = this.method("beginFile");
  readonly write = this.queuedWrite("write");
  readonly endFile = this.method("endFile");
  readonly syncFile = this.method("syncFile");
  readonly syncFilesystem = this.method("syncFilesystem");

  constructor(thread: Thread) {
    super(thread, "members", undefined, () => new MemberCalls());
  }
}

export class MemberCalls {
  #file = { fd: -1, size: 0, count: 0, end: 0 };
  #behind: WriteBehind | undefined;

  /** @param fd a new, empty file, which gets the writes that follow */
  beginFile(fd: number, size: number, writeBehind: WriteBehindSpec | undefined): void {
    this.#file = { fd, size, count: 0, end: 0 };
    this.#behind = writeBehind && new WriteBehind(writeBehind);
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
