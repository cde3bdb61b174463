/**
 * Compares a remote image with a local disk, byte for byte and without a temporary copy.
 *
 * The image is downloaded as for a conversion, in file order, and each job is compared instead of written. Once a
 * difference is found, only the jobs that could hold an earlier difference are still downloaded.
 */
import type { DiskPiece } from "../../io/range-reader.ts";
import { createBlockDecoder, type BlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import type { DiskImage, Extent } from "../../../formats/disk-format.ts";
import { copyBytes, MIB } from "../../../formats/helpers/bytes.ts";
import { Interrupted } from "../../errors.ts";
import { endOf } from "../../io/pieces.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { EventLoopYielder, interruptible } from "../../system/event-loop-yielder.ts";
import type { CopyOutlet } from "../disk-outlet.ts";
import { ExtentReader, type DiskReader } from "../../io/disk-reader.ts";
import { firstDifference } from "../first-difference.ts";
import { ITEM, ITEM_FIELDS, itemExtent, itemField, type Job } from "../jobs/job.ts";
import { RemoteCopier } from "./copy-remote-disk.ts";

/** This much of each hole is compared immediately. The rest waits, since reading it would leave the connection idle. */
const EARLY_HOLE_LENGTH = MIB;
const MAX_WAITING_HOLES = 65_536;

/** Extents that follow each other on the disk, so that the local disk is read in long pieces. */
interface DiskRange {
  readonly start: number;
  end: number;
  /** Empty for a hole. */
  readonly extents: Extent[];
}

export class RemoteComparison implements Disposable {
  readonly #local: Pick<DiskReader, "pieces">;
  readonly #signal: AbortSignal;
  readonly #decoder: BlockDecoder;
  readonly #remote: ExtentReader;
  readonly #yielder = new EventLoopYielder();
  /** The ranges that need no download: those to compare next, and the holes to compare last. */
  readonly #due: DiskRange[] = [];
  readonly #holes: DiskRange[] = [];
  #comparedBytes = 0;
  /** The bytes of the job that is being compared. */
  #input: { readonly offset: number; readonly bytes: Uint8Array } = { offset: 0, bytes: new Uint8Array(0) };
  /** Several connections deliver jobs, but the readers serve one at a time. */
  #turn: Promise<void> = Promise.resolve();
  /** Nothing from this offset on matters. Each difference lowers it. */
  #limit = Infinity;

  constructor(local: Pick<DiskReader, "pieces">, decoders: DecoderChoice, signal: AbortSignal) {
    this.#local = local;
    this.#signal = signal;
    this.#decoder = createBlockDecoder(decoders);
    this.#remote = new ExtentReader({ readAt: (into, offset) => this.#readInput(into, offset) }, this.#decoder);
  }

  /**
   * The offset of the first differing byte before `end`. The shorter disk is padded with zeros.
   * @throws FormatError, SourceError, Interrupted
   */
  async firstDifference(image: DiskImage, file: RandomAccess, end: number): Promise<number | undefined> {
    const size = image.virtualSize ?? 0;
    this.#limit = end;
    try {
      await new RemoteCopier(file, this.#outlet(), this.#signal).copy(image);
      await this.#turn;
    } finally {
      // After a failure, other connections may still deliver jobs, which must not use the readers any more.
      await this.#inTurn(() => Promise.reject(new Interrupted())).catch(() => undefined);
    }
    await this.#compare([...this.#due, ...this.#holes]);
    if (this.#comparedBytes < Math.min(size, this.#limit))
      throw new Error("the comparison has missed a part of the disk");
    await this.#compare([{ start: size, end, extents: [] }]);
    return this.#limit < end ? this.#limit : undefined;
  }

  [Symbol.dispose](): void {
    this.#decoder.close();
  }

  #outlet(): CopyOutlet {
    const hole = (start: number, length: number): void => {
      const split = start + Math.min(length, EARLY_HOLE_LENGTH);
      this.#due.push({ start, end: split, extents: [] });
      if (split < start + length) this.#holes.push({ start: split, end: start + length, extents: [] });
    };
    return {
      pool: {
        submit: async (job, done) => {
          await this.#inTurn(() => this.#compareJob(job));
          done?.({ zeroRanges: [] });
        },
        waitForJob: () => Promise.resolve(false),
      },
      skipsFrom: (offset) => offset >= this.#limit,
      data: () => undefined,
      jobDone: () => undefined,
      zero: hole,
      hole,
      inline: (bytes, offset) => {
        const stored = { encoding: "inline", bytes } as const;
        this.#due.push(...rangesOf([{ kind: "data", offset, length: bytes.length, stored }]));
      },
      settle: () =>
        this.#inTurn(async () => {
          await this.#compare(this.#due.splice(0));
          if (this.#holes.length > MAX_WAITING_HOLES) await this.#compare(this.#holes.splice(0));
        }),
    };
  }

  /** After a failure, later work is not started, and fails in the same way. */
  #inTurn(work: () => Promise<void>): Promise<void> {
    return (this.#turn = this.#turn.then(work));
  }

  async #compareJob({ bytes, items, positions }: Job): Promise<void> {
    this.#input = { bytes, offset: itemField(items, 0, ITEM.storedAt) - (positions[0] as number) };
    const ranges = rangesOf(Array.from({ length: items.length / ITEM_FIELDS }, (_, row) => itemExtent(items, row)));
    await this.#compare(ranges);
  }

  async #compare(ranges: readonly DiskRange[]): Promise<void> {
    for (const { start, end: rangeEnd, extents } of ranges) {
      const end = Math.min(rangeEnd, this.#limit);
      if (start >= end) continue;
      await this.#yielder.due();
      await using remote = this.#decode(extents);
      await using local = interruptible(this.#local.pieces(start, end), this.#signal);
      const at = await firstDifference(remote, local, end - start);
      this.#comparedBytes += end - start;
      if (at !== undefined) this.#limit = start + at;
    }
  }

  async *#decode(extents: readonly Extent[]): AsyncGenerator<DiskPiece> {
    for (const extent of extents) yield* this.#remote.pieces(extent);
  }

  #readInput(into: Uint8Array, hostOffset: number): number {
    const at = hostOffset - this.#input.offset;
    const bytes = this.#input.bytes.subarray(at, at + into.length);
    copyBytes(into, bytes);
    return bytes.length;
  }
}

function rangesOf(extents: readonly Extent[]): DiskRange[] {
  const ranges: DiskRange[] = [];
  for (const extent of extents) {
    let range = ranges.at(-1);
    if (range?.end !== extent.offset) ranges.push((range = { start: extent.offset, end: extent.offset, extents: [] }));
    range.extents.push(extent);
    range.end = endOf(extent);
  }
  return ranges;
}
