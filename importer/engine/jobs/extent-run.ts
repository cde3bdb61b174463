/**
 * Extents in host order, packed into about ten bytes each and read back one at a time.
 *
 * An extent is six numbers. It is stored as a mask byte that says which numbers differ from the previous extent's,
 * followed by the differences.
 */
import { SECTOR } from "../../../formats/helpers/bytes.ts";
import { ENCODINGS } from "./job.ts";
import type { DataExtent } from "./planner.ts";

const FIELDS = 6;

/**
 * Each difference between two extents' fields is stored as a varint. Its first byte has these flags and the low five
 * bits of the value; each later byte has seven more bits.
 */
const MORE = 0x80;
const NEGATIVE = 0x40;
const IN_SECTORS = 0x20;

/** The most extents that one ExtentRun holds. */
export const RUN_EXTENTS = 512;

/**
 * A scratch buffer that all ExtentRuns share while packing, since a growing array for each would leave a megabyte of
 * garbage. An extent takes a mask byte and at most eight bytes per field.
 */
const packed = new Uint8Array(RUN_EXTENTS * (1 + 8 * FIELDS));

export class ExtentRun {
  readonly #bytes: Uint8Array;
  readonly #current = Array.from({ length: FIELDS }, () => 0);
  #at = 0;

  /** @param extents at least one, and at most RUN_EXTENTS */
  constructor(extents: readonly DataExtent[]) {
    let [before, length] = [this.#current, 0];
    for (const extent of extents.toSorted((a, b) => a.stored.offset - b.stored.offset)) {
      const [fields, maskAt] = [fieldsOf(extent), length++];
      packed[maskAt] = 0;
      for (let field = 0; field < FIELDS; field++) {
        const difference = (fields[field] ?? 0) - (before[field] ?? 0);
        if (difference === 0) continue;
        packed[maskAt] = (packed[maskAt] ?? 0) | (1 << field);
        length = pack(difference, length);
      }
      before = fields;
    }
    this.#bytes = packed.slice(0, length);
    this.advance();
  }

  get byteLength(): number {
    return this.#bytes.length;
  }

  /** The host offset of the current extent. */
  get hostOffset(): number {
    return this.#current[0] ?? 0;
  }

  get current(): DataExtent {
    const [hostOffset = 0, offset = 0, length = 0, saved = 0, format = 0, skip = 0] = this.#current;
    const encoding = ENCODINGS[format % 8] ?? "plain";
    if (encoding === "plain")
      return { offset, length, stored: { encoding, offset: hostOffset, length: length - saved } };
    const decodedLength = Math.floor(format / 8);
    return { offset, length, stored: { encoding, offset: hostOffset, length: length - saved, decodedLength, skip } };
  }

  /** @returns false after the last extent */
  advance(): boolean {
    const mask = this.#bytes[this.#at++];
    if (mask === undefined) return false;
    for (let field = 0; field < FIELDS; field++)
      if ((mask & (1 << field)) !== 0) this.#current[field] = (this.#current[field] ?? 0) + this.#unpack();
    return true;
  }

  #unpack(): number {
    const first = this.#bytes[this.#at++] ?? 0;
    let value = first % 32;
    for (let byte = first, weight = 32; (byte & MORE) !== 0; weight *= 128) {
      byte = this.#bytes[this.#at++] ?? 0;
      value += (byte % 128) * weight;
    }
    return value * ((first & NEGATIVE) === 0 ? 1 : -1) * ((first & IN_SECTORS) === 0 ? 1 : SECTOR);
  }
}

function fieldsOf({ offset, length, stored }: DataExtent): number[] {
  const isPlain = stored.encoding === "plain";
  const format = isPlain ? 0 : stored.decodedLength * 8 + ENCODINGS.indexOf(stored.encoding);
  return [stored.offset, offset, length, length - stored.length, format, isPlain ? 0 : stored.skip];
}

/** Writes a difference into `packed` at `start`. @returns the position after its last byte */
function pack(difference: number, start: number): number {
  let at = start;
  const isInSectors = difference % SECTOR === 0;
  const value = Math.abs(difference) / (isInSectors ? SECTOR : 1);
  let byte = (difference < 0 ? NEGATIVE : 0) | (isInSectors ? IN_SECTORS : 0) | (value % 32);
  for (let rest = Math.floor(value / 32); rest > 0; rest = Math.floor(rest / 128)) {
    packed[at++] = byte | MORE;
    byte = rest % 128;
  }
  packed[at] = byte;
  return at + 1;
}
