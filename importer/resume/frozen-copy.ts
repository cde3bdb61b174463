/**
 * Saves the progress of copying a disk that a hypervisor has frozen, and continues from it.
 *
 * Such a disk arrives in order, so a checkpoint holds how many MiB are on stable storage, and where some of their data
 * lies. A later run compares those places of the source with the target, and then leaves the saved range alone.
 */
import { createHash } from "node:crypto";
import { alignDown, KIB, MIB } from "../../formats/helpers/bytes.ts";
import type { DiskOutlet } from "../engine/disk-outlet.ts";
import { asError } from "../errors.ts";
import type { PieceRange } from "../io/piece-queue.ts";
import type { FrozenDisk } from "../sources/source.ts";
import type { Checkpoint, CheckpointStore } from "../targets/checkpoint-store.ts";
import { BOOT_AREA, type BareTarget } from "../targets/target.ts";
import type { Piece } from "../targets/writer/disk-writer.ts";

/** Each checkpoint stops the copy briefly, so a large disk gets at most this many. */
const MAX_CHECKPOINTS = 1024;
const MIN_INTERVAL = 32 * MIB;

const SAMPLE_LENGTH = 64 * KIB;

/** These lie at equal distances, so that they also compare zeros. */
const SPREAD_SAMPLES = 16;

export class FrozenCopy {
  readonly size: number;
  /** What an earlier run has written. It never includes the disk's first or last MiB, which a device zeroes at each start. */
  #kept: PieceRange = { start: BOOT_AREA, end: BOOT_AREA };
  readonly #disk: FrozenDisk;
  readonly #target: BareTarget;
  readonly #store: CheckpointStore;
  #saving: Promise<void> | undefined;
  #failure: Error | undefined;

  private constructor(disk: FrozenDisk, target: BareTarget, store: CheckpointStore) {
    [this.size, this.#disk, this.#target, this.#store] = [disk.size, disk, target, store];
  }

  /** Call it before the source's stream is read. @throws SourceError, TargetError */
  static async open(disk: FrozenDisk, target: BareTarget, store: CheckpointStore): Promise<FrozenCopy> {
    const copy = new FrozenCopy(disk, target, store);
    const key = createHash("sha256").update(JSON.stringify([...disk.identity, disk.size]));
    // A device does not have the disk's first MiB yet, so the key stands in for a sample of it.
    key.update(await disk.read({ start: 0, end: Math.min(disk.size, SAMPLE_LENGTH) }));
    const saved = store.restore([key.digest("hex")], disk.size);
    if (saved !== undefined && !(await copy.#continueFrom(saved))) store.forget();
    return copy;
  }

  get keptBytes(): number {
    return this.#kept.end - this.#kept.start;
  }

  /** The source reports the kept range as zeros, and some of those may share a piece with data. */
  withoutKept(pieces: readonly Piece[]): Piece[] {
    const { start, end } = this.#kept;
    return pieces.flatMap((piece) => {
      const { offset, bytes } = piece;
      if (start === end || offset >= end) return piece;
      const before = { offset, bytes: bytes.subarray(0, Math.max(0, start - offset)) };
      return [before, { offset: end, bytes: bytes.subarray(end - offset) }].filter((part) => part.bytes.length > 0);
    });
  }

  /** Makes the outlet save checkpoints between its batches of extents. @param fail gets the error of a flush */
  saving(outlet: DiskOutlet, signal: AbortSignal, fail: (error: Error) => void): DiskOutlet {
    const { zeros } = this.#target;
    const interval = Math.max(MIN_INTERVAL, this.size / MAX_CHECKPOINTS);
    let [savedEnd, reached] = [this.#kept.end, 0];
    return {
      ...outlet,
      data(offset, length) {
        reached = offset + length;
        outlet.data(offset, length);
      },
      // A checkpoint covers the zeros too, so they cannot wait for the end.
      zero: (offset, length) => zeros.add(offset, length, true),
      settle: async () => {
        await outlet.settle();
        const end = alignDown(Math.min(reached, this.size - BOOT_AREA), MIB);
        if (end - savedEnd < interval || this.#saving !== undefined) return;
        savedEnd = end;
        await outlet.pool.drain();
        await zeros.sync(signal);
        this.#saving = this.#save(end)
          .catch((error: unknown) => fail((this.#failure = asError(error))))
          .finally(() => (this.#saving = undefined));
      },
    };
  }

  /** Waits for the last checkpoint. @throws TargetError if its flush failed, which the kernel reports only once */
  async finish(): Promise<void> {
    await this.#saving;
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #save(end: number): Promise<void> {
    const offsets = this.#disk.dataOffsets().filter((offset) => offset >= BOOT_AREA && offset < end);
    // Zeros alone would not show that a later run reads the same disk.
    if (offsets.length > 0) await this.#store.save({ jobs: end / MIB, plan: offsets.join(), data: "" });
  }

  async #continueFrom({ jobs, plan }: Checkpoint): Promise<boolean> {
    const kept = { start: BOOT_AREA, end: jobs * MIB };
    const spread = Array.from({ length: SPREAD_SAMPLES }, (_, at) =>
      alignDown(kept.start + (at * (kept.end - kept.start)) / SPREAD_SAMPLES, SAMPLE_LENGTH),
    );
    const offsets = [...plan.split(",").map(Number), ...spread];
    const isKept = (offset: number): boolean => Number.isInteger(offset) && offset >= kept.start && offset < kept.end;
    if (kept.end > this.size - BOOT_AREA || !offsets.every(isKept)) return false;
    const matches = await Promise.all(
      offsets.map(async (start) => {
        const exported = await this.#disk.read({ start, end: Math.min(kept.end, start + SAMPLE_LENGTH) });
        const stored = Buffer.alloc(exported.length);
        return this.#target.readAt(stored, start) === stored.length && stored.equals(exported);
      }),
    );
    if (matches.includes(false)) return false;
    this.#kept = kept;
    this.#disk.skip(kept);
    this.#target.zeros.keep([kept.start, kept.end]);
    return true;
  }
}
