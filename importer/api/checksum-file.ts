/**
 * Gets a source's checksum from a list at a path or URL.
 */
import { unescape } from "node:querystring";
import { parseUrl } from "../../formats/helpers/url.ts";
import { readFully } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { requireText } from "../../formats/helpers/text.ts";
import { isHtmlPage } from "../../formats/identify/html-page.ts";
import { UsageError } from "../errors.ts";
import { findChecksum, joinedName, parseChecksumList } from "../io/checksum-list.ts";
import type { Checksum } from "../io/checksum.ts";
import { sourceTypeOf } from "../sources/registry.ts";
import { isDescriptorPath } from "../sources/standard-input.ts";
import { orInterrupted } from "../system/or-interrupted.ts";
import { absolutePath } from "../system/os-path.ts";
import { Resources } from "../system/resources.ts";
import { Call, pathOrUrl, type PendingSource } from "./call.ts";
import { CONVERT_RULES } from "./check-options.ts";

const MAX_LIST_LENGTH = 4 * MIB;

export interface ChecksumFile {
  /** @throws UsageError unless the checksum file has exactly one checksum for the source */
  checksumOf(source: PendingSource, pieces?: readonly string[]): Checksum;
  /** Whether the list was revalidated. Its images must be too, or a cache could pair it with an older image. */
  readonly revalidates: boolean;
}

/**
 * Reads a checksum list such as SHA256SUMS. It is read once for the source and all overlays, since it may be a pipe.
 * @throws UsageError, SourceError, Interrupted
 */
export async function readChecksumFile(
  file: string,
  source: PendingSource,
  overlays: readonly string[],
  call: Call,
): Promise<ChecksumFile> {
  const name = pathOrUrl(file);
  if (name === "-" && source === "-")
    throw new UsageError("standard input cannot be both the source and the checksum file");
  await using resources = new Resources();
  const isElsewhere = isOtherServer(name, [source, ...overlays]);
  const options = { ...call.options, ...(isElsewhere && { headers: undefined, service: undefined }), forceShare: true };
  // Reuse the call's client certificate instead of reading it again, because the key may have come from a pipe.
  const scope = call.warnings.scope();
  const reading = { ...options, cert: undefined, key: undefined };
  const own = new Call(reading, CONVERT_RULES, resources, scope, undefined, call.access);
  const clientCertificate = certificateFor(name, [source, ...overlays], call);
  const opened = await own.open(name, { clientCertificate, revalidates: true, ...call.withoutJoin });
  const bytes = Buffer.allocUnsafe(MAX_LIST_LENGTH + 1);
  const length = await orInterrupted(readFully(resources.use(opened.stream()), bytes), call.signal);
  if (length > MAX_LIST_LENGTH) {
    throw new UsageError(`the checksum file ${opened.name} is larger than the limit of ${MAX_LIST_LENGTH} bytes`);
  }
  const refuse = (problem: string): Error => new UsageError(`the checksum file ${opened.name} ${problem}`);
  const list = parseChecksumList(requireText(bytes.subarray(0, length), refuse));
  const shown = isHtmlPage(bytes.subarray(0, Math.min(length, 4096)))
    ? `${opened.name} (a web page, perhaps for signing in)`
    : opened.name;
  const message = `${opened.name} is signed, but the signature was not verified; gpg --verify does that`;
  // What happened while the list was read says nothing about the disk.
  scope.drop();
  if (list.isSigned) call.warnings.add({ code: "SIGNATURE_NOT_VERIFIED", message });
  return {
    checksumOf(image, pieces) {
      const path = pathOf(image, call);
      const isUrl = typeof image === "string" && /^https?:\/\//i.test(image);
      return findChecksum(list, path && pieces ? joinedName(list, path, pieces, opened.name) : path, shown, isUrl);
    },
    revalidates: opened.download !== undefined,
  };
}

/**
 * Whether the URL `name` is on a different server from the first remote image in `images`. The user's HTTP headers and
 * request signatures are credentials, and are meant only for that image's server.
 */
export function isOtherServer(name: string, images: readonly PendingSource[]): boolean {
  const server = images.map(serverOf).find((one) => one !== undefined);
  return server !== undefined && server !== serverOf(name);
}

/**
 * Returns the client certificate if the URL `name` has the same host as the first remote image in `images`. The port
 * may differ, as it may in a redirect.
 */
export function certificateFor(name: string, images: readonly PendingSource[], call: Call): Call["clientCertificate"] {
  const server = images.map(serverOf).find((one) => one !== undefined) ?? name;
  return parseUrl(server)?.hostname === parseUrl(name)?.hostname ? call.clientCertificate : undefined;
}

function serverOf(name: PendingSource): string | undefined {
  const url = typeof name === "string" ? parseUrl(name) : null;
  return url === null || url.host === "" ? undefined : `${url.protocol}//${url.host}`;
}

/**
 * The path to look up in a checksum list. Undefined for a source without a path, such as a stream or container image.
 */
function pathOf(source: PendingSource, { options }: Call): string | undefined {
  if (typeof source !== "string") return undefined;
  const type = sourceTypeOf(source, options.service);
  if (type === "file") return isDescriptorPath(source) ? undefined : absolutePath(source);
  if (type !== "http" && type !== "s3" && type !== "gcs") return undefined;
  return /^https?:/i.test(source) ? unescape(parseUrl(source)?.pathname ?? "") : source;
}
