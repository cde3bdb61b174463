/**
 * An export that is connected again if its connection is lost. Only for a disk that a hypervisor has frozen.
 *
 * NBD has nothing that identifies an export, and a restarted server may have another disk at the same address. So the
 * new connection must have the same size, and repeat samples of what was read.
 */
import { hash } from "node:crypto";
import { isZero, KIB } from "../../../formats/helpers/bytes.ts";
import { errorText } from "../../contract/outcome.ts";
import { SourceError } from "../../errors.ts";
import { sleep, systemClock } from "../../http/timing/clock.ts";
import { markWaiting, type OutagePolicy } from "../../http/timing/outage.ts";
import { MAX_ATTEMPTS, retryDelayMs } from "../../http/timing/retry-delay.ts";
import { trace } from "../../system/trace.ts";
import type { Allocate, BlockStatus, NbdExport } from "./nbd-client.ts";

const MAX_SAMPLES = 64;

/** A multiple of every block size. */
const SAMPLE_LENGTH = 64 * KIB;

interface Sample {
  readonly offset: number;
  readonly length: number;
  readonly digest: string;
}

export class ResumingExport implements NbdExport {
  readonly name: string;
  readonly size: number;
  readonly blockSize: number;
  readonly maxReadLength: number;
  resumes = 0;
  readonly #connect: (signal: AbortSignal) => Promise<NbdExport>;
  readonly #outage: OutagePolicy | undefined;
  readonly #closing = new AbortController();
  #client: NbdExport;
  /** Settles when the connection that replaces `#client` has been checked. */
  #resuming: Promise<void> | undefined;
  /** Spread over the reads so far. Zeros are left out, since every disk has them. */
  #samples: Sample[] = [];
  #readsPerSample = 1;
  #readsSinceSample = 0;

  constructor(first: NbdExport, connect: (signal: AbortSignal) => Promise<NbdExport>, outage?: OutagePolicy) {
    ({ name: this.name, size: this.size, blockSize: this.blockSize, maxReadLength: this.maxReadLength } = first);
    this.#client = first;
    this.#connect = connect;
    this.#outage = outage;
  }

  async read(offset: number, length: number, allocate?: Allocate): Promise<Buffer> {
    const bytes = await this.#request((client) => client.read(offset, length, allocate));
    this.#sample(offset, bytes.subarray(0, SAMPLE_LENGTH));
    return bytes;
  }

  blockStatus(offset: number, length: number): Promise<readonly BlockStatus[] | undefined> {
    return this.#request((client) => client.blockStatus(offset, length));
  }

  /** Where the samples lie. */
  get dataOffsets(): number[] {
    return this.#samples.map(({ offset }) => offset);
  }

  close(): void {
    this.#closing.abort();
    this.#client.close();
  }

  async #request<T>(send: (client: NbdExport) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const client = this.#client;
      try {
        return await send(client);
      } catch (error) {
        if (!isLost(error) || attempt === MAX_ATTEMPTS) throw error;
        if (client === this.#client) await (this.#resuming ??= this.#resume(error));
      }
    }
  }

  #sample(offset: number, bytes: Buffer): void {
    if (++this.#readsSinceSample < this.#readsPerSample || isZero(bytes)) return;
    this.#readsSinceSample = 0;
    if (this.#samples.push({ offset, length: bytes.length, digest: hash("sha256", bytes) }) < MAX_SAMPLES) return;
    this.#samples = this.#samples.filter((_, index) => index % 2 === 0);
    this.#readsPerSample *= 2;
  }

  async #resume(loss: SourceError): Promise<void> {
    // Without a sample, nothing would show that the zeros so far are those of the new export.
    if (this.#samples.length === 0) throw loss;
    const { signal } = this.#closing;
    const deadline = systemClock.now() + (this.#outage?.limitMs ?? 0);
    using _ = this.#outage && markWaiting(this.#outage);
    for (let attempt = 1; ; attempt++) {
      await sleep(retryDelayMs(attempt, systemClock.random(), undefined), systemClock, signal);
      try {
        this.#client = await this.#connectToSameDisk(signal);
        this.#resuming = undefined;
        this.resumes += 1;
        return;
      } catch (error) {
        const mayPass = isLost(error) || (error instanceof SourceError && error.code === "SOURCE_UNAVAILABLE");
        if (!mayPass || systemClock.now() >= deadline) throw error;
        trace(errorText(error));
      }
    }
  }

  async #connectToSameDisk(signal: AbortSignal): Promise<NbdExport> {
    const client = await this.#connect(signal);
    using unused = new DisposableStack();
    unused.defer(() => client.close());
    const changed = (how: string): SourceError =>
      new SourceError("SOURCE_CHANGED", `${this.name} serves another disk since its connection was lost: ${how}`);
    if (client.size !== this.size) throw changed(`it has ${client.size} bytes instead of ${this.size}`);
    if (client.blockSize > this.blockSize || client.maxReadLength < this.maxReadLength)
      throw changed("its block sizes differ");
    const compare = async ({ offset, length, digest }: Sample): Promise<void> => {
      if (hash("sha256", await client.read(offset, length)) !== digest) throw changed(`the data at ${offset} differs`);
    };
    await Promise.all(this.#samples.map(compare));
    unused.move();
    return client;
  }
}

function isLost(error: unknown): error is SourceError {
  if (!(error instanceof SourceError)) return false;
  return error.code === "SOURCE_TRUNCATED" || error.context.stalled === true || error.context.isClosed === true;
}
