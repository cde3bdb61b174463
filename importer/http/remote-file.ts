/**
 * A file that is read in ranges over HTTP, each range by a request of its own. The client is loaded with the first read: a
 * local conversion never pays for it.
 */
import { Interrupted, SourceError } from "../errors.ts";
import type { Authorizer } from "./authorization.ts";
import type { DirectRanges } from "./direct-ranges.ts";
import type { HttpClient } from "./http-client.ts";
import { isRefusal, ConcurrencyLimit } from "./concurrency-limit.ts";
import type { HttpOptions } from "./http-options.ts";
import { Place } from "./place.ts";
import type { RangeReader, RangeSpec } from "./range-reader.ts";
import type { RandomAccess, ReadSpec } from "../io/random-access.ts";

/** Plain data for worker threads. Holds secrets. */
export interface HttpRanges {
  readonly http: HttpOptions;
  readonly spec: RangeSpec;
}

export class RemoteFile implements RandomAccess {
  readonly spec: ReadSpec;
  readonly size: number;
  readonly #ranges: HttpRanges;
  readonly #authorizer: Authorizer | undefined;
  readonly #closing = new AbortController();
  #reader: Promise<RangeReader> | undefined;
  readonly #limit = new ConcurrencyLimit();
  #direct: Promise<DirectRanges | undefined> | undefined;
  readonly #place: Place;
  #isProbe: boolean;
  #cuts = 0;
  #client: HttpClient | undefined;
  #opened: RangeReader | undefined;

  /**
   * @param authorizer replaces `ranges.http.auth`
   * @param isProbe the first read finds out whether ranges work at all, and does not wait out an outage
   */
  constructor(spec: ReadSpec, ranges: HttpRanges, authorizer?: Authorizer, isProbe = false) {
    this.#isProbe = isProbe;
    this.#place = Place.fromSpec(ranges.spec.place);
    this.#authorizer = authorizer;
    this.spec = spec;
    this.size = spec.size;
    this.#ranges = ranges;
  }

  async readAt(into: Uint8Array, offset: number): Promise<number> {
    const wanted = Math.max(0, Math.min(into.length, this.size - offset));
    if (wanted === 0) return 0;
    this.#direct ??= this.#openDirect();
    const done = await this.#readDirectly(await this.#direct, into.subarray(0, wanted), offset);
    if (done > 0 && done < wanted) this.#cuts += 1;
    if (done < wanted) await this.#readRest(into.subarray(done, wanted), offset + done);
    this.#isProbe = false;
    return wanted;
  }

  get retries(): number {
    return this.#cuts + (this.#opened?.retries ?? 0);
  }

  close(): void {
    this.#closing.abort();
    // Where it could not be opened, the reads have failed already.
    this.#direct?.then((direct) => direct?.close()).catch(() => undefined);
    this.#client?.close();
  }

  async #readDirectly(direct: DirectRanges | undefined, into: Uint8Array, offset: number): Promise<number> {
    if (direct === undefined) return 0;
    return await this.#limit.run(async () => await direct.read(into, offset, () => void this.#limit.narrow()));
  }

  async #readRest(into: Uint8Array, offset: number): Promise<void> {
    while (!(await this.#limit.run(() => this.#readPatiently(into, offset))));
  }

  /**
   * By the client that knows what else a server may answer, and says what is wrong.
   * @returns false: another time, with fewer requests under way
   */
  async #readPatiently(into: Uint8Array, offset: number): Promise<boolean> {
    if (this.#closing.signal.aborted) throw new Interrupted();
    this.#reader ??= this.#open();
    const reader = await this.#reader;
    try {
      await reader.readInto(into, offset, this.#closing.signal, !this.#isProbe);
      return true;
    } catch (error) {
      if (!isRefused(error)) throw error;
      if (this.#limit.narrow()) return false;
      const { code, message, remedy, context, cause } = error;
      throw new SourceError(code, message, {
        ...(remedy === undefined ? {} : { remedy }),
        context: { ...context, ranges: "unusable" },
        cause,
      });
    }
  }

  async #openDirect(): Promise<DirectRanges | undefined> {
    const { DirectRanges } = await import("./direct-ranges.ts");
    return DirectRanges.open(this.#ranges.http, this.#ranges.spec, this.#authorizer, this.#place);
  }

  async #open(): Promise<RangeReader> {
    const { HttpClient } = await import("./http-client.ts");
    const { RangeReader } = await import("./range-reader.ts");
    this.#client = new HttpClient(this.#ranges.http, undefined, this.#authorizer);
    this.#opened = new RangeReader(this.#client, this.#ranges.spec, this.#place);
    return this.#opened;
  }
}

/** The server has too much to do, after all the patience of one request. */
function isRefused(error: unknown): error is SourceError {
  return error instanceof SourceError && isRefusal(Number(error.context["status"]));
}
