/**
 * The layout of a new qcow2. The file holds, in order: the header, the L1 table, L2 tables and data, and the
 * refcounts. Zeros stay unallocated.
 *
 * Offsets are translated through a shared map, which appends a cluster at its first write. Every cluster is used
 * once, so all refcounts are 1, and they can be appended last.
 */
import { dataStart, metadataOf, TABLE_COVERAGE } from "../../../formats/qcow2/new-image.ts";
import type { DiskWriterSpec } from "../disk-writer.ts";
import type { OwnedLayout } from "../formatted.ts";
import { writeStructures } from "../output/structures.ts";
import type { Range } from "../range-set.ts";
import type { OrderedWrites, Target, WritePlan } from "../target.ts";
import { ZeroRanges, type ZeroStep } from "../zero-ranges.ts";
import { ClusterMap, clusterMapSpec } from "./cluster-map.ts";
import { Qcow2Storage } from "./qcow2-calls.ts";

export class Qcow2Layout implements OwnedLayout {
  readonly writer: DiskWriterSpec;
  readonly ordered: OrderedWrites = {
    allowsWriter: true,
    write: ({ bytes, offset }) => this.writeAt(bytes, offset),
    writeShared: (pieces) => this.#storage.writeShared(pieces),
  };
  readonly zeros: ZeroRanges;
  readonly #storage: Qcow2Storage;
  readonly #file: Target;
  readonly #clusters = clusterMapSpec();
  readonly #map: ClusterMap;
  #size = 0;
  /** Set if clusters were unmapped, or if a disk of unknown size has outgrown the space reserved for its L1 table. */
  #needsCompacting = false;

  /** @param file a new, sparse file */
  constructor(file: Target) {
    if (file.writer === undefined) throw new Error("a qcow2 needs a file");
    this.#file = file;
    this.#storage = new Qcow2Storage(file.thread, { ...file.writer, clusters: this.#clusters });
    this.writer = { ...file.writer, clusters: this.#clusters };
    this.#map = new ClusterMap(this.#clusters, file.writer);
    this.zeros = new ZeroRanges({
      startsZeroed: () => true,
      clear: (ranges) => this.#clear(ranges),
      drain: () => this.#storage.drain(),
    });
  }

  async begin(virtualSize: number | undefined, plan?: WritePlan): Promise<void> {
    this.#size = virtualSize ?? 0;
    await this.#file.begin(undefined, plan);
    this.#map.end = dataStart(this.#size);
  }

  writeAt(bytes: Uint8Array, offset: number): Promise<void> {
    return this.#storage.write(bytes, offset);
  }

  readAt(into: Uint8Array, start: number): number {
    const wanted = into.subarray(0, Math.max(0, this.#size - start)).fill(0);
    for (const { offset, hostOffset, length } of this.#map.runs(start, start + wanted.length))
      this.#file.readAt(wanted.subarray(offset - start, offset - start + length), hostOffset);
    return wanted.length;
  }

  nextData(offset: number): number {
    const [first] = this.#map.runs(offset, this.#size);
    return first?.offset ?? Infinity;
  }

  async resize(size: number): Promise<void> {
    this.#needsCompacting ||= dataStart(size) !== dataStart(this.#size);
    this.#size = size;
    await this.#storage.writeTables();
  }

  async flush(verifies = false): Promise<void> {
    if (this.#needsCompacting) await this.#storage.compact(this.#tables, dataStart(this.#size));
    await this.#storage.writeTables();
    const layout = { virtualSize: this.#size, tables: this.#tables, end: this.#map.end };
    await writeStructures(this.#file, () => metadataOf(layout), verifies);
  }

  close(): void {
    this.zeros.close();
    void this.#storage.close();
  }

  get #tables(): Float64Array {
    return this.#clusters.tables.subarray(0, Math.ceil(this.#size / TABLE_COVERAGE));
  }

  async *#clear(ranges: readonly Range[]): AsyncGenerator<ZeroStep> {
    for (const range of ranges) {
      if (await this.#storage.clear(range)) this.#needsCompacting = true;
      yield ["cleared", range[1] - range[0]];
    }
  }
}
