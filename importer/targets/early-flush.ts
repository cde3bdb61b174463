/**
 * Flushes the disk in the background while it is still being written.
 *
 * Writeback sends pages to the storage device, but a device, especially a virtual one, keeps them in its own cache
 * until a flush. Flushing early shortens the final flush, which saves about a fifth of the time for a plain qcow2. It
 * runs on Node.js's thread pool and does not block writers.
 */
import fs from "node:fs";
import { MIB } from "../../formats/helpers/bytes.ts";
import { toTargetError, type TargetError } from "../errors.ts";
import { tuningOf } from "../system/tuning.ts";
import type { WriterSpec } from "./positioned-writer.ts";
import type { Target, WritePlan } from "./target.ts";
import { bytesWritten } from "./write-behind.ts";

/** The minimum number of bytes written between two flushes. The final flush waits for about as many. */
const FLUSH_LENGTH = 16 * MIB;
const POLL_MS = 10;

/** Undefined where early flushes would not help, or would be unsafe. */
export function startEarlyFlush(
  writer: WriterSpec,
  checkpoints: Target["checkpoints"],
  { onError }: WritePlan,
): EarlyFlush | undefined {
  // The kernel reports a write error to only one of two flushes, and a checkpoint's own flush must not miss it.
  if (onError === undefined || checkpoints?.isInUse === true || writer.unflushedBytes !== undefined) return undefined;
  return tuningOf(writer).flushesEarly ? new EarlyFlush(writer, onError) : undefined;
}

export class EarlyFlush {
  readonly #writer: WriterSpec;
  readonly #fail: (error: TargetError) => void;
  readonly #timer: NodeJS.Timeout;
  #flushed = 0;
  #flushing: Promise<void> | undefined;
  #failure: TargetError | undefined;

  /**
   * Starts immediately.
   * @param fail called as soon as a flush fails
   */
  constructor(writer: WriterSpec, fail: (error: TargetError) => void) {
    this.#writer = writer;
    this.#fail = fail;
    this.#timer = setInterval(() => this.#poll(), POLL_MS).unref();
  }

  /** Does not wait for a flush in progress, which would delay an interrupt. */
  stop(): void {
    clearInterval(this.#timer);
  }

  /**
   * Stops flushing, and waits for a flush in progress.
   * @throws TargetError if a flush failed: the kernel reports an error only once, so the final flush would miss it
   */
  async close(): Promise<void> {
    this.stop();
    await this.#flushing;
    if (this.#failure !== undefined) throw this.#failure;
  }

  #poll(): void {
    const { writeBehind, fd, name } = this.#writer;
    const written = writeBehind === undefined ? 0 : bytesWritten(writeBehind);
    if (this.#flushing !== undefined || written - this.#flushed < FLUSH_LENGTH) return;
    this.#flushed = written;
    this.#flushing = new Promise((resolve) => {
      fs.fdatasync(fd, (error) => {
        this.#flushing = undefined;
        if (error !== null) this.#fail((this.#failure ??= toTargetError(error, "flush", name)));
        resolve();
      });
    });
  }
}
