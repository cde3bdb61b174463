/**
 * Live measurements of a run. Steps attach their counters; progress displays and the report sample them.
 * If a device's holes must be written, they are unknown at first, so the percentage can fall or stall near the end.
 */
import { performance } from "node:perf_hooks";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import type { DiskOutlet } from "../engine/disk-outlet.ts";
import { newCounters } from "../engine/jobs/counters.ts";
import type { JobPool } from "../engine/threads/job-pool.ts";
import { CountedStream } from "../io/counted-stream.ts";
import type { Phase, Progress } from "../phases.ts";
import type { Source } from "../sources/source.ts";
import { STDIN_PATH } from "../sources/standard-input.ts";
import { startProcessClock } from "../system/process-clock.ts";
import type { PendingWrites } from "../system/threads/pending-writes.ts";
import type { ZeroRanges } from "../targets/zero-ranges.ts";
import type { Usage } from "./usage.ts";
import { waitedMsOf } from "../sources/source-facts.ts";

/** Adds the checks to the totals, so that `done` never falls, and reaches `total` only at the end. */
export function withChecks(progress: Progress, checking: Progress["checking"]): Progress {
  if (checking === undefined) return progress;
  const { done, total = done } = progress;
  return { ...progress, done: done + checking.done, total: total + checking.total, checking };
}

export class Meter {
  /** Set while the finished disk is read for its encoder, and not for a check. */
  isEncoding = false;
  /** Names a long step that moves no bytes to the target. */
  waitingFor: string | undefined;
  readonly #source: Source;
  readonly #zeros: ZeroRanges | undefined;
  #counted: CountedStream | undefined;
  #image: { readonly timed: CountedStream; readonly waitedBeforeMs: number } | undefined;
  #disk: { readonly outlet: DiskOutlet; dataBytes: number; expected: number; share: number } | undefined;
  #streamLength: number | undefined;
  #reached = 0;
  #checks: { done: number; readonly total: number } | undefined;
  #pool: JobPool | undefined;
  readonly #targetMs = { zero: 0, flush: 0 };
  readonly #clock = startProcessClock();
  readonly #pendingWrites: PendingWrites;
  /** Those of earlier runs on the same target. */
  readonly #earlierPausesMs: number;

  constructor(source: Source, zeros: ZeroRanges | undefined, pendingWrites: PendingWrites) {
    this.#pendingWrites = pendingWrites;
    this.#earlierPausesMs = pendingWrites.allPausesMs;
    this.#zeros = zeros;
    this.#source = source;
  }

