/**
 * Tracks which jobs of a resumable import are done, saves checkpoints, and skips what an earlier run has finished.
 *
 * An image always yields the same jobs in the same order, so a count describes the progress. A hash of the counted jobs
 * proves that a resumed run has planned the same jobs. A hash of their data, which is read back, proves that nothing
 * else has written to the disk.
 */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { MIB } from "../../../formats/bytes.ts";
import { asError, SourceError } from "../../errors.ts";
import { splitZeros } from "../../io/zero-search.ts";
import { ChangeSignal } from "../../system/change-signal.ts";
import { BATCHED_VERSION } from "../../targets/checkpoint-store.ts";
import type { Checkpoint, CheckpointStore } from "../../targets/checkpoint-store.ts";
import { BOOT_AREA } from "../../targets/target.ts";
import type { Target } from "../../targets/target.ts";
import type { DiskSums } from "../disk-sums.ts";
import { MIN_ZERO_RANGE } from "./executor.ts";
import { ITEM, ITEM_FIELDS, itemField } from "./job.ts";
import type { FileJob } from "./job.ts";

/** The minimum number of image bytes between two checkpoints. */
const SAVE_INTERVAL = 24 * MIB;

/** The download runs at most this many bytes ahead of the last checkpoint, which bounds what a restart refetches. */
const MAX_UNSAVED = 96 * MIB;

interface Position extends Omit<Checkpoint, "data" | "version"> {
  /** Bytes that this run downloads up to and including this job. */
  readonly bytes: number;
}

export interface LedgerEntry extends Position {
  readonly needsCrc: boolean;
  /** The CRC of the job's data on the target. Set if an earlier run finished the job and it is refetched as a check. */
  readonly keptCrc: number | undefined;
  result?: { readonly crc: number | undefined };
}

export interface LedgerOptions {
  readonly store: CheckpointStore;
  readonly restored: Checkpoint | undefined;
  readonly target: Pick<Target, "kind" | "readAt" | "zeros">;
  readonly virtualSize: number;
  /** Receives the data of skipped jobs, read back from the target, for verification. */
  readonly sums?: DiskSums | undefined;
  readonly signal: AbortSignal;
  readonly fail: (error: Error) => void;
}

export class JobLedger {
  /** Bytes of the disk that were skipped because an earlier run has written them. */
  skippedBytes = 0;
  readonly #options: LedgerOptions;
  readonly #pending: LedgerEntry[] = [];
  readonly #changed = new ChangeSignal();
  readonly #buffer = Buffer.allocUnsafeSlow(MIB);
  #planned: Position = { jobs: 0, plan: "", bytes: 0 };
  #done = this.#planned;
  /** `#readBack` hashes the data of the jobs that were read back, and `#data` that of all finished jobs. */
  #readBack = "";
  #data: string;
  #keptZeros = { start: 0, end: 0 };
  #savedBytes = 0;
  #saving: Promise<void> | undefined;
  #failure: Error | undefined;

  constructor(options: LedgerOptions) {
    this.#options = options;
    this.#data = options.restored?.data ?? "";
  }

  /** Whether the restored checkpoint counts jobs planned in batches. The import must then plan the same way. */
  get countsBatches(): boolean {
    return this.#options.restored?.version === BATCHED_VERSION;
  }

  /** Whether the restored checkpoint covers the next job, whose data is then read back from the target. */
  get isReadingBack(): boolean {
    return this.#planned.jobs < (this.#options.restored?.jobs ?? 0);
  }

