/**
 * Opens a source's ranges. The first GET stays open and carries as much of the image as it can.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { TAIL_LENGTH } from "../../formats/disk-format.ts";
import { SourceError } from "../errors.ts";
import type { RemoteFile } from "../download/remote-file.ts";
import { CachedAccess } from "../download/cached-access.ts";
import { DownloadStream } from "../download/download-stream.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { RemoteRanges, Source } from "./source.ts";

/** A shorter file arrives on its first GET before range requests would pay off. */
export const MIN_LENGTH_FOR_RANGES = 4 * 1024 * 1024;

type RangedSource = Pick<Source, "name" | "ranges">;

/** Receives a file that must be closed, or undefined when it is abandoned. */
type OnOpened = (remote: RandomAccess | undefined) => void;

/**
 * @param head the file's first bytes
 * @returns undefined if a trial range request fails; the first GET is still usable
 */
export async function proveRanges(
  { name, ranges }: RangedSource,
  head: Uint8Array,
  opened: OnOpened,
): Promise<RandomAccess | undefined> {
  if (ranges === undefined) return undefined;
  const file = new CachedAccess(await openRemoteFile(name, ranges), head);
  opened(file);
  const tail = new Uint8Array(Math.min(TAIL_LENGTH, file.size));
  try {
    await file.readAt(tail, file.size - tail.length);
    return file;
  } catch (error) {
    file.close();
    opened(undefined);
    if (error instanceof SourceError) return undefined;
    throw error;
  }
}

/**
 * Reads a file in order: from its first GET, or over several connections once they prove faster.
 * @param stream the body of the first GET
 */
export async function inOrder(
  { name, ranges }: RangedSource,
  stream: ByteStream,
  opened: OnOpened,
): Promise<ByteStream> {
  if (ranges === undefined || !(await mayAddConnections(ranges))) return stream;
  const file = await openRemoteFile(name, ranges);
  opened(file);
  file.downloader.adopt(stream);
  return new DownloadStream(file);
}

/** False if only the start is needed, under a rate limit, and through a proxy, which caches a whole GET best. */
async function mayAddConnections({ http, spec }: RemoteRanges): Promise<boolean> {
  if (spec.representation.size < MIN_LENGTH_FOR_RANGES) return false;
  if (http.firstLength !== undefined || http.rateLimit !== undefined) return false;
  const { proxyFor } = await import("../http/proxies.ts");
  return proxyFor(new URL(spec.place.current), http.proxies) === undefined;
}

/** Loaded here, so that a local conversion never pays for HTTP. */
export async function openRemoteFile(name: string, { http, spec, credentials }: RemoteRanges): Promise<RemoteFile> {
  const { clientFor } = await import("./http.ts");
  const { RemoteFile } = await import("../download/remote-file.ts");
  return new RemoteFile(name, spec, clientFor({ http, service: credentials }));
}