  /** Counts the source's bytes as stored, before any decompression. @param length given if only a part is read */
  countSource(stream: ByteStream, length?: number): ByteStream {
    this.#streamLength = length;
    return (this.#counted = new CountedStream(stream));
  }

  /**
   * Times the reads of the unwrapped stream. Subtracting the time spent waiting for the source gives the time spent on
   * unwrapping.
   */
  timeImage(stream: ByteStream): ByteStream {
    this.#image = { timed: new CountedStream(stream), waitedBeforeMs: this.sourceWaitMs };
    return this.#image.timed;
  }

  /**
   * From now on, measures progress in bytes of the disk instead of the source. Returns a wrapper of `outlet` that
   * subtracts holes and zeros from the progress total.
   */
  countDisk(outlet: DiskOutlet, virtualSize: number): DiskOutlet {
    const disk = (this.#disk = { outlet, dataBytes: virtualSize, expected: Infinity, share: 0 });
    return {
      ...outlet,
      estimateData: (dataBytes) => void (disk.expected = Math.ceil(dataBytes)),
      zero(offset, length) {
        disk.dataBytes -= length;
        outlet.zero(offset, length);
      },
      hole(offset, length) {
        disk.dataBytes -= length;
        outlet.hole(offset, length);
      },
    };
  }

  countJobs(pool: JobPool): JobPool {
    return (this.#pool = pool);
  }

  /** Times work on the target that no job does. `zero` includes allocating. */
  async timeTarget(kind: "zero" | "flush", work: () => Promise<void> | void): Promise<void> {
    const started = performance.now();
    await work();
    this.#targetMs[kind] += performance.now() - started;
  }

  /** Records the highest disk offset that a streamed image has reached. */
  reach(offset: number): void {
    this.#reached = Math.max(this.#reached, offset);
  }

  /** Announces that verifying, hashing and encoding will read so many bytes of the finished disk. */
  expectChecks(total: number): void {
    if (total > 0) this.#checks = { done: 0, total };
  }

  countChecked(bytes: number): void {
    if (this.#checks !== undefined) this.#checks.done += bytes;
  }

  get checking(): Progress["checking"] {
    return this.#checks && { ...this.#checks, ...(this.isEncoding && { encoding: true }) };
  }

  /** The progress of copying, zeroing and checking. */
  progress(phase: Phase): Progress {
    const copying = this.copyProgress(phase);
    const dataBytes = (this.#pool?.counters.bytesWritten ?? 0) + (this.#disk?.outlet.ledger?.skippedBytes ?? 0);
    // A stream of unknown length has ended by the time that its holes are zeroed.
    const total = copying.total ?? (phase === "Resize" || phase === "Complete" ? copying.done : undefined);
    const { waitingFor } = this;
    const copied = { ...copying, total, ...(waitingFor && { waitingFor }), ...this.#pendingWrites.progress };
    return withChecks(this.#zeros?.addTo(copied, dataBytes) ?? copied, this.checking);
  }

  copyProgress(phase: Phase): Progress {
    const { size, capacity, decodedSize } = this.#source;
    // A source such as a vSphere export states the disk's size (`capacity`) but not its own length. Its data arrives in
    // disk order, so the disk offset reached shows the progress.
    if (this.#disk === undefined && size === undefined && capacity !== undefined) {
      return { phase, done: this.#reached, total: capacity };
    }
    if (this.#disk === undefined && size === undefined && decodedSize !== undefined) {
      return { phase, done: Math.min(this.#image?.timed.bytes ?? 0, decodedSize), total: decodedSize };
    }
    if (this.#disk === undefined) {
      const total = this.#source.transferred?.().total ?? this.#streamLength ?? size;
      return { phase, ...(this.#source.dataProgress?.() ?? { done: this.streamedBytes ?? 0, total }) };
    }
    const disk = this.#disk;
    const { bytesWritten, bytesZeroed } = disk.outlet.pool.counters;
    const done = bytesWritten + bytesZeroed + (disk.outlet.ledger?.skippedBytes ?? 0);
    // The estimated total may grow, but it is capped so that the percentage done never falls.
    const estimate = Math.min(disk.expected, disk.share > 0 ? Math.floor(done / disk.share) : Infinity);
    const total = Math.max(0, Math.min(disk.dataBytes, estimate));
    disk.share = Math.min(1, done / total);
    return { phase, done: Math.min(total, done), total };
  }

  /** The bytes received from the source so far. Undefined if the source is not read as a stream. */
  get streamedBytes(): number | undefined {
    return this.#source.transferred?.().bytes ?? this.#counted?.bytes;
  }

  get resumes(): number {
    return this.#source.resumes?.() ?? 0;
  }

  /** Read it while the run's threads are alive, because the kernel forgets the times of a thread that has ended. */
  usage(): Usage {
    const { idleMs, ...clock } = this.#clock();
    const totals = this.#pool?.counters ?? newCounters();
    const threads = this.#pool?.threads ?? 1;
    const { zero: zeroMs, flush: flushMs } = this.#targetMs;
    // A thread counts a write only once it returns, and no job counts the waits for temporary files and checkpoints.
    const { pauseMs } = this.#pendingWrites;
    const pausesMs = this.#pendingWrites.allPausesMs - this.#earlierPausesMs;
    const { unwrapMs } = this;
    const { path } = this.#source;
    const isLocal = path !== undefined && path !== STDIN_PATH;
    const streamReadMs = isLocal ? this.sourceWaitMs : 0;
    // A read also stays pending while this thread decrypts, decodes or writes, which is no fault of the source.
    const sourceWaitMs = isLocal ? 0 : Math.min(this.sourceWaitMs, Math.max(0, idleMs - pausesMs));
    const { readMs, decodeMs, zeroSearchMs, compressMs, writeMs } = totals;
    return {
      bytesRead: this.streamedBytes ?? totals.bytesRead,
      bytesWritten: totals.bytesWritten,
      bytesFilled: this.#zeros ? this.#zeros.filledBytes + this.#zeros.writtenBytes : 0,
      longestPauseMs: this.#pendingWrites.longestPauseMs,
      stages: {
        sourceWaitMs,
        readMs: readMs + streamReadMs,
        unwrapMs,
        decodeMs,
        zeroSearchMs,
        compressMs,
        writeMs: writeMs + zeroMs + pauseMs,
        flushMs,
      },
      times: {
        ...clock,
        unwrapMs,
        // What the jobs of a remote source read is a temporary file.
        sourceMs: isLocal ? streamReadMs + readMs / threads : sourceWaitMs,
        targetMs: Math.max(pausesMs, writeMs + zeroMs + flushMs + pauseMs),
        flushMs,
      },
    };
  }

  get sourceWaitMs(): number {
    return waitedMsOf(this.#source, this.#counted?.waitedMs);
  }

  get unwrapMs(): number {
    if (this.#image === undefined) return 0;
    return Math.max(0, this.#image.timed.waitedMs - (this.sourceWaitMs - this.#image.waitedBeforeMs));
  }
}
