/**
 * Compares a remote image with a local disk, byte for byte and without a temporary copy.
 *
 * The image is downloaded as for a conversion, in file order, and each job is compared instead of written. A difference
 * is known to be the first only when everything before it has arrived, and then the download stops.
 */
import { createBlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import type { BlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import type { DiskImage, Extent } from "../../../formats/disk-format.ts";
import { copyBytes } from "../../../formats/helpers/bytes.ts";
import { endOf } from "../../io/pieces.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { EventLoopYielder, interruptible } from "../../system/event-loop-yielder.ts";
import { copyDisk } from "../copy-disk.ts";
import type { CopyOutlet } from "../disk-outlet.ts";
import { ExtentReader } from "../disk-reader.ts";
import type { DiskPiece, DiskReader } from "../disk-reader.ts";
import { firstDifference } from "../first-difference.ts";
import { ITEM_FIELDS, itemExtent } from "../jobs/job.ts";
import type { Job } from "../jobs/job.ts";
import { Coverage } from "./coverage.ts";

/** Holes are compared last, because reading them from a device would leave the connection idle. So many may wait. */
const MAX_WAITING_HOLES = 65_536;

/** Ends the download when the rest cannot change the result. */
class Decided extends Error {}

/** Extents that follow each other on the disk, so that the local disk is read in long pieces. */
interface Run {
  readonly start: number;
  end: number;
  /** Empty for a hole. */
  readonly extents: Extent[];
}

export class RemoteComparison implements Disposable {
  readonly #local: DiskReader;
  readonly #signal: AbortSignal;
  readonly #decoder: BlockDecoder;
  readonly #remote: ExtentReader;
  readonly #yielder = new EventLoopYielder();
  readonly #holes: Run[] = [];
  readonly #inline: Extent[] = [];
  /** The bytes of the job that is being compared. */
  #input: { readonly offset: number; readonly bytes: Uint8Array } = { offset: 0, bytes: new Uint8Array(0) };
  /** Several connections deliver jobs, but the readers serve one at a time. */
  #turn: Promise<void> = Promise.resolve();
  /** Nothing from this offset on matters. Each difference lowers it. */
  #limit = Infinity;

  constructor(local: DiskReader, decoders: DecoderChoice, signal: AbortSignal) {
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
    const seen = new Coverage(size);
    this.#limit = end;
    try {
      await copyDisk(image, file, this.#outlet(seen), this.#signal);
      if (seen.end < size) throw new Error(`the comparison has missed bytes after offset ${seen.end}`);
    } catch (error) {
      if (!(error instanceof Decided)) throw error;
    } finally {
      // Other connections may still deliver jobs, which must not use the readers any more.
      await this.#inTurn(() => Promise.reject(new Decided())).catch(() => undefined);
    }
    await this.#compare([...runsOf(this.#inline), ...this.#holes, { start: size, end, extents: [] }]);
    return this.#limit < end ? this.#limit : undefined;
  }

  [Symbol.dispose](): void {
    this.#decoder.close();
  }

  #outlet(seen: Coverage): CopyOutlet {
    const hole = (start: number, length: number): void => {
      this.#holes.push({ start, end: start + length, extents: [] });
      seen.add(start, start + length);
    };
    return {
      pool: {
        isInline: false,
        expectDecoding: () => undefined,
        submit: async (job, done) => {
          await this.#inTurn(() => this.#compareJob(job, seen));
          done?.({ zeroRanges: new Float64Array(0) });
        },
        waitForJob: () => Promise.resolve(false),
        drain: () => this.#turn,
      },
      data: () => undefined,
      jobDone: () => undefined,
      zero: hole,
      hole,
      inline: (bytes, offset) => {
        const { length } = bytes;
        this.#inline.push({ kind: "data", offset, length, stored: { encoding: "inline", bytes: Buffer.from(bytes) } });
        seen.add(offset, offset + length);
      },
      settle: () =>
        this.#inTurn(async () => {
          await this.#compare(runsOf(this.#inline.splice(0)));
          if (this.#holes.length > MAX_WAITING_HOLES) await this.#compare(this.#holes.splice(0));
        }),
    };
  }

  /** After a failure, later work is not started, and fails in the same way. */
  #inTurn(work: () => Promise<void>): Promise<void> {
    return (this.#turn = this.#turn.then(work));
  }

  async #compareJob({ input, items }: Job, seen: Coverage): Promise<void> {
    if (input.kind !== "downloaded") throw new Error("the image is not remote");
    this.#input = input;
    const runs = runsOf(Array.from({ length: items.length / ITEM_FIELDS }, (_, row) => itemExtent(items, row)));
    await this.#compare(runs);
    for (const { start, end } of runs) seen.add(start, end);
    if (seen.end >= this.#limit) throw new Decided();
  }

  async #compare(runs: readonly Run[]): Promise<void> {
    for (const { start, end: runEnd, extents } of runs) {
      const end = Math.min(runEnd, this.#limit);
      if (start >= end) continue;
      await this.#yielder.due();
      await using remote = this.#decode(extents);
      await using local = interruptible(this.#local.pieces(start, end), this.#signal);
      const at = await firstDifference(remote, local, end - start);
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

function runsOf(extents: readonly Extent[]): Run[] {
  const runs: Run[] = [];
  for (const extent of extents) {
    let run = runs.at(-1);
    if (run?.end !== extent.offset) runs.push((run = { start: extent.offset, end: extent.offset, extents: [] }));
    run.extents.push(extent);
    run.end = endOf(extent);
  }
  return runs;
}