  /**
   * Registers a job. Must be called for every job, in order.
   * @returns undefined if the job can be skipped
   * @throws SourceError SOURCE_CHANGED if the checkpoint does not match the jobs or the data on the target
   */
  add(job: FileJob): LedgerEntry | undefined {
    const { restored, virtualSize } = this.#options;
    const jobs = this.#planned.jobs + 1;
    const plan = chained(this.#planned.plan, job.items);
    const { length, touchesEnds } = coverage(job, virtualSize);
    // A sample of the finished jobs is downloaded again and compared: by now, a redirect or symlink may lead to another
    // file with the same validator.
    const isSample = Number.isInteger(Math.log2(jobs)) || jobs === restored?.jobs;
    const sums = isSample ? undefined : this.#options.sums;
    // Jobs at either end of the disk are not read back, because a device keeps its ends zeroed until the commit.
    const keptCrc = this.isReadingBack && !touchesEnds ? this.#crcOnTarget(job, sums) : undefined;
    if (keptCrc !== undefined) this.#readBack = chained(this.#readBack, String(keptCrc));
    if (jobs === restored?.jobs && plan !== restored.plan) throw mismatch("the image's tables");
    if (jobs === restored?.jobs && this.#readBack !== restored.data) throw mismatch("the data on the target");
    const isSkipped = keptCrc !== undefined && !isSample;
    this.#planned = { jobs, plan, bytes: this.#planned.bytes + (isSkipped ? 0 : job.input.length) };
    if (isSkipped) {
      this.skippedBytes += length;
      return undefined;
    }
    const entry = { ...this.#planned, needsCrc: !touchesEnds, keptCrc };
    this.#pending.push(entry);
    return entry;
  }

  /** Whether the job may be downloaded now, within MAX_UNSAVED. @throws the error of a failed save or comparison */
  admits(entry: LedgerEntry): boolean {
    if (this.#failure !== undefined) throw this.#failure;
    const isNext = entry === this.#pending[0] && this.#saving === undefined;
    return isNext || entry.bytes - this.#savedBytes <= MAX_UNSAVED;
  }

  changed(): Promise<void> {
    return this.#changed.next();
  }

  /** Marks a job as finished. Call it after the job's zero ranges have been reported to the target. */
  done(entry: LedgerEntry, crc: number | undefined): void {
    entry.result = { crc };
    if (entry.keptCrc !== undefined && entry.keptCrc !== crc)
      this.#options.fail((this.#failure ??= mismatch("the image's data")));
    for (let next = this.#pending[0]; next?.result !== undefined; next = this.#pending[0]) {
      if (next.needsCrc && next.keptCrc === undefined) this.#data = chained(this.#data, String(next.result.crc));
      this.#done = this.#pending.shift() as LedgerEntry;
    }
    this.#saveIfDue();
  }

  /** Called after the last job. @throws the same errors as `add`; TargetError */
  async finish(): Promise<void> {
    while (this.#saving !== undefined) await this.#saving;
    if (this.#failure !== undefined) throw this.#failure;
    if (this.isReadingBack) throw mismatch("the image's tables");
  }

  #crcOnTarget({ items }: FileJob, sums: DiskSums | undefined): number {
    let crc = 0;
    for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
      const [offset, length] = [itemField(items, row, ITEM.offset), itemField(items, row, ITEM.length)];
      for (let at = 0; at < length; at += this.#buffer.length) {
        const into = this.#buffer.subarray(0, length - at);
        const kept = into.subarray(0, this.#options.target.readAt(into, offset + at));
        crc = crc32(kept, crc);
        sums?.add(kept, offset + at);
        if (this.#options.target.kind === "block-device") this.#zeroAgain(kept, offset + at);
      }
    }
    return crc;
  }

  /**
   * Has the device zero the long runs of zeros in `kept` again. The earlier run may have read these zeros without
   * writing them, if it was decant 0.4.0 or had other options.
   */
  #zeroAgain(kept: Uint8Array, offset: number): void {
    splitZeros(kept, offset, (from, to, isZero) => {
      if (!isZero) return;
      const start = this.#keptZeros.end === offset + from ? this.#keptZeros.start : offset + from;
      const end = offset + to;
      this.#keptZeros = { start, end };
      if (end - start >= MIN_ZERO_RANGE) this.#options.target.zeros.add(start, end - start);
    });
  }

  #saveIfDue(): void {
    const isDue = this.#done.bytes - this.#savedBytes >= SAVE_INTERVAL && this.#failure === undefined;
    if (isDue) this.#saving ??= this.#save({ ...this.#done, data: this.#data });
    this.#changed.notify();
  }

  async #save(done: Position & Checkpoint): Promise<void> {
    const { target, store, restored, signal, fail } = this.#options;
    try {
      await target.zeros.sync(signal);
      if (done.jobs > (restored?.jobs ?? 0)) await store.save(done);
      this.#savedBytes = done.bytes;
    } catch (error) {
      fail((this.#failure = asError(error)));
    }
    this.#saving = undefined;
    this.#saveIfDue();
  }
}

function coverage({ items }: FileJob, virtualSize: number): { readonly length: number; readonly touchesEnds: boolean } {
  let length = 0;
  let touchesEnds = false;
  for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
    const [offset, count] = [itemField(items, row, ITEM.offset), itemField(items, row, ITEM.length)];
    length += count;
    touchesEnds ||= offset < BOOT_AREA || offset + count > virtualSize - BOOT_AREA;
  }
  return { length, touchesEnds };
}

function chained(hash: string, next: string | Float64Array): string {
  return createHash("sha256").update(hash).update(next).digest("hex");
}

function mismatch(what: string): SourceError {
  return new SourceError("SOURCE_CHANGED", `the checkpoint does not match ${what}`, {
    context: { restart: "from-zero" },
  });
}
