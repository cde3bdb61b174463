/**
 * The layout of a format with a table (formats/output/table.ts). Offsets are translated through a shared map, which appends a
 * block at its first write. Zeros stay unallocated.
 *
 * A compressed block is written once, so the file has no gaps. Data that may still change waits uncompressed in a temporary
 * file: blocks whose parts do not arrive one after the other, and the whole disk if overlays follow. `finish` compresses it.
 */
import { alignDown, alignUp, isZero } from "../../../formats/helpers/bytes.ts";
import type { FinishedDisk } from "../../../formats/output/finished-disk.ts";
import { outputFormats } from "../../../formats/output/registry.ts";
import type { StoredBlock, Structure, Table } from "../../../formats/output/table.ts";
import { runAhead } from "../../io/read-ahead.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { LayoutOptions, OwnedLayout } from "../formatted.ts";
import { blocksOf, type Output } from "../output/output.ts";
import { Structures } from "../output/structures.ts";
import { WrittenImage } from "../output/written-image.ts";
import type { WriterSpec } from "../positioned-writer.ts";
import type { Range } from "../range-set.ts";
import type { Layout, Piece, Target, WritePlan } from "../target.ts";
import { TemporaryFile } from "../temporary-file.ts";
import { MAX_RANGES, ZeroRanges, type ZeroStep } from "../zero-ranges.ts";
import { blockMapSpec } from "./block-map.ts";
import { TableStorage } from "./table-calls.ts";

export class TableLayout implements OwnedLayout {
  readonly writer: Layout["writer"];
  readonly ordered: Layout["ordered"];
  readonly reach = undefined;
  readonly zeros = new ZeroRanges({
    startsZeroed: () => true,
    clear: (ranges) => this.#clear(ranges),
    drain: () => this.#plain.drain(),
  });
  readonly #file: Target;
  readonly #table: Table;
  readonly #threads: number;
  readonly #structures: Structures;
  readonly #temporary: TemporaryFile | undefined;
  readonly #final: TableStorage;
  /** Takes the uncompressed data. It is `#final`, unless the format is compressed. */
  readonly #plain: TableStorage;
  readonly #written: WrittenImage;
  /** The blocks at the ends of the cleared ranges, which may now be empty too. */
  readonly #cleared = new Set<number>();
  #size = 0;
  #start = 0;

