/**
 * An export of an NBD server as a source.
 */
import { readFully } from "../../../formats/helpers/byte-stream.ts";
import { alignDown } from "../../../formats/helpers/bytes.ts";
import { HEAD_LENGTH, TAIL_LENGTH, type DiskFormat } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { identifyFile, refuseFileType } from "../../../formats/identify/identify.ts";
import { detectFormat } from "../../../formats/registry.ts";
import { advise } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { detectWrapper } from "../../../formats/wrappers.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { systemClock } from "../../http/timing/clock.ts";
import { trustedConnection } from "../../network/tls-trust.ts";
import type { Source } from "../source.ts";
import { MAX_BLOCK_SIZE } from "./handshake.ts";
import { NbdClient, type NbdExport } from "./nbd-client.ts";
import { NbdStream } from "./nbd-stream.ts";
import { parseNbdUri } from "./uri.ts";

export interface NbdOptions {
  readonly http: Pick<HttpOptions, "stallMs" | "rateLimit" | "trust" | "clientCertificate">;
  readonly signal: AbortSignal;
  /** With any format other than raw, the export is decoded as an image file. Otherwise it is the disk itself. */
  readonly format?: DiskFormat["name"] | undefined;
}

export interface NbdSource extends Source {
  stream(): NbdStream;
}

const READ_LENGTH = 1024 * 1024;

/** @throws UsageError, SourceError, FormatError, Interrupted */
export async function openNbd(uri: string, { http, signal, format }: NbdOptions): Promise<Source> {
  const { name, server, exportName, tlsHost: host } = parseNbdUri(uri);
  const tls =
    host === undefined ? undefined : { ...trustedConnection(http.trust, http.clientCertificate).options, host };
  const throttle = http.rateLimit?.throttle(systemClock);
  const client = await NbdClient.connect(server, { exportName, tls, stallMs: http.stallMs, signal, throttle });
  try {
    if (format === undefined) await refuseImageFile(client, name);
  } catch (error) {
    client.close();
    throw error;
  }
  return {
    ...nbdSource(name, client, READ_LENGTH, true),
    guestDisk: (format ?? "raw") === "raw" ? "plain" : undefined,
  };
}

/** Closing the source closes the client. @param surveys see `NbdStream.progress` */
export function nbdSource(name: string, client: NbdExport, readLength: number, surveys = false): NbdSource {
  const stream = new NbdStream(client, readLength);
  return {
    name,
    path: undefined,
    size: client.size,
    file: undefined,
    guestDisk: "plain",
    stream: () => stream,
    dataProgress: () => stream.progress(surveys),
    close: () => {
      stream.close();
      client.close();
    },
  };
}

/**
 * Refuses an export that looks like an image file. The server may be exporting that file undecoded, or a guest may have
 * written an image header to its own disk. Only the user knows which is the case, and must name the format.
 */
async function refuseImageFile(client: NbdClient, name: string): Promise<void> {
  const { size } = client;
  const head = await readRange(client, 0, Math.min(size, HEAD_LENGTH));
  const tail = await readRange(client, alignDown(Math.max(0, size - TAIL_LENGTH), MAX_BLOCK_SIZE), size);
  const wrapper = detectWrapper(head);
  const found = (wrapper ?? detectFormat(head, tail.subarray(-TAIL_LENGTH))).name;
  if (found === "raw") {
    const type = identifyFile(head, tail.subarray(-TAIL_LENGTH), size);
    // Refuse only file types that may contain a disk, because a guest's disk may well begin with text or a document.
    return refuseFileType(type?.mayHoldDisk === true ? type : undefined, name);
  }
  const decode =
    wrapper === undefined ? advise`Set ${OPTION.format} to ${found} to decode it` : "Convert that file without NBD";
  throw new FormatError("FORMAT_UNSUPPORTED", `${name} looks like a ${found} file instead of a disk`, {
    remedy: advise`${decode}, or set ${OPTION.format} to raw to copy the export as it is.`,
  });
}

async function readRange(client: NbdClient, start: number, end: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(end - start);
  await readFully(new NbdStream(client, MAX_BLOCK_SIZE, { start, end }), bytes);
  return bytes;
}
