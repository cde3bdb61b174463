/**
 * Writes a format with a table (formats/output/table.ts). Offsets are translated through a map, which appends a block at its
 * first write. Zeros stay unallocated.
 *
 * A compressed block is written once, so the file has no gaps. Data that may still change waits uncompressed in a temporary
 * file: blocks whose parts do not arrive one after the other, and the whole disk if overlays follow. `finish` compresses it.
 */
import { alignDown, alignUp, isZero, MIB } from "../../../formats/helpers/bytes.ts";
import type { StoredBlock, Structure, Table } from "../../../formats/output/table.ts";
import { runAhead } from "../../io/read-ahead.ts";
import { step, type Control } from "../../system/threads/request.ts";
import { splitRanges, type Range } from "../range-set.ts";
import { MAX_RANGES } from "../zero-ranges.ts";
import { BlockMap } from "./block-map.ts";
import { compact } from "./compact.ts";
import type { DiskSummary, DiskWriter, FinishedFile, Storage } from "./disk-writer.ts";
import { writeZeros } from "./sector-writer.ts";
import { finishedDisk, writeStructures } from "./structures.ts";

interface Sizes {
  /** As far as it is known, or 0. */
  readonly size: number;
  readonly maxSize: number;
}

interface Staging {
  readonly storage: Storage;
  readonly threads: number;
}

export class TableWriter implements DiskWriter {
  readonly #table: Table;
  readonly #control: Control;
  readonly #staging: Staging | undefined;
  readonly #final: BlockMap;
  /** Takes the uncompressed data. It is `#final`, unless the format is compressed. */
  readonly #plain: BlockMap;
  /** The blocks at the ends of the zeroed ranges, which may now be empty too. */
  readonly #cleared = new Set<number>();
  #size: number;
  #start: number;

