/**
 * Resolves the paths in DECANT_OVERLAYS against the source's URL.
 *
 * The paths are untrusted, and are requested with the source's credentials. So they are never parsed as URLs: each is
 * split into segments, which are encoded again and appended to the source's own server and bucket.
 */
import { parseUrl } from "../../../formats/helpers/url.ts";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { unpacksArchive, type WorkerConfig } from "../../contract/config.ts";
import { MAX_OVERLAY_LIST_LENGTH, MAX_OVERLAYS } from "../../contract/overlay-list.ts";
import { UsageError } from "../../errors.ts";
import { encodeKey, splitUrl } from "../../sources/object-path.ts";

type Settings = Pick<WorkerConfig, "source" | "endpoint" | "overlays" | "options" | "contentType" | "nodePull">;

interface Location {
  /** Scheme and authority. */
  readonly server: string;
  /** The path's segments without the file name, as the URL spells them. */
  readonly directory: readonly string[];
  readonly encode: (segment: string) => string;
}

/**
 * Returns the overlays' URLs, or an empty list if there are no overlays. The source's query string is not passed on.
 * @throws UsageError
 */
export function overlayUrls(config: Settings): string[] {
  const { source, endpoint, overlays } = config;
  if (overlays === undefined) return [];
  if (!["http", "s3", "gcs"].includes(source) || config.nodePull || unpacksArchive(config))
    throw refusal("needs a disk image from HTTP, S3 or GCS");
  if (config.options.checksum !== undefined) throw refusal("excludes a checksum, which would cover only the base");
  if (Buffer.byteLength(overlays) > MAX_OVERLAY_LIST_LENGTH)
    throw refusal(`is longer than ${MAX_OVERLAY_LIST_LENGTH} bytes`);
  const paths = overlays.split(/[\s,]+/).filter((path) => path !== "");
  if (paths.length === 0 || paths.length > MAX_OVERLAYS) throw refusal(`must have 1 to ${MAX_OVERLAYS} paths`);
  const { location, file } = locate(endpoint, source);
  const urls = paths.map((path, index) => resolve(path, index, location, source !== "http"));
  const own = [location.server, ...location.directory, file].join("/");
  if (new Set([own, ...urls]).size <= urls.length) throw refusal("names a file twice, or the source itself");
  return urls;
}

function locate(endpoint: string, source: string): { readonly location: Location; readonly file: string } {
  const at = (server: string, path: string, encode: Location["encode"]): ReturnType<typeof locate> => {
    const directory = path.split("/");
    const file = directory.pop() ?? "";
    return { location: { server, directory, encode }, file };
  };
  // In an s3:// or gs:// URL the object key is literal, so its segments are not percent-encoded.
  const [, scheme, key] = /^(s3:\/|gs:\/)\/(.*)$/is.exec(endpoint) ?? [];
  if (scheme !== undefined && key !== undefined) return at(scheme, key, (segment) => segment);
  if (source !== "http") {
    const { origin, path } = splitUrl(endpoint);
    return at(origin.origin, encodeKey(path), encodeKey);
  }
  const url = parseUrl(endpoint);
  if (url === null || !/^https?:$/.test(url.protocol)) throw refusal("needs a source with an http or https URL");
  return at(new URL("/", url).href.slice(0, -1), url.pathname.slice(1), encodeKey);
}

/**
 * @param hasBucket true if the URL's first path segment may be a bucket name. `path` must then not change that segment,
 *   neither by leaving it with `..` nor by adding a directory where `directory` is empty.
 */
function resolve(path: string, index: number, { server, directory, encode }: Location, hasBucket: boolean): string {
  const segments = path.split("/").map(decode);
  const start = segments[0] === "." ? 1 : 0;
  const ups = segments.slice(start).findIndex((segment) => segment !== "..");
  const names = segments.slice(start + ups);
  // The message omits the entry, since it may be a URL with a password or a signature.
  if (ups === -1 || /[?#]/.test(path) || !names.every(isFileName))
    throw refusal(`must have relative paths without a query, which entry ${index + 1} is not`);
  const kept = directory.length - ups;
  const leavesBucket = hasBucket && kept === 0 && (directory.length > 0 || names.length > 1);
  if (kept < 0 || leavesBucket) throw refusal(`must stay in the source's server and bucket, unlike ${quoted(path)}`);
  return [server, ...directory.slice(0, kept), ...names.map(encode)].join("/");
}

/** Empty if the percent-encoding is invalid. */
function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return "";
  }
}

function isFileName(segment: string): boolean {
  return !/^\.{0,2}$|[/\\\p{Cc}]/u.test(segment);
}

function refusal(text: string): UsageError {
  return new UsageError(`the list of overlays (decant.dev/overlays) ${text}`);
}
