/**
 * Reads an archive member from a stream, and reports the gaps between its extents as zeros.
 */
import type { Member } from "../../formats/archives/archive.ts";
import { FormatError } from "../../formats/errors.ts";
import type { StreamWindow } from "../io/stream-window.ts";

export class MemberContent {
  readonly #member: Member;
  readonly #window: StreamWindow;
  #position = 0;
  #extent = 0;

  /** @param window the archive, positioned at or before the member's first byte */
  constructor(member: Member, window: StreamWindow) {
    this.#member = member;
    this.#window = window;
  }

  /**
   * See `ByteStream.readSparse`.
   * @throws FormatError FORMAT_CORRUPT if the archive is truncated
   */
  async readSparse(into: Uint8Array): Promise<number> {
    const count = await this.#read(into);
    this.#position += Math.abs(count);
    return count;
  }

  async #read(into: Uint8Array): Promise<number> {
    const { size, extents } = this.#member;
    const left = size - this.#position;
    if (left === 0 || into.length === 0) return 0;
    let extent = extents.at(this.#extent);
    if (extent !== undefined && extent.offset + extent.length <= this.#position) {
      this.#extent += 1;
      extent = extents.at(this.#extent);
    }
    if (extent === undefined || extent.offset > this.#position) {
      return -Math.min(into.length, left, (extent?.offset ?? Infinity) - this.#position);
    }
    const within = this.#position - extent.offset;
    await this.#window.skipTo(extent.hostOffset + within);
    const count = await this.#window.readSparse(into.subarray(0, Math.min(into.length, extent.length - within)));
    if (count === 0) throw truncated(this.#member);
    return count;
  }
}

export function truncated(member: Member): FormatError {
  return new FormatError("FORMAT_CORRUPT", `the archive ends inside its member "${member.name.slice(0, 200)}"`, {
    remedy: "It is probably truncated; download it again.",
  });
}
