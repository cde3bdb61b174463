/**
 * The client for the imageio server on an oVirt host: its features, extents and data.
 * <https://ovirt.github.io/ovirt-imageio/images.html>
 *
 * The server sends no validators; the data is stable because the engine locks the disk during the transfer. The URL
 * itself is the credential.
 */
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { SourceError } from "../../errors.ts";
import { parseContentRange } from "../../http/response/content-range.ts";
import { readDocument } from "../../http/document.ts";
import type { HttpClient } from "../../http/http-client.ts";
import type { SourceLocation } from "../../http/request/source-location.ts";
import { representationOf } from "../../http/response/representation.ts";
import { Download } from "../../download/download.ts";
import { RemoteFile } from "../../download/remote-file.ts";
import { ResumingReader } from "../../download/resuming-reader.ts";
import { ExtentStream } from "./extent-stream.ts";
import { clipExtents, MAX_LIST_LENGTH, parseExtents, type DiskExtents } from "./extents.ts";
import { markWait } from "../../http/timing/outage.ts";

/** An opened disk and its stream. */
export interface ServedDisk {
  readonly size: number | undefined;
  readonly stream: ByteStream;
  /** Set for a qcow2 volume, whose tables may follow its data. */
  readonly download?: Download;
  /** The number of bytes received so far. The method exists only if the stream skips zeros. */
  fetched?(): number;
  /** What `fetched` will reach. */
  readonly dataLength?: number;
  /** Makes a small read that keeps the transfer alive. */
  touch?(): Promise<void>;
  resumes(): number;
}

interface ServerFeatures {
  readonly extents: boolean;
  /** The limit on concurrent connections. */
  readonly readers: number;
}

const MAX_OPTIONS_LENGTH = 64 * 1024;

/** Statuses of servers that do not implement OPTIONS. */
const NO_OPTIONS: readonly number[] = [204, 404, 405, 501];

const NO_FEATURES: ServerFeatures = { extents: false, readers: 1 };

const TOUCH_LENGTH = 512;

/** The server sends nothing until it has mapped the whole disk. */
const EXTENTS_MS = 60 * 60 * 1000;

/** @throws SourceError; Interrupted once the client is closed */
export async function openServedDisk(client: HttpClient, location: SourceLocation): Promise<ServedDisk> {
  const features = await fetchFeatures(client, location);
  const extents = features.extents ? await fetchExtents(client, location) : undefined;
  const size = extents === undefined ? undefined : await fetchSize(client, location, extents.size);
  if (extents === undefined || size === undefined) return await openWhole(client, location);
  const file = new RemoteFile(client, location, { ...NO_VALIDATOR, size });
  const clipped = clipExtents(extents, size);
  const stream = new ExtentStream(file, clipped, features.readers);
  return {
    size: clipped.size,
    stream,
    fetched: () => stream.fetched,
    dataLength: stream.dataLength,
    touch: async () => {
      await new ResumingReader(file, 0, Math.min(size, TOUCH_LENGTH)).readAll();
    },
    resumes: () => file.resumes,
  };
}

/** Opens a qcow2 volume. @throws as `openServedDisk` does */
export async function openServedVolume(client: HttpClient, location: SourceLocation): Promise<ServedDisk> {
  const disk = await openWhole(client, location);
  return { ...disk, download: new Download(disk.stream, true, true) };
}

const NO_VALIDATOR = representationOf({ get: () => null }, 0);

async function openWhole(
  client: HttpClient,
  location: SourceLocation,
): Promise<ServedDisk & { readonly stream: ResumingReader }> {
  const stream = await ResumingReader.open(client, location);
  return { size: stream.file.representation.size, stream, resumes: () => stream.file.resumes };
}

async function fetchFeatures(client: HttpClient, location: SourceLocation): Promise<ServerFeatures> {
  const request = { method: "OPTIONS", statuses: [200, ...NO_OPTIONS] } as const;
  const { status, bytes } = await readDocument(client, location, request, MAX_OPTIONS_LENGTH);
  if (status !== 200) return NO_FEATURES;
  try {
    const options: unknown = JSON.parse(new TextDecoder().decode(bytes));
    if (typeof options !== "object" || options === null) return NO_FEATURES;
    const { features, max_readers: readers } = options as Readonly<Record<string, unknown>>;
    return {
      extents: Array.isArray(features) && features.includes("extents"),
      readers: typeof readers === "number" && readers >= 1 ? Math.floor(readers) : 1,
    };
  } catch {
    return NO_FEATURES;
  }
}

/** Undefined if the server has no extent list for this disk, or the list is too long. */
async function fetchExtents(client: HttpClient, location: SourceLocation): Promise<DiskExtents | undefined> {
  using _ = markWait(client.options.outage, "oVirt to list the disk's extents");
  try {
    const request = { statuses: [200, 404], minStallMs: EXTENTS_MS };
    const list = await readDocument(client, location.below("extents"), request, MAX_LIST_LENGTH);
    return list.status === 404 ? undefined : parseExtents(list.bytes, location.name);
  } catch (error) {
    if (error instanceof SourceError && error.context.maxLength === MAX_LIST_LENGTH) return undefined;
    throw error;
  }
}

/**
 * The number of bytes that the server lets this transfer read, which may be less than the extent list covers
 * (`listed`). Undefined if the server does not support ranges.
 */
async function fetchSize(client: HttpClient, location: SourceLocation, listed: number): Promise<number | undefined> {
  if (listed === 0) return undefined;
  const response = await client.get(location, { headers: { Range: "bytes=0-0" }, statuses: [200, 206] });
  response.body.close();
  if (response.status === 200) return undefined;
  return parseContentRange(response.headers.get("content-range"))?.total ?? listed;
}
