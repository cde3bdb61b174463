/**
 * A tar entry's exact type, permissions and modification time. Owners are not read.
 */
import { FormatError } from "../../errors.ts";
import { readNumber, typeOf } from "./header.ts";
import type { TarEntry } from "./tar.ts";

export interface TarAttributes {
  /** Permissions with set-user-ID, set-group-ID and sticky: 0 to 0o7777. */
  readonly mode: number;
  /** Seconds since 1970, possibly fractional or negative; undefined if the field is invalid. */
  readonly modifiedAt: number | undefined;
}

/** Offset and length in bytes of header fields. */
const MODE = [100, 8] as const;
const MODIFIED_AT = [136, 12] as const;

/** The modulus that keeps the permission bits; old tars repeat the file type above them. */
const MODE_BITS = 0o10000;

/** A pax time: POSIX.1 "pax Extended Header File Times". */
const PAX_TIME = /^-?\d{1,12}(?:\.\d*)?$/;

/** The known type flags among entries of kind `other`. */
const OTHERS = { "3": "character-device", "4": "block-device", "6": "pipe", D: "folder", V: "label" } as const;

/** The exact type of an `other` entry: `folder` for GNU tar's directory listings, undefined if it is unknown. */
export function otherKind(entry: TarEntry): (typeof OTHERS)[keyof typeof OTHERS] | undefined {
  const type = typeOf(entry.block);
  return Object.hasOwn(OTHERS, type) ? OTHERS[type as keyof typeof OTHERS] : undefined;
}

/** @throws FormatError FORMAT_CORRUPT, FORMAT_OUT_OF_BOUNDS if the mode is not a valid number */
export function readAttributes({ name, block, pax }: TarEntry): TarAttributes {
  const mode = readNumber(block, MODE, `the mode of ${JSON.stringify(name.slice(0, 100))}`) % MODE_BITS;
  const time = pax.values.get("mtime");
  if (time !== undefined) return { mode, modifiedAt: PAX_TIME.test(time) ? Number(time) : undefined };
  return { mode, modifiedAt: readTime(block) };
}

/** An invalid time, or a base-256 time before 1970, is no reason to reject a file. */
function readTime(block: Uint8Array): number | undefined {
  try {
    return readNumber(block, MODIFIED_AT, "a time");
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
}
