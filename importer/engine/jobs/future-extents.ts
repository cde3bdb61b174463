/**
 * Extents whose bytes have not arrived yet, the lowest host offset first. They are packed into sorted groups
 * (ExtentRun), which are kept in a binary heap.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";
import { FormatError, REMEDY } from "../../../formats/errors.ts";
import { ExtentRun, RUN_EXTENTS } from "./extent-run.ts";
import type { DataExtent } from "./planner.ts";

/** The memory limit for waiting extents: enough for over 15 million, or a terabyte of scattered 64 KiB clusters. */
export const MAX_FUTURE_LENGTH = 160 * MIB;

/** The memory that an ExtentRun uses in addition to its packed bytes. */
const RUN_OVERHEAD = 384;

export class FutureExtents {
  /** The memory that the packed extents use, in bytes. */
  byteLength = 0;
  readonly #heap: ExtentRun[] = [];
  #added: DataExtent[] = [];

  get isEmpty(): boolean {
    return this.nextOffset === Infinity;
  }

  /** The lowest host offset of any waiting extent, or Infinity if none waits. @throws the same error as `add` */
  get nextOffset(): number {
    this.#pack();
    return this.#key(0);
  }

  /** @throws FormatError FORMAT_OUT_OF_BOUNDS above MAX_FUTURE_LENGTH */
  add(extent: DataExtent): void {
    if (this.#added.push(extent) === RUN_EXTENTS) this.#pack();
  }

  /** Removes and returns the extent with the lowest host offset. */
  take(): DataExtent {
    this.#pack();
    const [run] = this.#heap;
    if (run === undefined) throw new Error("no extent is waiting");
    const extent = run.current;
    if (!run.advance()) {
      this.byteLength -= run.byteLength + RUN_OVERHEAD;
      this.#swap(0, this.#heap.length - 1);
      this.#heap.pop();
    }
    this.#siftDown();
    return extent;
  }

  #pack(): void {
    if (this.#added.length === 0) return;
    const run = new ExtentRun(this.#added);
    this.#added = [];
    this.byteLength += run.byteLength + RUN_OVERHEAD;
    if (this.byteLength > MAX_FUTURE_LENGTH) {
      throw new FormatError(
        "FORMAT_OUT_OF_BOUNDS",
        `the image's tables list more than ${MAX_FUTURE_LENGTH / MIB} MiB of extents ahead of their data, too many for a stream`,
        { remedy: REMEDY.ranges },
      );
    }
    let at = this.#heap.push(run) - 1;
    for (; at > 0 && this.#key((at - 1) >> 1) > this.#key(at); at = (at - 1) >> 1) this.#swap((at - 1) >> 1, at);
  }

  #siftDown(): void {
    for (let at = 0; ;) {
      const child = 2 * at + (this.#key(2 * at + 2) < this.#key(2 * at + 1) ? 2 : 1);
      if (this.#key(at) <= this.#key(child)) return;
      this.#swap(at, child);
      at = child;
    }
  }

  #key(at: number): number {
    return at < this.#heap.length ? (this.#heap[at] as ExtentRun).hostOffset : Infinity;
  }

  #swap(a: number, b: number): void {
    const kept = this.#heap[a] as ExtentRun;
    this.#heap[a] = this.#heap[b] as ExtentRun;
    this.#heap[b] = kept;
  }
}
