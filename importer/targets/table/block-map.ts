/**
 * Maps a disk's blocks to their places in a new file, for all threads. Blocks are appended in the order of their first write.
 *
 * The map is a set of tables behind a shared cache, so memory does not grow with the data. A format's inline tables are
 * appended before their data, which lets the file be read as a stream. For any other format the tables are only the map's own:
 * one borrows a block of the file when the cache overflows, and compact.ts takes that back.
 */
import { alignDown, alignUp, isZero, KIB } from "../../../formats/helpers/bytes.ts";
import type { FormatOptions } from "../../../formats/output/output-format.ts";
import { outputFormats } from "../../../formats/output/registry.ts";
import { INLINE_ENTRY_SIZE, type InlineTables, type StoredBlock, type Table } from "../../../formats/output/table.ts";
import { targetCall } from "../../errors.ts";
import { PositionedWriter, type WriterSpec } from "../positioned-writer.ts";
import { allocateLocks, withLock } from "../shared-locks.ts";

/** The cache holds slices of tables. Slice n goes in slot n modulo SLOTS. A full cache maps 32 GiB in blocks of 64 KiB. */
const SLICE_LENGTH = 4 * KIB;
const SLOTS = 1024;

const OWN_TABLE_LENGTH = 64 * KIB;
const OWN_ENTRIES: Pick<InlineTables, "hostOffsetAt" | "setEntry"> = {
  hostOffsetAt: (table, at) => table.getFloat64(at),
  setEntry: (table, at, hostOffset) => table.setFloat64(at, hostOffset),
};
/** The place of a table that has none in the file yet. */
const IN_CACHE = -1;

/** Where the blocks end, where the last compressed data ends (or 0), and whether a table lies in the file. */
const [END, PACKED_END, HAS_STORED_TABLES] = [0, 1, 2];

/** The map's shared state, as plain data that can be sent to a thread. The arrays use memory only where they are touched. */
export type BlockMapSpec = ReturnType<typeof blockMapSpec>;

/** A file that may hold its disk in blocks. */
export type DiskWriterSpec = WriterSpec & { readonly map?: BlockMapSpec };

/** A range of the disk that is contiguous in the file. */
type MappedRun = { readonly offset: number; readonly hostOffset: number; length: number };

/** @param format the index in the registry of output formats */
export function blockMapSpec(format: number, options: FormatOptions) {
  const numbers = (count: number): Float64Array => new Float64Array(new SharedArrayBuffer(8 * count));
  const bytes = (count: number): Uint8Array => new Uint8Array(new SharedArrayBuffer(count));
  const maxSize = outputFormats[format]?.maxSize(options) ?? 0;
  return {
    format,
    options,
    /** The host offset of each table, or 0 if it is empty. */
    tables: numbers(Math.ceil(maxSize / coverageOf(tableOf(format, options)))),
    slices: bytes(SLOTS * SLICE_LENGTH),
    /** For each slot, the disk offset at which its slice ends, or 0. */
    cached: numbers(SLOTS),
    isDirty: bytes(SLOTS),
    state: numbers(3),
    locks: allocateLocks(),
  };
}

function tableOf(format: number, options: FormatOptions): Table {
  const layout = outputFormats[format]?.layout;
  if (layout?.kind !== "table") throw new Error("the output format has no table");
  return layout.open(options);
}

function coverageOf({ blockSize, inlineTables }: Table): number {
  return (Math.min(blockSize, inlineTables ? Infinity : OWN_TABLE_LENGTH) / INLINE_ENTRY_SIZE) * blockSize;
}

/** Every method throws TargetError. */
export class BlockMap {
  readonly table: Table;
  readonly tables: Float64Array;
  /** Bytes of the disk that one table maps. */
  readonly coverage: number;
  /** Bytes of the file that a block takes with its prefix. */
  readonly stride: number;
  readonly #sliceCoverage: number;
  readonly #shared: BlockMapSpec;
  readonly #cache: DataView;
  readonly #entries: typeof OWN_ENTRIES;
  readonly #file: PositionedWriter;
  readonly #name: string;

  constructor(shared: BlockMapSpec, file: WriterSpec) {
    const { blockSize, blockPrefix, inlineTables } = (this.table = tableOf(shared.format, shared.options));
    this.tables = shared.tables;
    this.coverage = coverageOf(this.table);
    this.stride = blockSize + (blockPrefix?.length ?? 0);
    this.#sliceCoverage = (SLICE_LENGTH / INLINE_ENTRY_SIZE) * blockSize;
    this.#shared = shared;
    this.#cache = new DataView(shared.slices.buffer);
    this.#entries = inlineTables ?? OWN_ENTRIES;
    // Tables bypass the write queue, since they may be read back right after being written.
    this.#file = new PositionedWriter({ ...file, queue: undefined, writeBehind: undefined });
    this.#name = file.name;
  }

