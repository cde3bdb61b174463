/**
 * Copies a stream to a target. It runs the format's scan and writes each byte once its disk offset is known. Bytes that
 * arrive before their table are kept in a store, the `Hold`, until then.
 *
 * Extents that the scan reports before their data arrives wait in a heap, ordered by host offset. For an extent that is
 * reported after its data, the data is taken from the most recent read buffers (slots) or from the `Hold`. After the
 * scan the stream is still read to its end, so that a decompressor that feeds it verifies its final checksum.
 *
 * Stream decoders run on the main thread, because handing a slot to another thread costs nearly as much as decoding it.
 */
import { aliasCheck } from "../../../formats/parsing/alias-check.ts";
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { hex, isZero } from "../../../formats/helpers/bytes.ts";
import type { DiskImage, Extent, Need, Parsing } from "../../../formats/disk-format.ts";
import { FormatError, REMEDY } from "../../../formats/errors.ts";
import { Interrupted } from "../../errors.ts";
import { EventLoopYielder } from "../../system/event-loop-yielder.ts";
import { checkFulfilled, checkNeed } from "../../io/drive-parser.ts";
import type { DiskOutlet } from "../disk-outlet.ts";
import { FutureExtents } from "../jobs/future-extents.ts";
import { Hold } from "./hold.ts";
import type { Spill } from "../../io/spill.ts";
import { MIN_ZERO_RANGE } from "../jobs/job.ts";
import { SLOT_LENGTH, type Slab } from "../jobs/slab.ts";
import { StreamBuffer, MAX_SHARED_TAIL, type LiveSlot } from "./stream-buffer.ts";
import { StreamJobs, type Pending } from "./stream-jobs.ts";
import { StreamZeroAhead } from "./zero-ahead.ts";
import type { DataExtent } from "../jobs/planner.ts";

/**
 * The longest compressed cluster or grain that is buffered while its last bytes are still to arrive. It allows for a 2
 * MiB qcow2 cluster that did not shrink.
 */
const MAX_ENCODED_LENGTH = 2 * 1024 * 1024 + 64 * 1024;

export class StreamCopier {
  readonly #buffer: StreamBuffer;
  readonly #slab: Slab;
  readonly #hold: Hold;
  readonly #zeroAhead: StreamZeroAhead;
  #outlet: DiskOutlet | undefined;
  #scan: ReturnType<DiskImage["scan"]> | undefined;
  #step: ReturnType<ReturnType<DiskImage["scan"]>["next"]> | undefined;
  #checkAliases: ((extent: Extent) => void) | undefined;
  readonly #future = new FutureExtents();
  /** Encoded extents that have arrived only in part. */
  #incomplete: DataExtent[] = [];
  readonly #jobs: StreamJobs;
  readonly #yielder = new EventLoopYielder();
  #closed = false;

  constructor(stream: ByteStream, slab: Slab, openSpill: () => Spill | Promise<Spill>) {
    this.#slab = slab;
    this.#hold = new Hold(openSpill);
    this.#buffer = new StreamBuffer(stream, slab, this.#hold);
    this.#jobs = new StreamJobs(this.#buffer, slab, () => this.#out);
    this.#zeroAhead = new StreamZeroAhead(this.#buffer, slab, () => this.#jobs.waitForSlot());
  }

  get spilledBytes(): number {
    return this.#hold.spilledBytes;
  }

  /** Bytes of the stream read so far. */
  get position(): number {
    return this.#buffer.position;
  }

  /** Drops the spill file, and makes a running copy throw `Interrupted` at its next step. */
  close(): void {
    this.#closed = true;
    this.#hold.close();
  }

