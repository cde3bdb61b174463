/**
 * Opens ranges of one version of a remote file.
 */
import { readFully } from "../../formats/byte-stream.ts";
import type { HttpClient } from "../http/http-client.ts";
import { Place } from "../http/place.ts";
import type { PlaceSpec } from "../http/place.ts";
import { RangeStream } from "./range-stream.ts";
import type { RangeContext } from "./range-stream.ts";
import type { Representation } from "../http/representation.ts";

/** Holds secrets. */
export interface RangeSpec {
  readonly place: PlaceSpec;
  /** Without a validator, the caller must know that the content cannot change. */
  readonly representation: Representation & { readonly size: number };
}

/** Undefined if the server has no ranges or no validator. Range support is not tested yet. */
export function rangeSpecOf(place: Place, whole: Representation): RangeSpec | undefined {
  const { size, validator, ranges } = whole;
  if (size === undefined || validator === undefined || ranges === "none") return undefined;
  return { place: place.spec, representation: { ...whole, size, validator } };
}

/** The longest range that is returned as one buffer. */
export const MAX_RANGE_LENGTH = 64 * 1024 * 1024;

export class RangeReader {
  readonly size: number;
  /** How often a body was interrupted or stalled, and then resumed. */
  retries = 0;
  readonly #context: RangeContext;

  constructor(client: HttpClient, { place, representation }: RangeSpec) {
    this.size = representation.size;
    const onRetry = (): void => void (this.retries += 1);
    this.#context = { client, place: Place.fromSpec(place), whole: representation, onRetry };
  }

  /** Sends no request yet. */
  open(start: number, end: number): RangeStream {
    return new RangeStream(this.#context, start, end);
  }

  /**
   * @returns exactly `length` bytes; fewer only at the end of the file
   * @throws SourceError, Interrupted
   */
  async readRange(offset: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    if (length > MAX_RANGE_LENGTH) throw new Error(`a range of ${length} bytes is longer than ${MAX_RANGE_LENGTH}`);
    const into = new Uint8Array(Math.max(0, Math.min(length, this.size - offset)));
    const body = this.open(offset, offset + into.length);
    const close = (): void => body.close();
    if (signal?.aborted === true) close();
    signal?.addEventListener("abort", close);
    try {
      await body.request({});
      await readFully(body, into);
      return into;
    } finally {
      signal?.removeEventListener("abort", close);
      close();
    }
  }
}
