/**
 * The body of a response, with its stall timeout and rate limit.
 */
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import type { StallWatch } from "../timing/stall.ts";

/** Limits a reader's rate. */
export interface Throttle {
  /** The most bytes that one read returns. */
  readonly pieceLength: number;
  /** Resolves when the bytes just read may be delivered. Rejects if `signal` aborts. */
  taken(bytes: number, signal: AbortSignal): Promise<void>;
}

type Body = ByteStream & { readonly isEndUnconfirmed?: boolean };

export class BodyReader implements ByteStream {
  readonly #body: Body;
  readonly #watch: StallWatch;
  readonly #throttle: Throttle | undefined;

  /** @param watch aborts the request; its timer runs while a read waits */
  constructor(body: Body, watch: StallWatch, throttle?: Throttle) {
    this.#body = body;
    this.#watch = watch;
    this.#throttle = throttle;
  }

  /** The idle timeout in milliseconds if a read has timed out; otherwise undefined. */
  get stalledMs(): number | undefined {
    return this.#watch.stalled ? this.#watch.limitMs : undefined;
  }

  /** Whether only the connection's end, without a close_notify alert of TLS, has ended the body. */
  get isEndUnconfirmed(): boolean {
    return this.#body.isEndUnconfirmed === true;
  }

  /** Rejects with the raw socket or library error, which is not safe to show. */
  read(into: Uint8Array): number | Promise<number> {
    return this.#throttle === undefined ? this.#readNow(into) : this.#readSlowly(into, this.#throttle);
  }

  /** Ends the request. If the body was read completely, the connection can be reused. */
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