  /** Runs a parser, such as a format's `open`, on the stream. The bytes that it reads can be read again by `copy`. */
  async drive<T>(parsing: Parsing<T>): Promise<T> {
    let step = parsing.next();
    while (step.done !== true) step = parsing.next(await this.#fulfil(step.value));
    return step.value;
  }

  /**
   * Reads the stream to its end, and writes all data whose disk offset becomes known along the way.
   * @returns `spilled` if the scan still needs bytes from the spill file, so that `finish` must follow; else `placed`
   */
  async copy(image: DiskImage, outlet: DiskOutlet): Promise<"placed" | "spilled"> {
    this.#outlet = outlet;
    this.#checkAliases = aliasCheck(image);
    this.#scan = image.scan(() => this.#buffer.position);
    this.#buffer.mergesZeros = image.virtualSize === undefined;
    this.#step = this.#scan.next();
    while (!(await this.#scanned()) && !(this.#buffer.ended && this.spilledBytes > 0));
    if (this.#step.done !== true) return "spilled";
    await this.finish();
    return "placed";
  }

  /** Runs the scan to its end. Returns the virtual size once the whole stream is read and every job has succeeded. */
  async finish(): Promise<number> {
    while (!(await this.#scanned()));
    this.#buffer.holding = false;
    while (await this.#advance());
    await this.#placeIncomplete();
    await this.#jobs.send();
    this.#checkNothingWaits();
    await this.#out.pool.drain();
    if (this.#step?.done !== true) throw new Error("finish() before copy()");
    return this.#step.value.virtualSize;
  }

  /** Runs one step of the scan. Returns true once the scan has ended. */
  async #scanned(): Promise<boolean> {
    if (this.#step === undefined || this.#scan === undefined) throw new Error("no scan");
    if (this.#step.done === true) return true;
    const { value } = this.#step;
    if (isNeed(value)) {
      const bytes = await this.#fulfil(value);
      if (value.peek !== true) this.#buffer.claim(value.offset, value.offset + value.length);
      this.#step = this.#scan.next(bytes);
    } else {
      if (value[0] !== undefined) await this.#zeroAhead.before(value[0].offset, this.#out);
      for (const extent of value) await this.#place(extent);
      await this.#jobs.send();
      await this.#out.settle();
      await this.#yieldIfDue();
      this.#step = this.#scan.next();
    }
    return false;
  }

  async #fulfil(need: Need): Promise<Uint8Array> {
    checkNeed(need);
    const end = need.offset + need.length;
    // Until `copy` starts (and sets `#outlet`), read only the bytes that the parser asks for. A bad header is then
    // refused without waiting for a full slot to arrive.
    const enough = (): number | undefined => (this.#outlet === undefined ? end - this.#buffer.position : undefined);
    while (this.#buffer.position < end && (await this.#advance(enough())));
    await this.#hold.prepare(need.offset, end);
    const available = Math.max(0, Math.min(need.length, this.#buffer.position - need.offset));
    const bytes = available === 0 ? new Uint8Array(0) : this.#buffer.gather(need.offset, available);
    if (bytes.length < available) throw alreadyPassed(need.offset + bytes.length);
    checkFulfilled(need, bytes.length);
    return bytes;
  }

  /**
   * Reads the next slot, and starts writing the extents that were waiting for its data. Returns false at the stream's
   * end.
   */
  async #advance(enough?: number): Promise<boolean> {
    const came = await this.#buffer.advance(() => this.#jobs.waitForSlot(), enough);
    if (!came) return false;
    await this.#yieldIfDue();
    const { position } = this.#buffer;
    await this.#placeIncomplete();
    while (this.#future.nextOffset < position) await this.#placeData(this.#future.take());
    await this.#jobs.send();
    return true;
  }

  async #yieldIfDue(): Promise<void> {
    await this.#yielder.due();
    if (this.#closed) throw new Interrupted();
  }

  #place(extent: Extent): Pending {
    this.#checkAliases?.(extent);
    this.#out.checkFits(extent.offset + extent.length);
    this.#out[extent.kind](extent.offset, extent.length);
    if (extent.kind !== "data") return undefined;
    if (extent.stored.encoding === "inline") this.#out.inline(extent.stored.bytes, extent.offset);
    else return this.#placeData({ offset: extent.offset, length: extent.length, stored: extent.stored });
    return undefined;
  }

  #placeData(extent: DataExtent): Pending {
    if (extent.stored.offset >= this.#buffer.position) this.#future.add(extent);
    else {
      const syncing = this.#hold.prepare(extent.stored.offset, extent.stored.offset + extent.stored.length);
      if (syncing !== undefined) return syncing.then(() => this.#placeData(extent));
      return extent.stored.encoding === "plain" ? this.#placePlain(extent) : this.#placeEncoded(extent);
    }
    return undefined;
  }

  async #placePlain(extent: DataExtent): Promise<void> {
    const start = extent.stored.offset;
    const end = Math.min(start + extent.length, this.#buffer.position);
    let at = start;
    while (at < end) {
      const offset = extent.offset + at - start;
      const slot = this.#buffer.slotAt(at);
      const length = slot === undefined ? 0 : Math.min(end, slot.end) - at;
      if (slot === undefined) {
        const held = this.#hold.read(at, Math.min(end - at, SLOT_LENGTH));
        if (held === undefined) throw alreadyPassed(at);
        const stored = { encoding: "plain", offset: at, length: held.length } as const;
        await this.#jobs.addCopy({ offset, length: held.length, stored }, held);
        at += held.length;
        continue;
      }
      if (this.#isZero(slot, at, length)) this.#out.zero(offset, length);
      else await this.#jobs.add({ offset, length, stored: { encoding: "plain", offset: at, length } }, slot);
      at += length;
    }
    this.#buffer.claim(start, end);
    const rest = start + extent.length - end;
    if (rest === 0) return;
    this.#future.add({
      offset: extent.offset + extent.length - rest,
      length: rest,
      stored: { encoding: "plain", offset: end, length: rest },
    });
  }

  /**
   * Zeros are detected here rather than in a job: most of a sparse disk is zeros, and waking a thread for each slot
   * takes longer than the check.
   */
  #isZero(slot: LiveSlot, hostOffset: number, length: number): boolean {
    if (slot.end - slot.start > SLOT_LENGTH) return true;
    // Whether a retired slot is still here depends on the threads' speed, which must not change the output.
    if (slot.retired) return false;
    const start = slot.slabAt + hostOffset - slot.start;
    return length >= MIN_ZERO_RANGE && (slot.isUnwritten || isZero(this.#slab.bytes, start, start + length));
  }

  async #placeEncoded(extent: DataExtent): Promise<void> {
    const { stored } = extent;
    const storedEnd = stored.offset + stored.length;
    const end = Math.min(storedEnd, this.#buffer.position);
    if (end < storedEnd && !this.#buffer.ended) {
      checkEncodedLength(stored);
      this.#incomplete.push(extent);
      return;
    }
    const slot = this.#buffer.slotAt(stored.offset);
    const held =
      slot === undefined ? this.#hold.read(stored.offset, Math.min(end - stored.offset, SLOT_LENGTH)) : undefined;
    if (slot !== undefined && slot.end >= end) {
      await this.#jobs.add(extent, slot);
    } else if (held?.length === end - stored.offset) {
      // `gather` would allocate a buffer for each cluster of a spill file, faster than they are collected.
      await this.#jobs.addCopy(extent, held);
    } else {
      const bytes = this.#buffer.gather(stored.offset, end - stored.offset);
      if (bytes.length === 0) throw this.#hold.tails.failure ?? alreadyPassed(stored.offset);
      if (slot === undefined && bytes.length <= SLOT_LENGTH) await this.#jobs.addCopy(extent, bytes);
      else await this.#jobs.sendAlone(extent, bytes);
    }
    this.#buffer.claim(stored.offset, Math.max(stored.offset + 1, storedEnd - MAX_SHARED_TAIL), extent);
  }

  async #placeIncomplete(): Promise<void> {
    const incomplete = this.#incomplete;
    this.#incomplete = [];
    for (const extent of incomplete) await this.#placeData(extent);
  }

  /**
   * Throws if an extent still waits for data after the stream has ended. An encoded extent may reach past the end,
   * since its length is only an upper bound; a plain extent may not.
   */
  #checkNothingWaits(): void {
    if (this.#future.isEmpty) return;
    const extent = this.#future.take();
    throw new FormatError(
      "FORMAT_CORRUPT",
      `the image ends at ${hex(this.#buffer.position)}, but its tables refer to data at ${hex(extent.stored.offset)}`,
      { remedy: REMEDY.truncatedOrCorrupt },
    );
  }

  get #out(): DiskOutlet {
    if (this.#outlet === undefined) throw new Error("extents before copy()");
    return this.#outlet;
  }
}

function isNeed(value: Need | readonly Extent[]): value is Need {
  return !Array.isArray(value);
}

/**
 * Refuses an oversized compressed extent, which would have to stay in memory until its last bytes arrive.
 * @throws FormatError FORMAT_OUT_OF_BOUNDS
 */
function checkEncodedLength(stored: DataExtent["stored"]): void {
  if (stored.length <= MAX_ENCODED_LENGTH) return;
  throw new FormatError(
    "FORMAT_OUT_OF_BOUNDS",
    `compressed data at ${hex(stored.offset)} has ${stored.length} bytes, which exceeds the limit of ${MAX_ENCODED_LENGTH}`,
    {
      context: { limit: MAX_ENCODED_LENGTH },
    },
  );
}

function alreadyPassed(offset: number): FormatError {
  return new FormatError(
    "FORMAT_UNSUPPORTED",
    `the image refers back to offset ${hex(offset)}, which the stream has passed`,
    {
      remedy: REMEDY.ranges,
    },
  );
}
