/**
 * Maps a disk's blocks to their places in a new file. Blocks are appended in the order of their first write.
 *
 * The map is a set of tables behind a cache, so memory does not grow with the data. A format's inline tables are
 * appended before their data, which lets the file be read as a stream. For any other format the tables are only the map's own:
 * one borrows a block of the file when the cache overflows, and compact.ts takes that back.
 */
import { alignDown, alignUp, KIB } from "../../../formats/helpers/bytes.ts";
import { INLINE_ENTRY_SIZE, type InlineTables, type StoredBlock, type Table } from "../../../formats/output/table.ts";
import type { Storage } from "./disk-writer.ts";

/** The cache holds slices of tables. Slice n goes in line n modulo LINES. A full cache maps 32 GiB in blocks of 64 KiB. */
const SLICE_LENGTH = 4 * KIB;
const LINES = 1024;

const OWN_TABLE_LENGTH = 64 * KIB;
const OWN_ENTRIES: Pick<InlineTables, "hostOffsetAt" | "setEntry"> = {
  hostOffsetAt: (table, at) => table.getFloat64(at),
  setEntry: (table, at, hostOffset) => table.setFloat64(at, hostOffset),
};
/** The place of a table that has none in the file yet. */
const IN_CACHE = -1;

/** A range of the disk that is contiguous in the file. */
type MappedRun = { readonly offset: number; readonly hostOffset: number; length: number };

/** Every method throws TargetError. */
export class BlockMap {
  readonly table: Table;
  readonly file: Storage;
  /** The host offset of each table, or 0 if it is empty. It uses memory only where it is touched. */
  readonly tables: Float64Array;
  /** Bytes of the disk that one table maps. */
  readonly coverage: number;
  /** Bytes of the file that a block takes with its prefix. */
  readonly stride: number;
  /** Where the blocks end in the file. */
  end: number;
  readonly #sliceCoverage: number;
  readonly #entries: typeof OWN_ENTRIES;
  readonly #cache = new DataView(new ArrayBuffer(LINES * SLICE_LENGTH));
  /** For each line, the disk offset at which its slice starts. */
  readonly #lines: ({ readonly first: number; isDirty: boolean } | undefined)[] = [];
  /** Where the last compressed data ends, or 0. */
  #packedEnd = 0;
  #hasStoredTables = false;

  constructor(table: Table, file: Storage, start: number, maxSize: number) {
    const { blockSize, blockPrefix, inlineTables } = table;
    [this.table, this.file, this.end] = [table, file, start];
    this.coverage = (Math.min(blockSize, inlineTables ? Infinity : OWN_TABLE_LENGTH) / INLINE_ENTRY_SIZE) * blockSize;
    this.tables = new Float64Array(Math.ceil(maxSize / this.coverage));
    this.stride = blockSize + (blockPrefix?.length ?? 0);
    this.#sliceCoverage = (SLICE_LENGTH / INLINE_ENTRY_SIZE) * blockSize;
    this.#entries = inlineTables ?? OWN_ENTRIES;
  }

  /** Whether tables that the format does not have take blocks of the file. */
  get borrowsBlocks(): boolean {
    return this.table.inlineTables === undefined && this.#hasStoredTables;
  }

