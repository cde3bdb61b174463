/**
 * Live measurements of a run. Steps attach their counters; progress displays and the report sample them.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import type { DiskOutlet } from "../engine/disk-outlet.ts";
import { CountedStream } from "../io/counted-stream.ts";
import type { Phase, Progress } from "../phases.ts";
import type { Source } from "../sources/source.ts";

export class Meter {
  readonly #source: Source;
  #counted: CountedStream | undefined;
  #image: { readonly timed: CountedStream; readonly waitedBeforeMs: number } | undefined;
  #disk: { readonly outlet: DiskOutlet; dataBytes: number; expected: number; share: number } | undefined;
  #reached = 0;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Counts the source's bytes as stored, before any decompression. */
  countSource(stream: ByteStream): ByteStream {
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
      expect: (dataBytes) => void (disk.expected = Math.ceil(dataBytes)),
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

  /** Records the highest disk offset that a streamed image has reached. */
  reach(offset: number): void {
    this.#reached = Math.max(this.#reached, offset);
  }

  progress(phase: Phase): Progress {
    const { size, capacity } = this.#source;
    // A source such as a vSphere export states the disk's size (`capacity`) but not its own length. Its data arrives in
    // disk order, so the disk offset reached shows the progress.
    if (this.#disk === undefined && size === undefined && capacity !== undefined) {
      return { phase, done: this.#reached, total: capacity };
    }
    if (this.#disk === undefined) {
      return { phase, done: this.streamedBytes ?? 0, total: this.#source.transferred?.().total ?? this.#source.size };
    }
    const disk = this.#disk;
    const { bytesWritten, bytesZeroed } = disk.outlet.pool.totals();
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

  get sourceWaitMs(): number {
    return this.#source.transferred?.().waitedMs ?? this.#counted?.waitedMs ?? this.#source.download?.waitedMs ?? 0;
  }

  get unwrapMs(): number {
    if (this.#image === undefined) return 0;
    return Math.max(0, this.#image.timed.waitedMs - (this.sourceWaitMs - this.#image.waitedBeforeMs));
  }
}
