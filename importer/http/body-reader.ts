/**
 * The body of a response, with its stall timeout and rate limit.
 */
import { Readable } from "node:stream";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { ReadableBody } from "./readable-body.ts";
import type { StallWatch } from "./stall.ts";

/** Holds a reader back to a pace. */
export interface Throttle {
  /** Bytes that one read gives at most. */
  readonly pieceLength: number;
  /** Resolves when bytes that were taken may be handed on. Rejects once `signal` aborts. */
  taken(bytes: number, signal: AbortSignal): Promise<void>;
}

export class BodyReader implements ByteStream {
  readonly #body: ByteStream;
  readonly #watch: StallWatch;
  readonly #throttle: Throttle | undefined;

  /** @param watch aborts the request; its timer runs while a read waits */
  constructor(body: Readable | ByteStream, watch: StallWatch, throttle?: Throttle) {
    this.#body = body instanceof Readable ? new ReadableBody(body) : body;
    this.#watch = watch;
    this.#throttle = throttle;
  }

  get stalled(): boolean {
    return this.#watch.stalled;
  }

  /** Rejects with what the socket or the library said; it is not fit to be shown. */
  read(into: Uint8Array): number | Promise<number> {
    return this.#throttle === undefined ? this.#readNow(into) : this.#readSlowly(into, this.#throttle);
  }

  /** Ends the request; a body that was read to its end leaves its connection to the next one. */
  close(): void {
    void this.#body.close();
    this.#watch.abort();
  }

  async #readSlowly(into: Uint8Array, throttle: Throttle): Promise<number> {
    const count = await this.#readNow(into.subarray(0, throttle.pieceLength));
    if (count > 0) await throttle.taken(count, this.#watch.signal);
    return count;
  }

  #readNow(into: Uint8Array): number | Promise<number> {
    const count = this.#body.read(into);
    if (typeof count === "number") return count;
    this.#watch.start();
    return count.finally(() => this.#watch.stop());
  }
}