  /** @param file a new, sparse file @throws TargetError */
  constructor(file: Target, output: Output, table: Table, options: LayoutOptions) {
    if (file.writer === undefined) throw new Error("a table needs a file");
    const open = (writer: WriterSpec): TableStorage =>
      new TableStorage(file.thread, {
        ...writer,
        map: blockMapSpec(outputFormats.indexOf(output.format), output.options),
      });
    const blocks = blocksOf(output);
    [this.#file, this.#table, this.#threads] = [file, table, options.threads];
    this.#structures = new Structures(file);
    this.#written = new WrittenImage(file, output.format.name, options.libraries);
    this.#temporary = blocks && new TemporaryFile(options.scratch, file.thread);
    this.#final = open(file.writer);
    this.#plain = this.#temporary ? open(this.#temporary.writer) : this.#final;
    this.writer = this.#plain.writer;
    const write = ({ bytes, offset, isBlock }: Piece): Promise<void> =>
      isBlock ? this.#final.store(bytes, offset) : this.writeAt(bytes, offset);
    this.ordered = blocks === undefined || options.hasOverlays ? undefined : { blocks, write };
  }

  async begin(size = 0, plan: WritePlan = {}): Promise<void> {
    // The temporary file may hold the whole disk once more.
    await this.#file.begin(undefined, { ...plan, mostSpace: (this.#temporary ? 2 : 1) * (plan.mostSpace ?? Infinity) });
    this.#size = size;
    this.#final.map.end = this.#plain.map.end = this.#start = this.#table.dataStart(size);
  }

  writeAt(bytes: Uint8Array, offset: number): Promise<void> {
    return this.#plain.write(bytes, offset);
  }

  readAt(into: Uint8Array, start: number): number {
    const wanted = into.subarray(0, Math.max(0, this.#size - start)).fill(0);
    if (this.#written.isComplete) return this.#written.readAt(wanted, start);
    for (const { offset, hostOffset, length } of this.#plain.map.runs(start, start + wanted.length))
      (this.#temporary ?? this.#file).readAt(wanted.subarray(offset - start, offset - start + length), hostOffset);
    return wanted.length;
  }

  nextData(offset: number): number {
    if (this.#written.isComplete) return this.#written.nextData(offset);
    const [first] = this.#plain.map.runs(offset, this.#size);
    return first?.offset ?? Infinity;
  }

  async resize(size: number): Promise<void> {
    this.#size = size;
    await this.#plain.writeTables();
  }

  async finish(disk: FinishedDisk, signal: AbortSignal): Promise<void> {
    await (this.#temporary ? this.#compressStaged(this.#temporary, signal) : this.#compact());
    await this.#final.writeTables();
    this.#written.complete(await this.#structures.write(this.#described(disk), this.#final.map.end));
  }

  async flush(verifies = false): Promise<void> {
    if (!this.#written.isComplete) throw new Error("flush() before finish()");
    await this.#structures.flush(verifies);
    this.#written.close();
  }

  close(): void {
    this.zeros.close();
    void this.#final.close();
    this.#closeStaging();
    this.#written.close();
  }

  *#described(disk: FinishedDisk): Generator<Structure> {
    const { map } = this.#final;
    let isBehindBlocks = false;
    const blocks = (): Iterable<StoredBlock> => {
      if (isBehindBlocks && !this.#table.inlineTables) throw new Error("a table follows the blocks");
      return map.blocks(this.#size);
    };
    const image = { ...disk, size: this.#size, start: this.#start, end: map.end, tables: map.tables, blocks };
    for (const structure of this.#table.structures(image)) {
      isBehindBlocks ||= structure[0] >= map.end;
      yield structure;
    }
  }

  /** An overlay may have left gaps, and a disk of unknown size may have outgrown the room for its table. */
  async #compact(): Promise<void> {
    const [first, { stride, borrowsBlocks }] = [this.#start, this.#final.map];
    this.#start += alignUp(Math.max(0, this.#table.dataStart(this.#size) - first), stride);
    await this.#final.unmapZeros([...this.#cleared]);
    if (this.#cleared.size > 0 || borrowsBlocks || this.#start > first)
      await this.#final.compact(this.#size, first, this.#start);
    // QEMU would put its first block into the room before a VHD's footer.
    if (this.#final.map.end === this.#start) this.#final.map.end = this.#start = this.#table.dataStart(this.#size);
  }

  async #compressStaged(temporary: TemporaryFile, signal: AbortSignal): Promise<void> {
    const { blockSize, inlineTables } = this.#table;
    if (inlineTables?.compress === undefined) throw new Error("the table cannot map compressed blocks");
    await temporary.sync();
    const spare: Uint8Array[] = [];
    const compress = async ({ hostOffset }: StoredBlock): Promise<readonly [Uint8Array, Uint8Array | undefined]> => {
      throwIfInterrupted(signal);
      const block = spare.pop() ?? new Uint8Array(blockSize);
      block.fill(0, temporary.readAt(block, hostOffset));
      return [block, isZero(block) ? undefined : await inlineTables.compress?.(block)];
    };
    for await (const { request, result } of runAhead(this.#plain.map.blocks(this.#size), compress, this.#threads)) {
      const [block, stored] = result;
      throwIfInterrupted(signal);
      if (stored !== undefined) await this.#final.store(stored, request.index * blockSize);
      spare.push(block);
    }
    this.#closeStaging();
  }

  #closeStaging(): void {
    if (this.#temporary !== undefined) void this.#plain.close();
    this.#temporary?.close();
  }

  async *#clear(ranges: readonly Range[]): AsyncGenerator<ZeroStep> {
    for (const range of ranges) {
      await this.#plain.clear(range);
      if (this.#cleared.size < MAX_RANGES)
        for (const at of [range[0], range[1] - 1]) this.#cleared.add(alignDown(at, this.#table.blockSize));
      yield ["cleared", range[1] - range[0]];
    }
  }
}
