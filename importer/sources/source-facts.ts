/**
 * Answers the processor's questions about a source, whatever kind it is.
 */
import fs from "node:fs";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { versionStamp } from "../download/version-stamp.ts";
import type { SourceVersion } from "../targets/checkpoint-store.ts";
import type { Source } from "./source.ts";

/**
 * What identifies this version of the source in a later process. It may hold a secret. Checkpoints store its hash, so
 * its form must not change.
 * @returns undefined unless the source is a remote file
 */
export function identityOf({ download }: Source): readonly unknown[] | undefined {
  if (download === undefined) return undefined;
  const { location, representation } = download.file;
  // Include the URL, because a validator (ETag or date) is meaningful only for one resource (RFC 9110, 8.8.1).
  return [location.first.href, location.resource, representation.validator, representation.size];
}

/** Complements `identityOf`, which has only one of the ETag and the date. */
export function stampOf({ download }: Source): SourceVersion | undefined {
  return download && versionStamp(download.file.representation);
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
