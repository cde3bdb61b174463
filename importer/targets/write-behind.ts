/**
 * Write-behind: keeps the dirty pages of a target bounded, so that a container with little memory and a slow disk is not
 * killed for bytes that wait to be written.
 *
 * All threads add what they wrote to one counter. Whoever completes a window waits for the pages that were sent to the disk
 * a window ago, sends what is dirty now, and drops what is clean from the cache. The others go on meanwhile until they have
 * completed the next window, and then wait for it. So at most three windows are dirty or under way, whatever the number of
 * threads.
 *
 * Measured, 1 GiB into a file of a local ext4, flush included, three rounds: 2.0 to 4.0 s without, at most 1024 MiB dirty;
 * 1.9 to 2.7 s with sync_file_range, at most 112 MiB dirty; 2.7 to 3.4 s with fdatasync.
 */
import fs from "node:fs";
import { MIB } from "../../formats/bytes.ts";
import { isUnsupported, kernelError, loadKernel } from "../system/kernel.ts";
import type { Kernel } from "../system/kernel.ts";
import { allocateLocks, withLock } from "./shared-locks.ts";

/** Plain data that can be sent to a thread. */
export interface WriteBehindSpec {
  readonly fd: number;
  /** False: fdatasync for each window instead of sync_file_range. */
  readonly kernelCalls: boolean;
  /** Bytes written by all threads, and how many of them were sent to the disk. */
  readonly progress: SharedArrayBuffer;
  readonly locks: SharedArrayBuffer;
}

export const WRITE_BEHIND_WINDOW = 64 * MIB;

const WRITTEN = 0;
const SENT = 1;
const LOCK_KEY = 0;

export function writeBehindSpec(fd: number, kernelCalls: boolean): WriteBehindSpec {
  return {
    fd,
    kernelCalls,
    progress: new SharedArrayBuffer(2 * BigInt64Array.BYTES_PER_ELEMENT),
    locks: allocateLocks(),
  };
}

/** By all threads, in whole MiB of each. */
export function bytesWritten({ progress }: WriteBehindSpec): number {
  return Number(Atomics.load(new BigInt64Array(progress), WRITTEN));
}

export class WriteBehind {
  readonly #spec: WriteBehindSpec;
  readonly #progress: BigInt64Array;
  #kernel: Kernel | undefined;
  #unreported = 0;

  constructor(spec: WriteBehindSpec) {
    this.#spec = spec;
    this.#progress = new BigInt64Array(spec.progress);
    this.#kernel = spec.kernelCalls ? loadKernel() : undefined;
  }

  /**
   * Takes note of `length` bytes written by this thread.
   * @throws what was wrong with writes of earlier windows: the kernel reports it once, here
   */
  wrote(length: number): void {
    this.#unreported += length;
    if (this.#unreported < MIB) return; // each atomic addition costs, and a MiB more a thread does no harm
    Atomics.add(this.#progress, WRITTEN, BigInt(this.#unreported));
    this.#unreported = 0;
    if (this.#ahead() < WRITE_BEHIND_WINDOW) return;
    withLock(this.#spec.locks, LOCK_KEY, () => {
      const ahead = this.#ahead();
      if (ahead < WRITE_BEHIND_WINDOW) return; // another thread has sent it while this one waited
      Atomics.add(this.#progress, SENT, BigInt(ahead)); // before sending, so that the others go on meanwhile
      this.#send();
    });
  }

  #ahead(): number {
    return Number(Atomics.load(this.#progress, WRITTEN) - Atomics.load(this.#progress, SENT));
  }

  #send(): void {
    const { fd } = this.#spec;
    const errno = this.#kernel?.waitAndStartWriteback(fd);
    if (errno !== undefined) {
      if (!isUnsupported(errno)) throw kernelError(errno, "sync_file_range");
      this.#kernel = undefined;
    }
    if (this.#kernel === undefined) fs.fdatasyncSync(fd);
    this.#kernel?.dropCleanPages(fd);
  }
}
