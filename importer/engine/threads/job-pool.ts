/**
 * Runs a bounded number of jobs at once. Decoders take them in any order, and their pieces go to the target in the order of
 * the jobs. So the result depends neither on the number of threads nor on their speed. The first error stops all jobs.
 */
import { copyBytes, MIB } from "../../../formats/helpers/bytes.ts";
import { timesPowerOfX } from "../../../formats/helpers/crc-polynomial.ts";
import { asError, Interrupted } from "../../errors.ts";
import { ChangeSignal } from "../../system/change-signal.ts";
import { EventLoopYielder } from "../../system/event-loop-yielder.ts";
import type { Thread } from "../../system/threads/thread.ts";
import type { Piece } from "../../targets/writer/disk-writer.ts";
import type { Put } from "../../targets/writer/writer-handle.ts";
import { BlockJoiner } from "../jobs/block-joiner.ts";
import { addCounters, newCounters } from "../jobs/counters.ts";
import { JobBuffers } from "../jobs/job-buffers.ts";
import type { DecoderSpec } from "../jobs/job-decoder.ts";
import { hasRow, type Job, type JobResult } from "../jobs/job.ts";
import { MAX_EXPANSION, measureJob, splitJob } from "../jobs/split-job.ts";
import { Decoders } from "./decoders.ts";
import type { ThreadPlan } from "./plan-threads.ts";

const NO_SLOT = new Uint8Array(0);

export class JobPool {
  /** The readers on the main thread count here too. */
  readonly counters = newCounters();
  readonly #spec: DecoderSpec;
  readonly #plan: ThreadPlan;
  readonly #thread: Thread;
  readonly #put: Put;
  readonly #decoders: Decoders;
  readonly #joiner: BlockJoiner | undefined;
  /** Memory that is never touched costs nothing, so every slot is long enough for most parts. */
  readonly #slots = new JobBuffers(5 * MIB);
  readonly #blocks = new JobBuffers(1);
  readonly #changed = new ChangeSignal();
  readonly #yielder = new EventLoopYielder();
  /** Resolve once the latest part has passed the joiner, and once it has been given to the target. */
  #joined: Promise<unknown> = Promise.resolve();
  #sent: Promise<unknown> = Promise.resolve();
  #parts = 0;
  #error: Error | undefined;

