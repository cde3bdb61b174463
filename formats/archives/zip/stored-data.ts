/**
 * The stored bytes of one zip member.
 *
 * A writer that cannot seek puts the sizes in a data descriptor after the data. That is found by its signature, together
 * with a stored size that equals its distance from the start; the CRC and the central directory confirm it later.
 */
import type { ByteStream } from "../../byte-stream.ts";
import { hasMagic, u64le, viewOf } from "../../bytes.ts";
import type { ArchiveReader } from "../archive-reader.ts";
import { CENTRAL_HEADER, DESCRIPTOR, LOCAL_HEADER } from "./records.ts";
import type { ZipMember } from "./records.ts";

const DESCRIPTOR_LENGTH = 16;
const ZIP64_DESCRIPTOR_LENGTH = 24;
/** The longest descriptor and the signature after it. */
const LOOK_AHEAD = ZIP64_DESCRIPTOR_LENGTH + 4;

export class StoredData implements ByteStream {
  readonly #reader: ArchiveReader;
  readonly #member: ZipMember;
  readonly #start: number;
  /** The bytes up to here are known to be data. */
  #end: number;
  #descriptorLength = 0;

  /** @param member its sizes and CRC are filled in from the descriptor */
  constructor(reader: ArchiveReader, member: ZipMember) {
    this.#reader = reader;
    this.#member = member;
    this.#start = reader.position;
    this.#end = reader.position + (member.storedSize ?? 0);
  }

  async read(into: Uint8Array): Promise<number> {
    const available = await this.#available();
    return available === 0 ? 0 : await this.#reader.read(into.subarray(0, available));
  }

  /** Moves the reader to the next header. */
  async skip(): Promise<void> {
    while ((await this.#available()) > 0) await this.#reader.skipTo(this.#end);
    await this.#reader.skipTo(this.#end + this.#descriptorLength);
  }

  close(): void {
    // The reader stays open for the next member.
  }

  async #available(): Promise<number> {
    if (this.#member.storedSize === undefined && this.#reader.position === this.#end) await this.#search();
    return Math.max(0, this.#end - this.#reader.position);
  }

  async #search(): Promise<void> {
    const bytes = await this.#reader.peek(LOOK_AHEAD);
    const last = bytes.length - LOOK_AHEAD;
    if (last < 0) throw this.#reader.truncated();
    for (let at = bytes.indexOf(DESCRIPTOR); at !== -1 && at <= last; at = bytes.indexOf(DESCRIPTOR, at + 1)) {
      const storedSize = this.#end + at - this.#start;
      if (bytes.readUInt32LE(at + 8) !== storedSize % 2 ** 32) continue;
      const isZip64 = [LOCAL_HEADER, CENTRAL_HEADER].some((next) =>
        hasMagic(bytes, next, at + ZIP64_DESCRIPTOR_LENGTH),
      );
      this.#member.storedSize = storedSize;
      this.#member.crc = bytes.readUInt32LE(at + 4);
      this.#member.size = isZip64 ? u64le(viewOf(bytes), at + 16, "a zip64 size") : bytes.readUInt32LE(at + 12);
      this.#descriptorLength = isZip64 ? ZIP64_DESCRIPTOR_LENGTH : DESCRIPTOR_LENGTH;
      this.#end += at;
      return;
    }
    this.#end += last + 1;
  }
}
