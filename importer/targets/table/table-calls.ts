/**
 * The calls on a file that holds its disk in mapped blocks. They run on the target's writer thread.
 */
import { alignDown, alignUp, isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { targetCall } from "../../errors.ts";
import { Hosted } from "../../system/threads/hosted.ts";
import type { Thread } from "../../system/threads/thread.ts";
import { PositionedWriter } from "../positioned-writer.ts";
import { piecesOf, type Range } from "../range-set.ts";
import { BlockMap, type DiskWriterSpec } from "./block-map.ts";
import { compact } from "./compact.ts";

/** The main thread's handle on `TableCalls`. */
export class TableStorage extends Hosted<TableCalls> {
  readonly write = this.queuedWrite("write");
  readonly store = this.queuedWrite("store");
  readonly clear = this.method("clear");
  readonly unmapZeros = this.method("unmapZeros");
  readonly drain = this.method("drain");
  readonly writeTables = this.method("writeTables");
  readonly compact = this.method("compact");
  readonly writer: DiskWriterSpec;
  readonly map: BlockMap;

  constructor(thread: Thread, spec: Required<Pick<DiskWriterSpec, "map">> & DiskWriterSpec) {
    super(thread, "table", spec, () => new TableCalls(spec));
    this.writer = spec;
    this.map = new BlockMap(spec.map, spec);
  }
}

/** Offsets are those of the disk. Every method throws TargetError. */
export class TableCalls {
  readonly #name: string;
  readonly #map: BlockMap;
  readonly #file: PositionedWriter;

  constructor(spec: ConstructorParameters<typeof TableStorage>[1]) {
    this.#name = spec.name;
    this.#map = new BlockMap(spec.map, spec);
    this.#file = new PositionedWriter(spec);
  }

  write(bytes: Uint8Array, offset: number): void {
    for (const [hostOffset, part] of this.#map.place(bytes, offset)) this.#file.write(part, hostOffset);
  }

  /** Appends a block as the format's encoder gives it. */
  store(bytes: Uint8Array, offset: number): void {
    this.#file.write(bytes, this.#map.pack(offset, bytes.length));
  }

  /** Unmaps the whole blocks in a range, and writes zeros to the partial blocks at its ends. */
  clear([start, end]: Range): void {
    const from = Math.min(end, alignUp(start, this.#map.table.blockSize));
    const to = Math.max(from, alignDown(end, this.#map.table.blockSize));
    for (const { hostOffset, length } of [...this.#map.runs(start, from), ...this.#map.runs(to, end)])
      this.#file.zeroes(hostOffset, length);
    this.#map.remap(from, to, () => 0);
  }

  /** Unmaps those of the blocks that hold only zeros. No write may be under way. */
  unmapZeros(blocks: readonly number[]): void {
    const { blockSize } = this.#map.table;
    const buffer = Buffer.alloc(Math.min(MIB, blockSize));
    const hasData = (host: number): boolean =>
      piecesOf([[0, blockSize]], MIB).some(([at]) => !isZero(this.#read(buffer, host + at)));
    for (const block of blocks) this.#map.remap(block, block + 1, (host) => (hasData(host) ? host : 0));
  }

  drain(): void {
    this.#file.drain();
  }

  writeTables(): void {
    this.#map.writeTables();
    this.drain();
  }

  /** See compact.ts. The room that the blocks leave before `start` reads as zeros again. */
  compact(size: number, first: number, start: number): void {
    const { end, table } = this.#map;
    const [wanted, present] = [Buffer.alloc(MIB), Buffer.alloc(MIB)];
    const prefix = table.blockPrefix ?? new Uint8Array(0);
    compact(this.#map, size, [first, start], (from, to) => {
      this.#file.write(prefix, to - prefix.length);
      for (const [at, next] of piecesOf([[0, table.blockSize]], MIB)) {
        const bytes = this.#read(wanted.subarray(0, next - at), from + at);
        // The holes of a large block stay holes.
        if (!bytes.equals(this.#read(present.subarray(0, next - at), to + at))) this.#file.write(bytes, to + at);
      }
      this.drain();
    });
    this.#file.zeroes(first, Math.min(start, end) - first);
    this.drain();
  }

  #read(into: Buffer, hostOffset: number): Buffer {
    const read = (): number => this.#file.readDirect(into, hostOffset);
    return into.fill(0, targetCall(`read at ${hostOffset} from`, this.#name, read));
  }
}
