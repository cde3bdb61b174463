/**
 * The map of a sparse member: which ranges of it the archive stores, in any of GNU tar's four layouts.
 *
 * The stored ranges follow each other from the member's first data block. GNU tar aligns each to a block, which matters
 * only if a range other than the last is not a multiple of 512 bytes long.
 */
import { alignUp } from "../../helpers/bytes.ts";
import { FormatError } from "../../errors.ts";
import type { MemberExtent } from "../archive.ts";
import { BLOCK } from "./header.ts";

/** This many extents take about 25 MB, and no driver holds two such members at once. */
export const MAX_SPARSE_ENTRIES = 256 * 1024;

export class SparseMap {
  // Alternating offsets and lengths: 16 bytes per entry, where an object would take 64 or more.
  readonly #numbers: number[] = [];

  get entries(): number {
    return this.#numbers.length / 2;
  }

  /**
   * @param offset in the member
   * @param length stored bytes; 0 only marks the end of the member
   * @throws FormatError FORMAT_CORRUPT if it starts before the previous entry ends, FORMAT_OUT_OF_BOUNDS beyond limits
   */
  add(offset: number, length: number): void {
    const count = this.#numbers.length;
    if (count >= 2 * MAX_SPARSE_ENTRIES) throw tooManyEntries();
    const end = count === 0 ? 0 : (this.#numbers[count - 2] ?? 0) + (this.#numbers[count - 1] ?? 0);
    if (offset < end) {
      throw new FormatError(
        "FORMAT_CORRUPT",
        `a sparse map entry starts at ${offset}, before the previous entry ends at ${end}`,
      );
    }
    if (!Number.isSafeInteger(offset + length)) {
      throw new FormatError("FORMAT_OUT_OF_BOUNDS", "the end of a sparse map entry exceeds the limit of 2^53 - 1");
    }
    this.#numbers.push(offset, length);
  }

  /**
   * The member's extents; neighbours are merged.
   * @param size of the member, holes included
   * @param dataOffset where the stored ranges start in the archive
   * @param storedSize how many bytes the header says are stored there
   * @throws FormatError FORMAT_CORRUPT if the map exceeds the member's size or does not match the stored size
   */
  extents(size: number, dataOffset: number, storedSize: number): MemberExtent[] {
    const extents: MemberExtent[] = [];
    let hostOffset = dataOffset;
    for (let at = 0; at < this.#numbers.length; at += 2) {
      const offset = this.#numbers[at] ?? 0;
      const length = this.#numbers[at + 1] ?? 0;
      if (offset + length > size) {
        throw new FormatError(
          "FORMAT_CORRUPT",
          `a sparse map ends at ${offset + length}, beyond the member's size of ${size}`,
        );
      }
      hostOffset = alignUp(hostOffset, BLOCK);
      if (length > 0) append(extents, { offset, length, hostOffset });
      hostOffset += length;
    }
    if (alignUp(hostOffset - dataOffset, BLOCK) !== alignUp(storedSize, BLOCK)) {
      throw new FormatError(
        "FORMAT_CORRUPT",
        `a sparse map describes ${hostOffset - dataOffset} stored bytes, but the header says ${storedSize}`,
      );
    }
    return extents;
  }
}

export function tooManyEntries(): FormatError {
  return new FormatError("FORMAT_OUT_OF_BOUNDS", `a sparse map has more than ${MAX_SPARSE_ENTRIES} entries`, {
    remedy: "Extract the archive with tar first.",
  });
}

function append(extents: MemberExtent[], extent: MemberExtent): void {
  const last = extents.at(-1);
  if (
    last?.offset === undefined ||
    last.offset + last.length !== extent.offset ||
    last.hostOffset + last.length !== extent.hostOffset
  ) {
    extents.push(extent);
  } else {
    extents[extents.length - 1] = { ...last, length: last.length + extent.length };
  }
}
