/**
 * The calls that write and sync an archive's files. They run on the target's writer thread, and throw errors of node:fs.
 */
import fs from "node:fs";
import { splitZeros } from "../io/zero-search.ts";
import { kernelError, loadKernel } from "../system/kernel.ts";
import { writeFully } from "../targets/positioned-writer.ts";
import { WriteBehind } from "../targets/write-behind.ts";
import type { WriteBehindSpec } from "../targets/write-behind.ts";
import { Hosted } from "../system/threads/hosted.ts";
import type { Thread } from "../system/threads/thread.ts";

/** The main thread's handle on `MemberCalls`. */
export class MemberStorage extends Hosted<MemberCalls> {
  readonly limitDirtyPages = this.method("limitDirtyPages");
  readonly write = this.method("write");
  readonly syncFile = this.method("syncFile");
  readonly syncFilesystem = this.method("syncFilesystem");

  constructor(thread: Thread) {
    super(thread, "members", undefined, () => new MemberCalls());
  }
}

export class MemberCalls {
  #behind: WriteBehind | undefined;

  /** Applies to the writes that follow. */
  limitDirtyPages(spec: WriteBehindSpec | undefined): void {
    this.#behind = spec && new WriteBehind(spec);
  }

  /** Leaves holes for zeros. @returns the bytes written, and the end of the last write or 0 */
  write(fd: number, bytes: Uint8Array, offset: number): { count: number; end: number } {
    const written = { count: 0, end: 0 };
    splitZeros(bytes, offset, (start, end, zero) => {
      if (zero) return;
      writeFully(fd, bytes.subarray(start, end), offset + start);
      written.count += end - start;
      written.end = offset + end;
      this.#behind?.wrote(offset + start, end - start);
    });
    return written;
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