  get end(): number {
    return this.#shared.state[END] ?? 0;
  }

  set end(hostOffset: number) {
    this.#shared.state[END] = hostOffset;
  }

  /** Whether tables that the format does not have take blocks of the file. */
  get borrowsBlocks(): boolean {
    return this.table.inlineTables === undefined && this.#shared.state[HAS_STORED_TABLES] === 1;
  }

  /** What to write to the file, and where, for this data of the disk. Appends the blocks that it needs; zeros need none. */
  place(bytes: Uint8Array, start: number): (readonly [hostOffset: number, bytes: Uint8Array])[] {
    const { blockPrefix } = this.table;
    const writes: [number, Uint8Array][] = [];
    const allocate = (): number => {
      if (blockPrefix !== undefined) writes.push([this.end, blockPrefix]);
      return this.append();
    };
    for (const { offset, hostOffset, length } of this.runs(
      start,
      start + bytes.length,
      isZero(bytes) ? undefined : allocate,
    ))
      writes.push([hostOffset, bytes.subarray(offset - start, offset - start + length)]);
    return writes;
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

  /** Called while no other thread uses the map. Reading it then causes no further write. */
  writeTables(): void {
    if (this.#shared.state[HAS_STORED_TABLES] === 1) for (let slot = 0; slot < SLOTS; slot++) this.#evict(slot);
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
    const { tables, cached, isDirty, locks } = this.#shared;
    const { blockSize, inlineTables } = this.table;
    const [index, first] = [Math.floor(from / this.coverage), alignDown(from, this.#sliceCoverage)];
    const slot = (first / this.#sliceCoverage) % SLOTS;
    withLock(locks, 0, () => {
      tables[index] ||= inlineTables ? this.#appendTable() : IN_CACHE;
      if (cached[slot] !== first + this.#sliceCoverage) {
        if (!allocates && tables[index] === IN_CACHE) return;
        this.#load(slot, first);
      }
      for (let block = alignDown(from, blockSize); block < to; block += blockSize) {
        const at = slot * SLICE_LENGTH + ((block - first) / blockSize) * INLINE_ENTRY_SIZE;
        const known = this.#entries.hostOffsetAt(this.#cache, at);
        const host = change(known, block, at);
        if (host === known) continue;
        this.#entries.setEntry(this.#cache, at, host, length);
        isDirty[slot] = 1;
      }
    });
  }

  /** The data that a table maps must follow it in the file, so the room after the last compressed data is given up. */
  #appendTable(): number {
    this.#shared.state[PACKED_END] = 0;
    this.#shared.state[HAS_STORED_TABLES] = 1;
    return this.append();
  }

  /** Compressed data follows the previous such data, if the rest of that block is large enough or ends the file. */
  #appendBytes(length: number): number {
    let host = this.#shared.state[PACKED_END] ?? 0;
    const roomEnd = alignUp(host, this.stride);
    if (host + length > roomEnd) {
      const added = this.append();
      if (added !== roomEnd) host = added;
    }
    this.#shared.state[PACKED_END] = host + length;
    return host;
  }

  #load(slot: number, first: number): void {
    this.#evict(slot);
    const [slice, host] = [this.#sliceIn(slot), this.#hostOffsetOf(first)];
    const read = (): number => (host === 0 ? 0 : this.#file.readDirect(slice, host));
    slice.fill(0, targetCall(`read at ${host} from`, this.#name, read));
    this.#shared.cached[slot] = first + this.#sliceCoverage;
  }

  #evict(slot: number): void {
    const { tables, cached, isDirty } = this.#shared;
    const first = (cached[slot] ?? 0) - this.#sliceCoverage;
    const index = Math.floor(first / this.coverage);
    if (isDirty[slot] === 1 && tables[index] !== 0) {
      if (tables[index] === IN_CACHE) tables[index] = this.#appendTable();
      this.#file.write(this.#sliceIn(slot), this.#hostOffsetOf(first));
    }
    if (cached[slot] !== 0) cached[slot] = isDirty[slot] = 0;
  }

  /** Where the slice for this disk offset lies in the file, or 0. */
  #hostOffsetOf(first: number): number {
    const table = this.tables[Math.floor(first / this.coverage)] ?? 0;
    return table <= 0 ? 0 : table + ((first % this.coverage) / this.#sliceCoverage) * SLICE_LENGTH;
  }

  #sliceIn(slot: number): Uint8Array {
    return this.#shared.slices.subarray(slot * SLICE_LENGTH, (slot + 1) * SLICE_LENGTH);
  }
}
