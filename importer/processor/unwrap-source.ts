/**
 * Removes a source's wrappers with the best available access: a local file in place, an unwrapped remote image by range
 * requests, and anything else as a stream.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { MIB } from "../../formats/bytes.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import { mayExpire } from "../download/signed-url.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import { inOrder, MIN_LENGTH_FOR_RANGES, proveRanges } from "../sources/range-probe.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { RemoteRanges, Source } from "../sources/source.ts";
import { followReferences } from "../unwrap/follow.ts";
import type { FollowOptions } from "../unwrap/image-directory.ts";
import { unwrapFile, unwrapStream, wrapperOf } from "../unwrap/unwrap.ts";
import type { Unwrapped, UnwrapOptions } from "../unwrap/unwrap.ts";

/** Usually holds the first tables, each of which would cost a round trip. */
const REMOTE_HEAD_LENGTH = MIB / 2;

export interface UnwrapSourceOptions extends UnwrapOptions {
  /** Every byte must be read in order, for a checksum. */
  readonly inOrder: boolean;
  /** Undefined: files that the image names are never opened. */
  readonly follow?: FollowOptions | undefined;
  /** Set after range requests have failed. */
  readonly asOneStream: boolean;
  /** Receives the remote file, which the caller must close even during a read; or undefined if ranges are unusable. */
  readonly opened: (remote: RandomAccess | undefined) => void;
  /** Wraps the stored bytes if they are read as a stream. */
  readonly passing: (stream: ByteStream) => ByteStream;
}

/** @throws FormatError, SourceError */
export async function unwrapSource(source: Source, given: UnwrapSourceOptions): Promise<Unwrapped> {
  const options = { ...given, name: source.name, verbatim: source.isGuestDisk === true };
  const { asOneStream, passing, opened } = options;
  const randomAccess = async (): Promise<RandomAccess | undefined> =>
    source.file ?? (await proveRanges(source, new Uint8Array(0), opened));
  const streamed = (stream: ByteStream): Promise<Unwrapped> =>
    unwrapStream(passing(stream), options, asOneStream ? undefined : randomAccess);

  if (!options.inOrder && source.file !== undefined) {
    const unwrapped = await unwrapFile(source.file, options, passing);
    const { follow } = options;
    return follow === undefined || source.path === undefined
      ? unwrapped
      : await followReferences(unwrapped, source.path, follow);
  }
  if (asOneStream || source.ranges === undefined || (source.size ?? 0) < MIN_LENGTH_FOR_RANGES)
    return await streamed(source.stream());
  if (outlivesUrl(source.ranges)) return await streamed(source.stream());
  const { unchecked = source.stream(), check = (bytes: ByteStream) => bytes } = source.integrity ?? {};
  if (options.inOrder) return await streamed(check(await inOrder(source, unchecked, opened)));
  const isPartial = source.ranges.http.firstLength !== undefined;
  const { head, stream } = await PeekedStream.peek(unchecked, HEAD_LENGTH);
  if (wrapperOf(head, options) !== undefined) return await streamed(check(await inOrder(source, stream, opened)));
  const first = isPartial ? { head, stream } : await PeekedStream.peek(stream, REMOTE_HEAD_LENGTH);
  const file = await proveRanges(source, first.head, opened);
  if (file === undefined) return await streamed(check(first.stream));
  if (isPartial) await stream.close();
  else file.downloader?.adopt(first.stream);
  return await unwrapFile(file, options);
}

/** Nothing can renew a URL that the user signed, so the first request has to bring everything. */
function outlivesUrl({ http, spec }: RemoteRanges): boolean {
  return http.firstLength === undefined && mayExpire(new URL(spec.place.first), spec.representation.size, Date.now());
}