  /** @param file a new, sparse file */
  constructor(file: Storage, table: Table, { size, maxSize }: Sizes, control: Control, staging?: Staging) {
    [this.#table, this.#size, this.#control, this.#staging] = [table, size, control, staging];
    this.#start = table.dataStart(size);
    this.#final = new BlockMap(table, file, this.#start, maxSize);
    this.#plain = staging ? new BlockMap(table, staging.storage, this.#start, maxSize) : this.#final;
  }

  /** Appends the blocks that the data needs. Zeros need none. */
  write(bytes: Uint8Array, start: number): void {
    const [map, { blockPrefix }] = [this.#plain, this.#table];
    const allocate = (): number => {
      if (blockPrefix !== undefined) map.file.write(blockPrefix, map.end);
      return map.append();
    };
    const runs = map.runs(start, start + bytes.length, isZero(bytes) ? undefined : allocate);
    for (const { offset, hostOffset, length } of runs)
      map.file.write(bytes.subarray(offset - start, offset - start + length), hostOffset);
  }

  store(bytes: Uint8Array, offset: number): void {
    this.#final.file.write(bytes, this.#final.pack(offset, bytes.length));
  }

  /** Unmaps the whole blocks in a range, and writes zeros to the partial blocks at its ends. */
  zero([start, end]: Range): boolean {
    const [map, { blockSize }] = [this.#plain, this.#table];
    const from = Math.min(end, alignUp(start, blockSize));
    const to = Math.max(from, alignDown(end, blockSize));
    for (const { hostOffset, length } of [...map.runs(start, from), ...map.runs(to, end)])
      writeZeros(map.file, hostOffset, length);
    map.remap(from, to, () => 0);
    if (this.#cleared.size < MAX_RANGES) for (const at of [start, end - 1]) this.#cleared.add(alignDown(at, blockSize));
    return true;
  }

  /** Reads the uncompressed data, before `finish`. @param into shared memory */
  read(into: Uint8Array, start: number): number {
    into.fill(0);
    for (const { offset, hostOffset, length } of this.#plain.runs(start, start + into.length))
      this.#plain.file.read(into.subarray(offset - start, offset - start + length), hostOffset);
    return into.length;
  }

  /** The first offset from `offset` on for which `read` may find data, or Infinity. */
  nextData(offset: number): number {
    const [first] = this.#plain.runs(offset, this.#size);
    return first?.offset ?? Infinity;
  }

  drain(): void {
    this.#plain.file.drain();
  }

  resize(size: number): void {
    this.#size = size;
    this.#plain.writeTables();
  }

  async finish(disk: DiskSummary): Promise<FinishedFile> {
    if (this.#staging === undefined) this.#compact();
    else await this.#compressStaged(this.#staging);
    this.#final.writeTables();
    return writeStructures(this.#final.file, this.#structures(disk), this.#final.end);
  }

  flush(): void {
    this.#final.file.flush();
  }

  [Symbol.dispose](): void {
    this.#final.file[Symbol.dispose]();
  }

  *#structures(disk: DiskSummary): Generator<Structure> {
    const map = this.#final;
    let isBehindBlocks = false;
    const blocks = (): Iterable<StoredBlock> => {
      if (isBehindBlocks && !this.#table.inlineTables) throw new Error("a table follows the blocks");
      return map.blocks(this.#size);
    };
    const image = { ...finishedDisk(disk), start: this.#start, end: map.end, tables: map.tables, blocks };
    for (const structure of this.#table.structures(image)) {
      step(this.#control);
      isBehindBlocks ||= structure[0] >= map.end;
      yield structure;
    }
  }

  /** An overlay may have left gaps, and a disk of unknown size may have outgrown the room for its table. */
  #compact(): void {
    const [map, first, { blockSize, blockPrefix }] = [this.#final, this.#start, this.#table];
    const { file, end, stride } = map;
    const [wanted, present] = [Buffer.alloc(Math.min(MIB, blockSize)), Buffer.alloc(Math.min(MIB, blockSize))];
    const read = (into: Buffer, hostOffset: number): Buffer => {
      step(this.#control);
      return file.read(into, hostOffset);
    };
    const hasData = (host: number): boolean =>
      splitRanges([[0, blockSize]], MIB).some(([at]) => !isZero(read(wanted, host + at)));
    const copyBlock = (from: number, to: number): void => {
      file.drain();
      if (blockPrefix !== undefined) file.write(blockPrefix, to - blockPrefix.length);
      // The holes of a large block stay holes.
      for (const [at] of splitRanges([[0, blockSize]], MIB))
        if (!read(wanted, from + at).equals(read(present, to + at))) file.write(wanted, to + at);
    };
    this.#start += alignUp(Math.max(0, this.#table.dataStart(this.#size) - first), stride);
    for (const block of this.#cleared) map.remap(block, block + 1, (host) => (hasData(host) ? host : 0));
    if (this.#cleared.size > 0 || map.borrowsBlocks || this.#start > first) {
      compact(map, this.#size, [first, this.#start], copyBlock);
      // The room that the blocks have left must read as zeros again.
      writeZeros(file, first, Math.min(this.#start, end) - first);
    }
    // QEMU would put its first block into the room before a VHD's footer.
    if (map.end === this.#start) map.end = this.#start = this.#table.dataStart(this.#size);
  }

  async #compressStaged({ storage, threads }: Staging): Promise<void> {
    const { blockSize, inlineTables } = this.#table;
    if (inlineTables?.compress === undefined) throw new Error("the table cannot map compressed blocks");
    // Only a sync reports a lost write.
    storage.flush();
    const spare: Uint8Array[] = [];
    const compress = async ({ hostOffset }: StoredBlock): Promise<readonly [Uint8Array, Uint8Array | undefined]> => {
      const block = storage.read(spare.pop() ?? new Uint8Array(blockSize), hostOffset);
      return [block, isZero(block) ? undefined : await inlineTables.compress?.(block)];
    };
    for await (const { request, result } of runAhead(this.#plain.blocks(this.#size), compress, threads)) {
      const [block, stored] = result;
      step(this.#control);
      if (stored !== undefined) this.store(stored, request.index * blockSize);
      spare.push(block);
    }
  }
}
