/**
 * Describes the version of a file that a server sends, and checks whether a later response is of the same version.
 *
 * Bytes from two responses may be combined only under a strong validator: a strong ETag (RFC 9110 8.8.3), or a
 * Last-Modified date at least a minute old, since a file with a newer date could change again without getting a
 * different date (8.8.2.2). A weak ETag does not guarantee identical bytes.
 */

export interface Representation {
  /** In bytes; undefined if unknown until the body ends. */
  readonly size: number | undefined;
  /** The value for If-Range: a strong ETag or an old enough date, if there is one. */
  readonly validator: string | undefined;
  readonly etag: string | undefined;
  readonly lastModified: string | undefined;
  /**
   * Set if the ETag is strong and Last-Modified is just the time of the response, as server-side scripts often send it.
   * A response with the same ETag then counts as the same version, whatever its date.
   */
  readonly isDatedNow?: true;
  /** From Accept-Ranges. With `unstated`, ranges are still tried. */
  readonly ranges: "bytes" | "none" | "unstated";
  /** The Content-Type header. It is not used to detect the image's format. */
  readonly contentType: string | undefined;
}

export type Validators = Pick<Representation, "etag" | "lastModified" | "isDatedNow">;

/** The subset of the Fetch API's Headers that is used. */
export interface ResponseHeaders {
  get(name: string): string | null;
}

/** The minimum age of a Last-Modified date that serves as a validator. */
const SETTLED_MS = 60_000;

/**
 * A Last-Modified date within this time of the Date header is taken to be just the time of the response. The two
 * headers may be rounded differently.
 */
const NOW_MS = 2000;

const STRONG_ETAG = /^"[\x21\x23-\x7e\x80-\xff]*"$/;

/** @param nowMs used if the response has no Date header */
export function representationOf(headers: ResponseHeaders, nowMs: number): Representation {
  const etag = headers.get("etag") ?? undefined;
  const lastModified = headers.get("last-modified") ?? undefined;
  const strong = etag !== undefined && STRONG_ETAG.test(etag) ? etag : undefined;
  const served = Date.parse(headers.get("date") ?? "");
  const ageMs = (Number.isNaN(served) ? nowMs : served) - Date.parse(lastModified ?? "");
  const settled = ageMs >= SETTLED_MS ? lastModified : undefined;
  return {
    size: contentLength(headers),
    validator: strong ?? settled,
    etag,
    lastModified,
    ...(strong !== undefined && ageMs <= NOW_MS && { isDatedNow: true }),
    ranges: rangesOf(headers),
    contentType: headers.get("content-type") ?? undefined,
  };
}

/** Undefined if the header is missing or not a safe integer. */
export function contentLength(headers: ResponseHeaders, name = "content-length"): number | undefined {
  const text = headers.get(name) ?? "";
  return /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}

export function isChunked(headers: ResponseHeaders): boolean {
  return /\bchunked$/i.test(headers.get("transfer-encoding") ?? "");
}

/** Whether `later` may be the same version as `first`. A header is compared only if both responses have it. */
export function isSame(first: Validators, later: Validators): boolean {
  if (first.isDatedNow === true && first.etag === later.etag) return true;
  const differ = (a: string | undefined, b: string | undefined) => a !== undefined && b !== undefined && a !== b;
  return !differ(first.etag, later.etag) && !differ(first.lastModified, later.lastModified);
}

/** A string that changes when the image is replaced: the strong ETag, else the date and length, else the weak ETag. */
export function versionOf({ etag, lastModified, size }: Representation): string | undefined {
  return STRONG_ETAG.test(etag ?? "") || lastModified === undefined ? etag : `${lastModified} ${size}`;
}

function rangesOf(headers: ResponseHeaders): Representation["ranges"] {
  const units = (headers.get("accept-ranges") ?? "").toLowerCase().split(/[\s,]+/);
  if (units.includes("bytes")) return "bytes";
  return units.includes("none") ? "none" : "unstated";
}
