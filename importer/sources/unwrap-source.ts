/**
 * Removes a source's wrappers with the best available access: a local file in place, a remote image without wrappers by
 * range requests, and anything else as a stream.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import { advise, OPTION } from "../../formats/remedy.ts";
import type { Wrapper } from "../../formats/wrappers.ts";
import { UsageError } from "../errors.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import type { Source } from "./source.ts";
import { followReferences } from "../unwrap/follow.ts";
import type { FollowOptions } from "../unwrap/image-directory.ts";
import { unwrapFile, unwrapStream, wrapperOf } from "../unwrap/unwrap.ts";
import type { Unwrapped, UnwrapOptions, OpenIndex } from "../unwrap/unwrap.ts";
import { cacheTables } from "../io/table-prefetch.ts";

/** Bytes of a remote image read up front. They usually hold the first tables, saving a round trip for each. */
const REMOTE_HEAD_LENGTH = MIB / 2;

/**
 * These wrappers have checksums, which fail if a download mixes two versions of the file. The checksums do not detect a
 * file that is still being written.
 */
const CHECKSUMMED: readonly Wrapper["name"][] = ["gzip", "xz", "bzip2", "zip", "7z"];

export interface UnwrapSourceOptions extends UnwrapOptions {
  /** Whether every byte must be read in order, as a checksum requires. */
  readonly inOrder: boolean;
  /** How to open the files that the image refers to. If undefined, they are never opened. */
  readonly follow?: FollowOptions | undefined;
  /** Read the image with one GET, because range requests have failed. */
  readonly asOneStream: boolean;
  /**
   * Retry a range request that fails temporarily, instead of falling back to a stream. Set if streaming would lose a
   * checkpoint or need a spill file.
   */
  readonly waitsForRanges?: boolean | undefined;
  /** Lets the caller count or hash the source's bytes, before any decompression, if they are read as a stream. */
  readonly wrapStream: (stream: ByteStream) => ByteStream;
}

/** @throws FormatError, SourceError */
export async function unwrapSource(source: Source, given: UnwrapSourceOptions): Promise<Unwrapped> {
  const options = {
    ...given,
    format: source.format ?? given.format,
    name: source.name,
    verbatim: source.guestDisk === "plain",
    verbatimOnceDecoded: source.guestDisk === "compressed" && (given.format ?? "raw") === "raw",
  };
  const { asOneStream, wrapStream } = options;
  const { download } = source;
  const randomAccess: OpenIndex = async (need) =>
    source.file ??
    (asOneStream && need === "optional" ? undefined : await download?.openRandomAccess(need, asOneStream));
  const streamed = (stream: ByteStream): Promise<Unwrapped> => unwrapStream(wrapStream(stream), options, randomAccess);

  if (!options.inOrder && source.file !== undefined) {
    const unwrapped = await unwrapFile(source.file, options, wrapStream);
    const { follow } = options;
    if (follow === undefined || source.path === undefined) return unwrapped;
    if (!source.path.isWellFormed()) {
      throw new UsageError(advise`${OPTION.follow} needs a path in UTF-8, which ${source.path} is not`, {
        remedy: "Copy the files to such a path.",
      });
    }
    const followed = await followReferences(unwrapped, source.path, { ...follow, directReads: source.directReads });
    for (const { fd } of followed.file?.spec.parts ?? []) {
      source.locks?.add(fd, quoted(path.basename(fs.readlinkSync(`/proc/self/fd/${fd}`))));
    }
    return followed;
  }
  if (asOneStream || download?.prefersRanges !== true) return await streamed(source.stream());
  const { unchecked = source.stream(), check = (bytes: ByteStream) => bytes } = source.integrity ?? {};
  if (options.inOrder) return await streamed(check(download.inOrder(unchecked)));
  const { head, stream } = await PeekedStream.peek(unchecked, HEAD_LENGTH);
  const wrapper = wrapperOf(head, options);
  if (wrapper !== undefined) return await streamed(check(download.inOrder(stream, CHECKSUMMED.includes(wrapper.name))));
  const first = download.isPartial ? { head, stream } : await PeekedStream.peek(stream, REMOTE_HEAD_LENGTH);
  const unwrapped = await download.tryRanges(
    first,
    async (file, isOnTrial) => {
      // Finish the first range request before fetching tables in parallel: a caching proxy that does not have the file
      // yet would download it once for each concurrent request.
      const opened = await unwrapFile(file, options);
      if (isOnTrial && !download.isPartial) await cacheTables(file, opened.format);
      return opened;
    },
    options.waitsForRanges,
  );
  return unwrapped ?? (await streamed(check(first.stream)));
}
