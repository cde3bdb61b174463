/**
 * Flushes a file or a device: at the end, and in the background while it is still being written.
 *
 * Writeback sends pages to the storage device, but a device, especially a virtual one, keeps them in its own cache
 * until a flush. Flushing early shortens the final flush, which saves about a fifth of the time for a plain qcow2. It
 * runs on Node.js's thread pool and does not block the writer.
 */
import fs from "node:fs";
import { MIB } from "../../formats/helpers/bytes.ts";
import { toTargetError, type TargetError } from "../errors.ts";
import type { Kernel } from "../system/kernel.ts";
import { tuningOf } from "../system/tuning.ts";
import type { Target, WritePlan } from "./target.ts";
import type { SectorSpec } from "./writer/sector-writer.ts";

/** The minimum number of bytes written between two flushes. The final flush waits for about as many. */
const FLUSH_LENGTH = 16 * MIB;
const POLL_MS = 10;

export class Flusher {
  readonly #target: Target;
  readonly #spec: SectorSpec;
  readonly #kernel: Kernel | undefined;
  #timer: NodeJS.Timeout | undefined;
  #flushed = 0;
  #flushing: Promise<void> | undefined;
  #failure: TargetError | undefined;

  constructor(target: Target, spec: SectorSpec, kernel: Kernel | undefined) {
    [this.#target, this.#spec, this.#kernel] = [target, spec, kernel];
  }

  /** Starts the early flushes, unless they would not help, or would be unsafe. */
  start({ onError }: WritePlan): void {
    // The kernel reports a write error to only one of two flushes, and a checkpoint's own flush must not miss it.
    if (onError !== undefined && this.#target.checkpoints?.isInUse !== true && tuningOf(this.#spec).flushesEarly)
      this.#timer = setInterval(() => this.#poll(onError), POLL_MS).unref();
  }

  /** Does not wait for a flush in progress, which would delay an interrupt. */
  stop(): void {
    clearInterval(this.#timer);
  }

  /** See `Target.flush`. It repeats the error of an early flush, which the kernel reports only once. */
  async flush(verifies: boolean): Promise<void> {
    this.stop();
    if (this.#flushing !== undefined) await this.#target.thread.pendingWrites.track(this.#flushing);
    if (this.#failure !== undefined) throw this.#failure;
    await this.#target.writer.call("flush");
    if (verifies) this.dropCache();
  }

  /** Makes later reads come from the storage. */
  dropCache(): void {
    const { fd, name } = this.#spec;
    const failure = this.#kernel ? this.#kernel.dropCleanPages(fd) : "the package koffi is not installed";
    const message = `${name} may have been read back from the page cache (${failure})`;
    if (failure !== undefined) this.#target.warnings.add({ code: "TARGET_NOTE", message });
  }

  #poll(fail: (error: TargetError) => void): void {
    const [{ fd, name }, { bytesSent }] = [this.#spec, this.#target.writer];
    if (this.#flushing !== undefined || bytesSent - this.#flushed < FLUSH_LENGTH) return;
    this.#flushed = bytesSent;
    this.#flushing = new Promise((resolve) => {
      fs.fdatasync(fd, (error) => {
        this.#flushing = undefined;
        if (error !== null) fail((this.#failure ??= toTargetError(error, "flush", name)));
        resolve();
      });
    });
  }
}
