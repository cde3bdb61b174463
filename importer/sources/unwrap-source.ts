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
import { FormatError } from "../../formats/errors.ts";
import { isShortHtmlPage } from "../../formats/identify/html-page.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import type { Wrapper } from "../../formats/wrappers.ts";
import { chooseReading } from "../download/choose-reading.ts";
import type { DownloadCopy } from "../download/copy/download-copy.ts";
import type { Download } from "../download/download.ts";
import { UsageError } from "../errors.ts";
import type { Checksum } from "../io/checksum.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import { knowingGivenOptions, withoutGivenOptions } from "./given-options.ts";
import { identitiesOf, isLiveDisk } from "./source-facts.ts";
import type { Source } from "./source.ts";
import { followReferences } from "../unwrap/follow.ts";
import type { FollowOptions } from "../unwrap/image-directory.ts";
import {
  unwrapFile,
  unwrapStream,
  wrapperOf,
  type Unwrapped,
  type UnwrapOptions,
  type OpenIndex,
} from "../unwrap/unwrap.ts";
import { cacheTables } from "../io/table-prefetch.ts";
import { allowGrowth } from "./changes/growing-image.ts";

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
  /** All data will be read, which reveals a truncated image even if it is allowed to grow. */
  readonly readsData?: boolean;
  /** How to open the files that the image refers to. If undefined, they are never opened. */
  readonly follow?: FollowOptions | undefined;
  /** Read the image with one GET, because range requests have failed. */
  readonly asOneStream: boolean;
  /** An earlier attempt needed a spill file as a stream. */
  readonly needsRanges?: boolean;
  /** The target's checkpoints. Without them, every download is read in order, so that its copy can resume it. */
  readonly checkpoints?: { readonly exists: boolean } | undefined;
  /** Set if a download that is read in order is to be resumable. */
  readonly copy?: DownloadCopy | undefined;
  readonly checksum?: Checksum | undefined;
  /** Lets the caller count or hash the source's bytes, before any decompression, if they are read as a stream. */
  readonly wrapStream: (stream: ByteStream, length?: number) => ByteStream;
}

/** @throws FormatError, SourceError */
export async function unwrapSource(source: Source, given: UnwrapSourceOptions): Promise<Unwrapped> {
  const unwrapped = await unwrapAny(source, given).catch((error: unknown) => {
    throw withoutGivenOptions(error, given);
  });
  return { ...unwrapped, format: knowingGivenOptions(unwrapped.format, given) };
}

async function unwrapAny(source: Source, given: UnwrapSourceOptions): Promise<Unwrapped> {
  const options = {
    ...given,
    format: source.format ?? given.format,
    name: source.name,
    size: source.size,
    isUnjudged: isLiveDisk(source),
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
    const opened = await unwrapFile(source.file, options, wrapStream);
    // A writer's lock may be invisible, as from another host, so a qcow2 is expected to grow even without one.
    const isLikely = options.readsData === true && opened.format.name === "qcow2";
    const mayGrow = source.locks?.isShared === true && (isLikely || source.locks.hasWriter);
    const unwrapped = mayGrow ? await allowGrowth(opened) : opened;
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
  if (download === undefined) return await streamed(source.stream());
  return await unwrapDownload(source, download, options, streamed);
}

async function unwrapDownload(
  source: Source,
  download: Download,
  options: UnwrapSourceOptions,
  streamed: (stream: ByteStream) => Promise<Unwrapped>,
): Promise<Unwrapped> {
  const { copy, checkpoints } = options;
  // Many different downloads unpack to the same file.
  const checksum = options.checksum?.isUnpacked === true ? undefined : options.checksum;
  const waitsForRanges = options.needsRanges === true || checkpoints?.exists === true;
  const hasProgress = checkpoints?.exists === true || copy?.exists === true;
  const offered = download.prefersRanges ? "preferred" : "possible";
  const ranges = options.asOneStream || !download.hasRanges ? "unusable" : offered;
  const facts = { ranges, reliesOnRanges: copy !== undefined && waitsForRanges } as const;
  const mayUseRanges = chooseReading({ ...facts, needsOrder: false, copy: "none" }) === "ranges";
  if (!mayUseRanges && copy === undefined && !hasProgress) return await streamed(source.stream());
  const { unchecked = source.stream(), check = (bytes: ByteStream) => bytes } = source.integrity ?? {};
  const { head, stream } = await PeekedStream.peek(unchecked, HEAD_LENGTH);
  if (hasProgress) refuseSignInPage(source, head);
  const wrapper = mayUseRanges && !options.inOrder ? wrapperOf(head, options) : undefined;
  if (wrapper !== undefined && CHECKSUMMED.includes(wrapper.name)) download.file.trustContentChecksums();
  const needsOrder = options.inOrder || wrapper !== undefined;
  const identities = checksum
    ? [[`${checksum.algorithm}:${checksum.hex}`]]
    : identitiesOf(source).map((identity) => [identity, source.revision]);
  const way = chooseReading({
    ...facts,
    needsOrder,
    copy: copy?.offer(identities, checkpoints !== undefined) ?? "none",
  });
  const replacesRanges = way === "copy" && mayUseRanges && !needsOrder;
  const inOrder = async (body: ByteStream, asOneStream: boolean): Promise<Unwrapped> => {
    const reading = { body, identities, asOneStream, replacesRanges, isVerified: checksum !== undefined };
    return await streamed(check((await copy?.read(download, reading)) ?? download.inOrder(reading)));
  };
  if (way !== "ranges") return await inOrder(stream, options.asOneStream);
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
    waitsForRanges,
  );
  return unwrapped ?? (await inOrder(first.stream, true));
}

/** A page is not the image that an earlier run was downloading, even if the format `raw` would accept it. */
function refuseSignInPage({ name, size = 0 }: Source, head: Uint8Array): void {
  if (!isShortHtmlPage(head, size)) return;
  throw new FormatError("FORMAT_UNRECOGNISED", `${name} is a web page, not a disk image`, {
    remedy: "Check the URL, and whether the network or the server wants you to sign in. The saved progress was kept.",
    context: { isWebPage: true },
  });
}