  /** @param thread the target's */
  constructor(spec: DecoderSpec, plan: ThreadPlan, thread: Thread, put: Put) {
    [this.#spec, this.#plan, this.#thread, this.#put] = [spec, plan, thread, put];
    this.#decoders = new Decoders(spec, thread);
    this.#joiner = spec.blocks && new BlockJoiner(spec.blocks.size, spec.blocks.isAscending);
    if (spec.blocks !== undefined) this.expectDecoding();
  }

  /** How many threads decode jobs now. */
  get threads(): number {
    return this.#decoders.threads;
  }

  /** Starts the threads for decoding, even before the first such job has been read. */
  expectDecoding(): void {
    this.#decoders.growTo(this.#plan.threads);
  }

  /** Starts the job as soon as there is room, and calls `done` once it is written. Rejects with the first error of any job. */
  async submit(job: Job, done?: (result: JobResult) => void): Promise<void> {
    const { blocks } = this.#spec;
    if (hasRow(job, "compressed")) this.expectDecoding();
    const needsSlots = blocks !== undefined || hasRow(job, "encoded");
    const parts = needsSlots ? splitJob(job, this.#plan.partLength, blocks?.size) : [job];
    const most = needsSlots ? this.#plan.slots : this.#plan.plainJobs;
    let running: Promise<JobResult> | undefined;
    for (const part of parts) {
      while (this.#error === undefined && this.#parts >= most) await this.#changed.next();
      this.#throwIfFailed();
      running = this.#run(part, running);
      void this.#track(running, part === parts.at(-1) ? done : undefined);
      // Without threads, nothing above has yielded to the event loop.
      await this.#yielder.due();
    }
  }

  /** Starts a short job before it returns, however many are under way. The next other call reports an error. */
  submitNow(job: Job, done: (result: JobResult) => void): void {
    if (this.#error === undefined) void this.#track(this.#run(job), done);
  }

  /** Waits until one of the jobs under way has ended; false if there is none. Rejects with the first error of any job. */
  async waitForJob(): Promise<boolean> {
    this.#throwIfFailed();
    if (this.#parts === 0) return false;
    await this.#changed.next();
    this.#throwIfFailed();
    return true;
  }

  /** Waits until no job is under way. Rejects with the first error of any job. */
  async drain(): Promise<void> {
    while (await this.waitForJob());
  }

  /** Called once all of an image's jobs have been submitted. Rejects with the first error of any job. */
  async finish(): Promise<void> {
    await this.drain();
    await this.#write(Promise.resolve([]), true);
  }

  /** Abandons the jobs, so that the target gets no further piece. */
  async close(): Promise<void> {
    this.#error ??= new Interrupted();
    this.#changed.notify();
    await this.#decoders.close();
  }

  /** @param before the result of the job's earlier parts */
  async #run(part: Job, before?: Promise<JobResult>): Promise<JobResult> {
    const { length, bytesForSlot } = measureJob(part, this.#spec.blocks !== undefined);
    const slot = bytesForSlot === 0 ? NO_SLOT : this.#slots.take(bytesForSlot);
    if (slot !== NO_SLOT) this.#thread.announceWork(length);
    const decoding = this.#decoders.decode(part, slot);
    await this.#write(decoding.then(({ pieces }) => pieces));
    const [{ zeroRanges, crc, counters }, earlier] = await Promise.all([decoding, before]);
    if (slot !== NO_SLOT) this.#slots.release(slot);
    addCounters(this.counters, counters);
    return {
      zeroRanges: earlier?.zeroRanges.concat(zeroRanges) ?? zeroRanges,
      // The CRC of joined data is that of its first part, shifted past the second, plus that of the second.
      crc: crc === undefined ? undefined : (timesPowerOfX(earlier?.crc ?? 0, 8 * length) ^ crc) >>> 0,
    };
  }

  /** Joining and writing each keep the order of the calls. Between them, several joined blocks are compressed at once. */
  async #write(decoding: Promise<Piece[]>, isLast = false): Promise<void> {
    const buffers: Uint8Array[] = [];
    const joined = Promise.all([decoding, this.#joined]).then(([pieces]) => this.#join(pieces, isLast, buffers));
    const sent = Promise.all([joined.then(({ pieces }) => pieces), this.#sent]).then(([pieces]) => {
      this.#throwIfFailed();
      return { written: this.#put(pieces.filter(({ bytes }) => bytes.length > 0)) };
    });
    [this.#joined, this.#sent] = [joined, sent];
    addCounters(this.counters, await (await sent).written);
    for (const buffer of buffers) this.#blocks.release(buffer);
  }

  /** @param buffers gets the memory of the blocks that are joined */
  #join(decoded: Piece[], isLast: boolean, buffers: Uint8Array[]): { pieces: Piece[] | Promise<Piece[]> } {
    const joiner = this.#joiner;
    if (joiner === undefined) return { pieces: decoded };
    const keep = (joined: Iterable<Piece>): Promise<Piece>[] =>
      Array.from(joined, (piece) => this.#compress(piece, buffers));
    const all = decoded.flatMap((piece) =>
      piece.isCompressed ? [...keep(joiner.flush()), Promise.resolve(piece)] : keep(joiner.add(piece)),
    );
    return { pieces: Promise.all(isLast ? [...all, ...keep(joiner.flush())] : all) };
  }

  /** Copies a joined piece before it returns. Only a whole block can be compressed. */
  async #compress({ offset, bytes }: Piece, buffers: Uint8Array[]): Promise<Piece> {
    if (bytes.length !== this.#spec.blocks?.size) return { offset, bytes: new Uint8Array(bytes) };
    const room = this.#blocks.take(MAX_EXPANSION * bytes.length);
    buffers.push(room);
    copyBytes(room, bytes);
    const compressed = await this.#decoders.compress(room.subarray(0, bytes.length), room);
    this.counters.compressMs += compressed.ms;
    return { offset, bytes: compressed.bytes, isCompressed: true };
  }

  async #track(running: Promise<JobResult>, done: ((result: JobResult) => void) | undefined): Promise<void> {
    this.#parts++;
    try {
      const result = await running;
      if (this.#error === undefined) done?.(result);
    } catch (error) {
      this.#error ??= asError(error);
    }
    this.#parts--;
    this.#changed.notify();
  }

  #throwIfFailed(): void {
    if (this.#error !== undefined) throw this.#error;
  }
}
