/**
 * The decoders of an image: one on the main thread, one on the target's thread, and one on each further thread.
 */
import { isArrayBuffer } from "node:util/types";
import { Hosted } from "../../system/threads/hosted.ts";
import { Thread } from "../../system/threads/thread.ts";
import { JobDecoder, type Decoded, type DecoderSpec } from "../jobs/job-decoder.ts";
import { hasRow, type Job } from "../jobs/job.ts";

type DecoderHandle = Hosted<JobDecoder, DecoderSpec>;

export class Decoders {
  readonly #spec: DecoderSpec;
  readonly #targetThread: Thread;
  readonly #main: DecoderHandle;
  /** The target's thread comes last. */
  readonly #threaded: DecoderHandle[];
  readonly #running = new AsyncDisposableStack();

  constructor(spec: DecoderSpec, targetThread: Thread) {
    this.#spec = spec;
    this.#targetThread = targetThread;
    this.#main = this.#open(new Thread(targetThread));
    this.#threaded = [this.#open(targetThread)];
  }

  get threads(): number {
    return this.#threaded.length;
  }

  growTo(count: number): void {
    while (this.threads < count && !this.#running.disposed) {
      const thread = new Thread(this.#targetThread);
      this.#running.use(thread.keepAlive());
      this.#threaded.unshift(this.#open(thread));
      for (const one of this.#threaded) one.thread.start();
    }
  }

  /** @param slot is empty if the job's bytes need neither decoding nor compressing */
  async decode(job: Job, slot: Uint8Array): Promise<Decoded> {
    const { buffer } = job.bytes;
    const isPlain = !hasRow(job, "encoded");
    const hasWork = slot.length > 0 || job.needsCrc === true || this.#spec.sums !== undefined;
    // A message would take longer than a search for zeros. Plain pieces must stay in the memory that they came in.
    const decoder = hasWork && !(isPlain && isArrayBuffer(buffer)) ? this.#leastBusy : this.#main;
    const { values } = await decoder.callAll([["decode", job, slot]], isArrayBuffer(buffer) ? buffer : undefined);
    return values[0] as Decoded;
  }

  /** See `JobDecoder.compress`. */
  async compress(block: Uint8Array, room: Uint8Array): Promise<{ bytes: Uint8Array; ms: number }> {
    const { values, ms } = await this.#leastBusy.callAll([["compress", block, room]]);
    return { bytes: values[0] as Uint8Array, ms };
  }

  async close(): Promise<void> {
    await Promise.all([this.#main, ...this.#threaded].map((decoder) => decoder.close()));
    await this.#running.disposeAsync();
  }

  get #leastBusy(): DecoderHandle {
    // The target's thread counts as one call busier, since it will also have to write what the others are decoding.
    const load = ({ thread }: DecoderHandle): number =>
      thread.isRunning ? thread.pendingCalls + Number(thread === this.#targetThread) : Infinity;
    const least = this.#threaded.reduce((best, one) => (load(one) < load(best) ? one : best));
    return least.thread.isRunning ? least : this.#main;
  }

  #open(thread: Thread): DecoderHandle {
    return new Hosted(thread, "decoder", this.#spec, (spec, control) => new JobDecoder(spec, control));
  }
}