  /** The allocated parts of a range, ascending. @param allocate gives each missing block its place */
  *runs(start: number, end: number, allocate?: () => number): Generator<MappedRun> {
    for (const [from, to] of this.#slicesOf(start, end, allocate !== undefined)) {
      const runs: MappedRun[] = [];
      this.#visit(from, to, allocate !== undefined, (known, block) => {
        const host = known || (allocate?.() ?? 0);
        if (host === 0) return 0;
        const offset = Math.max(from, block);
        const [length, last] = [Math.min(to, block + this.table.blockSize) - offset, runs.at(-1)];
        if (last && last.offset + last.length === offset && last.hostOffset + last.length === host)
          last.length += length;
        else runs.push({ offset, hostOffset: host + offset - block, length });
        return host;
      });
      yield* runs;
    }
  }

  /** The allocated blocks, ascending. */
  *blocks(size: number): Generator<StoredBlock> {
    const { blockSize, inlineTables } = this.table;
    for (const [from, to] of this.#slicesOf(0, size, false)) {
      const found: StoredBlock[] = [];
      this.#visit(from, to, false, (hostOffset, block, at) => {
        if (hostOffset !== 0)
          found.push({
            index: block / blockSize,
            hostOffset,
            length: inlineTables?.lengthAt(this.#cache, at) ?? blockSize,
          });
        return hostOffset;
      });
      yield* found;
    }
  }

  /** Replaces the host offset of each allocated block in a range; 0 unmaps it. */
  remap(start: number, end: number, change: (hostOffset: number) => number): void {
    for (const [from, to] of this.#slicesOf(start, end, false))
      this.#visit(from, to, false, (host) => host && change(host));
  }

  /** Allocates one block of a compressed image, which may be done only once. @returns the host offset */
  pack(block: number, length: number): number {
    let host = 0;
    const allocate = (known: number): number => {
      if (known !== 0) throw new Error(`the block at ${block} is written twice`);
      return (host = length === this.table.blockSize ? this.append() : this.#appendBytes(length));
    };
    this.#visit(block, block + 1, true, allocate, length);
    return host;
  }

  /** @returns where the new block's data goes, which reads as zeros */
  append(): number {
    return (this.end += this.stride) - this.table.blockSize;
  }

  /** Reading the map afterwards causes no further write. */
  writeTables(): void {
    if (this.#hasStoredTables) for (let line = 0; line < LINES; line++) this.#evict(line);
    this.file.drain();
  }

  *#slicesOf(start: number, end: number, includesEmpty: boolean): Generator<readonly [number, number]> {
    for (let from = start; from < end;) {
      const isSkipped = !includesEmpty && this.tables[Math.floor(from / this.coverage)] === 0;
      const step = isSkipped ? this.coverage : this.#sliceCoverage;
      const to = Math.min(end, alignDown(from, step) + step);
      if (!isSkipped) yield [from, to];
      from = to;
    }
  }

  /** Replaces the host offset in each entry of a range within one slice. @param length that of a changed block */
  #visit(
    from: number,
    to: number,
    allocates: boolean,
    change: (hostOffset: number, block: number, at: number) => number,
    length = this.table.blockSize,
  ): void {
    const { blockSize, inlineTables } = this.table;
    const [index, first] = [Math.floor(from / this.coverage), alignDown(from, this.#sliceCoverage)];
    const line = (first / this.#sliceCoverage) % LINES;
    const table = (this.tables[index] ||= inlineTables ? this.#appendTable() : IN_CACHE);
    let cached = this.#lines[line];
    if (cached?.first !== first) {
      if (!allocates && table === IN_CACHE) return;
      this.#evict(line);
      const host = this.#hostOffsetOf(first);
      if (host === 0) this.#sliceIn(line).fill(0);
      else this.file.read(this.#sliceIn(line), host);
      this.#lines[line] = cached = { first, isDirty: false };
    }
    for (let block = alignDown(from, blockSize); block < to; block += blockSize) {
      const at = line * SLICE_LENGTH + ((block - first) / blockSize) * INLINE_ENTRY_SIZE;
      const known = this.#entries.hostOffsetAt(this.#cache, at);
      const host = change(known, block, at);
      if (host === known) continue;
      this.#entries.setEntry(this.#cache, at, host, length);
      cached.isDirty = true;
    }
  }

  /** The data that a table maps must follow it in the file, so the room after the last compressed data is given up. */
  #appendTable(): number {
    this.#packedEnd = 0;
    this.#hasStoredTables = true;
    return this.append();
  }

  /** Compressed data follows the previous such data, if the rest of that block is large enough or ends the file. */
  #appendBytes(length: number): number {
    let host = this.#packedEnd;
    const roomEnd = alignUp(host, this.stride);
    if (host + length > roomEnd) {
      const added = this.append();
      if (added !== roomEnd) host = added;
    }
    this.#packedEnd = host + length;
    return host;
  }

  #evict(line: number): void {
    const { first = 0, isDirty = false } = this.#lines[line] ?? {};
    const index = Math.floor(first / this.coverage);
    this.#lines[line] = undefined;
    if (!isDirty || this.tables[index] === 0) return;
    if (this.tables[index] === IN_CACHE) this.tables[index] = this.#appendTable();
    this.file.write(this.#sliceIn(line), this.#hostOffsetOf(first));
  }

  /** Where the slice for this disk offset lies in the file, or 0. */
  #hostOffsetOf(first: number): number {
    const table = this.tables[Math.floor(first / this.coverage)] ?? 0;
    return table <= 0 ? 0 : table + ((first % this.coverage) / this.#sliceCoverage) * SLICE_LENGTH;
  }

  #sliceIn(line: number): Uint8Array {
    return new Uint8Array(this.#cache.buffer, line * SLICE_LENGTH, SLICE_LENGTH);
  }
}
