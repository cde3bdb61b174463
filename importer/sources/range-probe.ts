/**
 * Opens a source's ranges. The first GET stays open and carries as much of the image as it can.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { TAIL_LENGTH } from "../../formats/disk-format.ts";
import { SourceError } from "../errors.ts";
import type { RemoteFile } from "../http/remote-file.ts";
import { CachedAccess } from "../io/cached-access.ts";
import { DownloadStream } from "../io/download-stream.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { RemoteRanges, Source } from "./source.ts";

/** A shorter file has come by its first GET before ranges of it would. */
export const MIN_LENGTH_FOR_RANGES = 4 * 1024 * 1024;

type RangedSource = Pick<Source, "name" | "ranges">;

/** Told about a file that has to be closed, and with undefined when it is given up. */
type OnOpened = (remote: RandomAccess | undefined) => void;

/**
 * @param head the file's first bytes
 * @returns undefined if the server does not serve ranges of these bytes to a second request; its stream still comes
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
 * A file in order: by its first GET, or over several connections once they prove faster.
 * @param stream of the first GET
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

/** Not to look at the start only, not under a rate limit, and not through a proxy, which caches a whole GET best. */
async function mayAddConnections({ http, spec }: RemoteRanges): Promise<boolean> {
  if (spec.representation.size < MIN_LENGTH_FOR_RANGES) return false;
  if (http.firstLength !== undefined || http.rateLimit !== undefined) return false;
  const { proxyFor } = await import("../http/proxies.ts");
  return proxyFor(new URL(spec.place.current), http.proxies) === undefined;
}

/** Loaded here, so that a local conversion never pays for HTTP. */
export async function openRemoteFile(name: string, { http, spec, credentials }: RemoteRanges): Promise<RemoteFile> {
  const { clientFor } = await import("./http.ts");
  const { RemoteFile } = await import("../http/remote-file.ts");
  return new RemoteFile(name, spec, clientFor({ http, service: credentials }));
}
