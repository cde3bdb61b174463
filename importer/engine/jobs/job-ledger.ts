/**
 * Tracks which jobs of a resumable import are done, saves checkpoints, and skips what an earlier run has finished.
 *
 * A resumed run usually plans the same jobs in the same order, so a checkpoint need only count the finished jobs. It also
 * holds two hashes. A hash of those jobs' extents proves that a resumed run has planned the same jobs. A hash of their
 * data, which a resumed run reads back from the target, proves that nothing else has written to the disk.
 */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { asError, SourceError } from "../../errors.ts";
import { splitZeros } from "../../io/zero-search.ts";
import { ChangeSignal } from "../../system/change-signal.ts";
import { BATCHED_VERSION, type Checkpoint, type CheckpointStore } from "../../targets/checkpoint-store.ts";
import { BOOT_AREA, type BareTarget } from "../../targets/target.ts";
import type { DiskSums } from "../disk-sums.ts";
import { ITEM, ITEM_FIELDS, itemField, MIN_ZERO_RANGE, type FileJob } from "./job.ts";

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
  /**
   * The CRC of the data that an earlier run wrote for this job. Set only if the job is downloaded again, to check that
   * the source still has the same data.
   */
  readonly keptCrc: number | undefined;
  result?: { readonly crc: number | undefined };
}

export interface LedgerOptions {
  readonly store: CheckpointStore;
  readonly restored: Checkpoint | undefined;
  readonly target: Pick<BareTarget, "kind" | "readAt" | "zeros">;
  readonly virtualSize: number;
  /** The disk's checksums for verification. The data of skipped jobs is read back from the target and added to them. */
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
  /**
   * Two hashes, chained over the CRC of each job's data. `#readBack` covers the jobs that were read back from the
   * target on resuming, and `#data` covers all finished jobs.
   */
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

  /**
   * Whether the restored checkpoint is of the older version that counts jobs planned in batches of extents. The import
   * must then plan its jobs in batches too, or the count would refer to other jobs.
   */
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
    // Download a sample of the already finished jobs again, and compare them with the target. A redirect or symlink may
    // now lead to a different file than in the earlier run, even though the ETag or date is the same.
    const isSample = Number.isInteger(Math.log2(jobs)) || jobs === restored?.jobs;
    const sums = isSample ? undefined : this.#options.sums;
    // Jobs at either end of the disk are not read back but redone: on a device, the disk's first and last MiB are
    // zeroed whenever an import starts.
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

  /**
   * Whether the job may be downloaded now, without getting more than MAX_UNSAVED bytes ahead of the last checkpoint.
   * @throws if saving a checkpoint has failed, or if a job that was downloaded again differed from the target
   */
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
   * Tells the target to zero the long stretches of zeros in `kept`, which is data read back from the target. The
   * earlier run may have left them unwritten because they already read as zeros, and unwritten blocks may not stay
   * zero.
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
