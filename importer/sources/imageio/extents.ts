/**
 * Parses an imageio server's `/extents` response: ascending, contiguous ranges, with `zero` set on those that read as
 * zeros. `hole` is ignored, because allocation does not matter to a copy.
 */
import { SourceError } from "../../errors.ts";

/**
 * The size limit for the JSON list of extents, enough for about 220,000. If the list is longer, the whole disk is
 * downloaded, including its zeros.
 */
export const MAX_LIST_LENGTH = 16 * 1024 * 1024;

/** Zero gaps up to this length are fetched with the surrounding data, which is faster than another request. */
const SHORT_ZEROS = 64 * 1024;

/** A range of the disk, `[start, end)`. */
export interface DataRun {
  readonly start: number;
  readonly end: number;
}

export interface DiskExtents {
  /** The disk size in bytes, which is the end of the last extent. */
  readonly size: number;
  /** In ascending order. The gaps are zeros. */
  readonly runs: readonly DataRun[];
}

/**
 * @param name the disk's name, for error messages
 * @throws SourceError SOURCE_UNAVAILABLE if the list is invalid
 */
export function parseExtents(json: Uint8Array, name: string): DiskExtents {
  const list = parseList(json);
  if (list === undefined) throw untrusted(name, "not a JSON array");
  const runs: { readonly start: number; end: number }[] = [];
  let at = 0;
  for (const [index, entry] of list.entries()) {
    const extent = parseExtent(entry);
    if (extent === undefined) throw untrusted(name, `entry ${index} is malformed`);
    if (extent.start !== at) {
      throw untrusted(name, `an extent starts at ${extent.start} instead of ${at}, cannot safely append`);
    }
    at += extent.length;
    if (!Number.isSafeInteger(at)) throw untrusted(name, "the total length is too large");
    if (extent.zero || extent.length === 0) continue;
    const last = runs.at(-1);
    if (last !== undefined && extent.start - last.end <= SHORT_ZEROS) last.end = at;
    else runs.push({ start: extent.start, end: at });
  }
  return { size: at, runs };
}

/**
 * Clips the extents to `size`, because the storage volume on the oVirt host may be larger than the virtual disk that it
 * holds.
 */
export function clipExtents(extents: DiskExtents, size: number): DiskExtents {
  if (extents.size <= size) return extents;
  const inside = extents.runs.filter((run) => run.start < size);
  return { size, runs: inside.map(({ start, end }) => ({ start, end: Math.min(end, size) })) };
}

function parseList(json: Uint8Array): readonly unknown[] | undefined {
  try {
    const list: unknown = JSON.parse(new TextDecoder().decode(json));
    return Array.isArray(list) ? list : undefined;
  } catch {
    return undefined;
  }
}

interface Extent {
  readonly start: number;
  readonly length: number;
  readonly zero: boolean;
}

function parseExtent(entry: unknown): Extent | undefined {
  if (typeof entry !== "object" || entry === null) return undefined;
  const { start, length, zero } = entry as Readonly<Record<string, unknown>>;
  if (!isOffset(start) || !isOffset(length) || typeof zero !== "boolean") return undefined;
  return { start, length, zero };
}

function isOffset(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function untrusted(name: string, how: string): SourceError {
  return new SourceError("SOURCE_UNAVAILABLE", `the server of ${name} returned an invalid extent list: ${how}`);
}
