/**
 * Write-behind: bounds a target's dirty pages, so that a container with little memory and a slow disk is not
 * OOM-killed.
 *
 * A window is 64 MiB of writes. The write that completes a window waits for the previous window's writeback, starts
 * writeback of the dirty pages, and drops the clean ones. So little more than two windows are dirty or in flight.
 *
 * Submitting a whole window blocks the thread, and the storage then idles while the next window fills. So sequential
 * writes are submitted early, in small steps. Scattered writes wait for their window, in which the page cache merges them.
 *
 * sync_file_range is preferred, because fdatasync takes about a third longer.
 */
import fs from "node:fs";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { kernelError, type Errno, type Kernel } from "../../system/kernel.ts";

export const WRITE_BEHIND_WINDOW = 64 * MIB;

const STEP = 4 * MIB;
/** The share of its range that a step must have written. Later writes may fill the gaps of a sparser range. */
const MIN_DENSITY = 0.8;
/** A window does not wait for this range before the latest write, so that the storage's queue does not run empty. */
const RECENT_LENGTH = 4 * STEP;

export class WriteBehind {
  readonly #fd: number;
  /** Undefined unless sync_file_range works on the descriptor. */
  readonly #kernel: Kernel | undefined;
  readonly #keepsCache: boolean;
  #windowBytes: number;
  #stepStart = 0;
  #stepBytes = 0;

  /**
   * Call it before the first write, because it probes sync_file_range. Later, any error of that call may be a lost write,
   * even EPERM or EINVAL.
   * @param keepsCache leave clean pages in the cache, for a file that will be read back
   * @param startsAfter the bytes that are left to the kernel's own writeback
   */
  constructor(fd: number, kernel: Kernel | undefined, keepsCache = false, startsAfter = 0) {
    this.#fd = fd;
    this.#kernel = kernel?.waitAndStartWriteback(fd, 0, 1) === undefined ? kernel : undefined;
    this.#keepsCache = keepsCache;
    this.#windowBytes = -startsAfter;
  }

  /** @throws a writeback error of earlier writes, which the kernel reports only once */
  wrote(offset: number, length: number): void {
    if (this.#stepBytes >= STEP) {
      // The latest write is left out: the next write may share its last page, and would have to wait for that page.
      const span = offset - this.#stepStart;
      if (span > 0 && this.#stepBytes >= MIN_DENSITY * span && this.#windowBytes >= 0)
        check(this.#kernel?.startWriteback(this.#fd, this.#stepStart, span));
      [this.#stepStart, this.#stepBytes] = [offset, 0];
    }
    this.#stepBytes += length;
    this.#windowBytes += length;
    if (this.#windowBytes >= WRITE_BEHIND_WINDOW) this.#endWindow(offset);
  }

  #endWindow(lastOffset: number): void {
    const [fd, kernel, recent] = [this.#fd, this.#kernel, lastOffset - RECENT_LENGTH];
    this.#windowBytes = 0;
    if (kernel === undefined) return fs.fdatasyncSync(fd);
    if (recent > 0) check(kernel.waitAndStartWriteback(fd, 0, recent));
    check(kernel.waitAndStartWriteback(fd, lastOffset, 0));
    if (!this.#keepsCache) kernel.dropCleanPages(fd);
  }
}

function check(errno: Errno | undefined): void {
  if (errno !== undefined) throw kernelError(errno, "sync_file_range");
}
