/**
 * Tracks which jobs of a resumable import are done, saves checkpoints, and skips what an earlier run has finished.
 *
 * An image always yields the same jobs in the same order, so a count describes the progress. A hash of the counted jobs
 * proves that they are the same.
 */
import { createHash } from "node:crypto";
import { MIB } from "../../formats/bytes.ts";
import { asError, SourceError } from "../errors.ts";
import { ChangeSignal } from "../system/change-signal.ts";
import type { Checkpoint, CheckpointStore } from "../targets/checkpoint-store.ts";
import { BOOT_AREA } from "../targets/target.ts";
import { ITEM, ITEM_FIELDS, itemField } from "./job.ts";
import type { FileJob } from "./job.ts";
import type { ZeroRanges } from "./zero-ranges.ts";

/** Bytes of the image between two checkpoints, at least. */
const SAVE_INTERVAL = 24 * MIB;

/** The download stays within this of the last checkpoint, which bounds what a restart fetches again. */
const MAX_UNSAVED = 96 * MIB;

export interface LedgerEntry extends Checkpoint {
  /** Bytes that this run downloads up to and including this job. */
  readonly bytes: number;
  isDone: boolean;
}

export interface LedgerOptions {
  readonly store: CheckpointStore;
  readonly restored: Checkpoint | undefined;
  readonly virtualSize: number;
  readonly zeros: ZeroRanges;
  readonly fail: (error: Error) => void;
}

export class JobLedger {
  /** Bytes of the disk that an earlier run has covered. */
  skippedBytes = 0;
  readonly #options: LedgerOptions;
  readonly #pending: LedgerEntry[] = [];
  readonly #changed = new ChangeSignal();
  #planned = { jobs: 0, plan: "", bytes: 0 };
  #done = this.#planned;
  #savedBytes = 0;
  #saving: Promise<void> | undefined;
  #failure: Error | undefined;

  constructor(options: LedgerOptions) {
    this.#options = options;
  }

  /**
   * Called for every job, in order.
   * @returns undefined if it can be skipped
   * @throws SourceError SOURCE_CHANGED if the checkpoint is of other jobs
   */
  add(job: FileJob): LedgerEntry | undefined {
    const { restored, virtualSize } = this.#options;
    const jobs = this.#planned.jobs + 1;
    const plan = createHash("sha256").update(this.#planned.plan).update(job.items).digest("hex");
    if (jobs === restored?.jobs && plan !== restored.plan) throw mismatch();
    const { length, touchesEnds } = coverage(job, virtualSize);
    // A device's ends are kept zero until the commit.
    const isSkipped = jobs <= (restored?.jobs ?? 0) && !touchesEnds;
    this.#planned = { jobs, plan, bytes: this.#planned.bytes + (isSkipped ? 0 : job.input.length) };
    if (isSkipped) {
      this.skippedBytes += length;
      return undefined;
    }
    const entry = { ...this.#planned, isDone: false };
    this.#pending.push(entry);
    return entry;
  }

  /** @throws what a save has failed with */
  admits(entry: LedgerEntry): boolean {
    if (this.#failure !== undefined) throw this.#failure;
    const isNext = entry === this.#pending[0] && this.#saving === undefined;
    return isNext || entry.bytes - this.#savedBytes <= MAX_UNSAVED;
  }

  changed(): Promise<void> {
    return this.#changed.next();
  }

  /** Called once the job's zero ranges are reported. */
  done(entry: LedgerEntry): void {
    entry.isDone = true;
    while (this.#pending[0]?.isDone === true) this.#done = this.#pending.shift() as LedgerEntry;
    this.#saveIfDue();
  }

  /** Called after the last job. @throws as `add`; TargetError */
  async finish(): Promise<void> {
    while (this.#saving !== undefined) await this.#saving;
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#planned.jobs < (this.#options.restored?.jobs ?? 0)) throw mismatch();
  }

  #saveIfDue(): void {
    const isDue = this.#done.bytes - this.#savedBytes >= SAVE_INTERVAL && this.#failure === undefined;
    if (isDue) this.#saving ??= this.#save(this.#done);
    this.#changed.notify();
  }

  async #save(done: Omit<LedgerEntry, "isDone">): Promise<void> {
    const { zeros, store, restored, fail } = this.#options;
    try {
      await zeros.apply();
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

function mismatch(): SourceError {
  return new SourceError("SOURCE_CHANGED", "the checkpoint does not match the image's tables", {
    context: { restart: "from-zero" },
  });
}
