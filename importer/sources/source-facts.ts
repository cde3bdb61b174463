/**
 * Answers the processor's questions about a source, whatever kind it is.
 */
import fs from "node:fs";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { versionStamp } from "../download/version-stamp.ts";
import { withoutSignature } from "../http/request/signed-url.ts";
import type { SourceVersion } from "../targets/checkpoint-store.ts";
import type { Source } from "./source.ts";

/**
 * What identifies this version of the source in a later process. Progress is saved under the first identity, and
 * continued under any. They may hold a secret. Saved progress has their hashes, so their forms must not change.
 * @returns none unless the source is a remote file
 */
export function identitiesOf({ download }: Source): readonly (readonly unknown[])[] {
  if (download === undefined) return [];
  const { location, representation } = download.file;
  const { validator, size, etag, lastModified, isDatedNow } = representation;
  // Include the URL, because a validator (ETag or date) is meaningful only for one resource (RFC 9110, 8.8.1).
  const exact = [location.first.href, location.resource, validator, size];
  const unsigned = withoutSignature(location.first);
  // Swift sends its ETags without quotes, which leaves the date as the validator.
  const isStrong = validator !== undefined && etag !== undefined && !etag.startsWith("W/");
  // A renewed link must show the same date too, which rules out a date that is just the time of the response.
  const isRenewable = unsigned !== undefined && isStrong && isDatedNow !== true;
  return isRenewable ? [[unsigned, location.resource, etag, size, lastModified], exact] : [exact];
}

/** Complements `identitiesOf`, which may have only one of the ETag and the date. */
export function stampOf({ download }: Source): SourceVersion | undefined {
  return download && versionStamp(download.file.representation);
}

/** Whether a hypervisor or a volume supplies the disk. Its guest may have written any layout, which is then no evidence. */
export function isLiveDisk({ guestDisk, capacity, format, file }: Source): boolean {
  const fd = file?.spec.fd;
  return (guestDisk ?? capacity ?? format) !== undefined || (fd !== undefined && fs.fstatSync(fd).isBlockDevice());
}

/** Whether the source could end early without an error, as a download of unknown length can. */
export function mayEndEarly({ download, size }: Source): boolean {
  return download !== undefined && size === undefined;
}

/** Whether the source has ended, and neither its transport nor its own checksum or size proves that it was whole. */
export function isEndUnconfirmed({ download, integrity, capacity }: Source): boolean {
  return download?.file.mayBeCut === true && (integrity ?? capacity) === undefined;
}

/** The time spent waiting for the source. @param streamMs the wait for its stream, if it is read as one */
export function waitedMsOf(source: Source, streamMs: number | undefined): number {
  return source.transferred?.().waitedMs ?? streamMs ?? source.download?.waitedMs ?? 0;
}

/** The source's size without the holes of a local file. Devices and some filesystems state no allocation. */
export function allocatedSize({ size, path, file }: Source): number | undefined {
  if (path === undefined || file?.spec.fd === undefined) return size;
  return Math.min(file.size, fs.fstatSync(file.spec.fd).blocks * SECTOR || Infinity);
}
