/**
 * Random access to a file over HTTP. Each table read is one range request; data goes through the downloader.
 */
import { readFully } from "../../formats/byte-stream.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import type { SourceError } from "../errors.ts";
import { Downloader } from "./downloader.ts";
import type { RangeServer } from "./downloader.ts";
import type { RandomAccess, ReadSpec } from "../io/random-access.ts";
import { endOf } from "./response-cursor.ts";
import type { Span } from "./response-cursor.ts";
import { ConcurrencyLimit, isRefusal } from "./concurrency-limit.ts";
import type { HttpClient } from "../http/http-client.ts";
import type { HttpOptions } from "../http/http-options.ts";
import { RangeReader } from "./range-reader.ts";
import type { RangeSpec } from "./range-reader.ts";
import type { RangeStream } from "./range-stream.ts";

/** Holds secrets. */
export interface HttpRanges {
  readonly http: HttpOptions;
  readonly spec: RangeSpec;
}

export class RemoteFile implements RandomAccess, RangeServer {
  readonly spec: ReadSpec;
  readonly size: number;
  readonly downloader = new Downloader(this);
  readonly #client: HttpClient;
  readonly #reader: RangeReader;
  readonly #limit = new ConcurrencyLimit();
  /** Outages are waited out only after one range has succeeded, since ranges may not work at all. */
  #isProved = false;

  /** @param client closed with the file */
  constructor(name: string, spec: RangeSpec, client: HttpClient) {
    this.size = spec.representation.size;
    this.spec = { name, size: this.size, remote: true };
    this.#client = client;
    this.#reader = new RangeReader(client, spec);
  }

  get retries(): number {
    return this.#reader.retries;
  }

  async readAt(into: Uint8Array, offset: number): Promise<number> {
    const length = Math.max(0, Math.min(into.length, this.size - offset));
    if (length > 0)
      await this.withRange({ offset, length }, async (body) => void (await readFully(body, into.subarray(0, length))));
    return length;
  }

  open(span: Span): RangeStream {
    return this.#reader.open(span.offset, endOf(span));
  }

  async withRange(span: Span, use: (body: ByteStream) => Promise<void>): Promise<void> {
    const body = this.open(span);
    const attempt = async (): Promise<boolean> => {
      if (!(await this.#request(body))) return false;
      await use(body);
      return true;
    };
    try {
      while (!(await this.#limit.run(attempt)));
    } finally {
      body.close();
    }
  }

  async tryRange(span: Span): Promise<ByteStream> {
    const body = this.open(span);
    await body.request({ repeats: false });
    this.#isProved = true;
    return body;
  }

  close(): void {
    this.downloader.close();
    this.#client.close();
  }

  /** @returns false if the server wants fewer requests at once, and the limit was lowered */
  async #request(body: RangeStream): Promise<boolean> {
    const refusals: SourceError[] = [];
    const repeats = (error: SourceError): boolean => {
      if (isRefusal(error.context["status"]) && !this.#limit.isAlone) refusals.push(error);
      return refusals.length === 0;
    };
    try {
      await body.request({ isContinuation: this.#isProved, repeats });
    } catch (error) {
      if (refusals.length === 0) throw error;
      this.#limit.narrow();
      return false;
    }
    this.#isProved = true;
    this.#limit.widen();
    return true;
  }
}
