/**
 * Takes the wrappers off a source by the best way that it has: a local file in place, a file that its server gives in ranges
 * in parallel (several at once and in order, if what is in it is compressed as a whole), all else as one stream.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import { mayExpire } from "../http/signed-url.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import { inOrder, MIN_LENGTH_FOR_RANGES, proveRanges, readAhead } from "../sources/range-probe.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { RemoteRanges, Source } from "../sources/source.ts";
import { followReferences } from "../unwrap/follow.ts";
import type { FollowOptions } from "../unwrap/image-directory.ts";
import { unwrapFile, unwrapStream, wrapperOf } from "../unwrap/unwrap.ts";
import type { Unwrapped, UnwrapOptions } from "../unwrap/unwrap.ts";

export interface UnwrapSourceOptions extends UnwrapOptions {
  /** All bytes have to pass, in order, for a checksum of them. */
  readonly inOrder: boolean;
  /** Undefined: files that the image names are never opened. */
  readonly follow?: FollowOptions | undefined;
  /** Ranges have failed before. */
  readonly asOneStream: boolean;
  /** Told what is to be read in ranges over the network, and if it cannot: to be closed, also while it waits. */
  readonly opened: (remote: RandomAccess | undefined) => void;
  /** Put around the bytes as they are stored, where they pass as a stream. */
  readonly passing: (stream: ByteStream) => ByteStream;
}

/** @throws FormatError, SourceError */
export async function unwrapSource(source: Source, given: UnwrapSourceOptions): Promise<Unwrapped> {
  const options = { ...given, name: source.name, verbatim: source.isGuestDisk === true };
  const { asOneStream, passing } = options;
  let remote: RandomAccess | undefined;
  const opened = (file: RandomAccess | undefined): void => options.opened((remote = file));
  const randomAccess = async (): Promise<RandomAccess | undefined> =>
    source.file ?? remote ?? (await proveRanges(source, { head: new Uint8Array(0), ahead: false, opened }))?.file;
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
  if (options.inOrder) return await streamed(await inOrder(source, source.stream(), opened));
  const { head, stream } = await PeekedStream.peek(source.stream(), HEAD_LENGTH);
  const wrapped = wrapperOf(head, options) !== undefined;
  const proved = await proveRanges(source, { head, ahead: wrapped, opened });
  if (proved === undefined) return await streamed(stream);
  await stream.close();
  return await (wrapped ? streamed(readAhead(source, proved.file)) : unwrapFile(proved.file, options));
}

/** Nothing can renew a URL that the user signed, so the first request has to bring everything. */
function outlivesUrl({ http, spec }: RemoteRanges): boolean {
  return http.firstLength === undefined && mayExpire(new URL(spec.place.first), spec.representation.size, Date.now());
}
