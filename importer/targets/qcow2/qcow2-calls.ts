/**
 * The calls that write a new qcow2's clusters and L2 tables. They run on the target's writer thread.
 */
import { alignDown, alignUp } from "../../../formats/helpers/bytes.ts";
import { CLUSTER_SIZE } from "../../../formats/qcow2/new-image.ts";
import { targetCall } from "../../errors.ts";
import { Hosted } from "../../system/threads/hosted.ts";
import type { Thread } from "../../system/threads/thread.ts";
import { openDiskWriter, type DiskWriter } from "../disk-writer.ts";
import { PositionedWriter, type WriterSpec } from "../positioned-writer.ts";
import type { Range } from "../range-set.ts";
import type { Piece } from "../target.ts";
import { ClusterMap, type ClusterMapSpec } from "./cluster-map.ts";
import { compact } from "./compact.ts";
import { readFully } from "../../system/positioned-io.ts";

type Qcow2Spec = WriterSpec & { readonly clusters: ClusterMapSpec };

/** The main thread's handle on `Qcow2Calls`. */
export class Qcow2Storage extends Hosted<Qcow2Calls> {
  readonly write = this.queuedWrite("write");
  readonly writeShared = this.method("writeShared", (pieces) =>
    pieces.reduce((sum, { bytes }) => sum + bytes.length, 0),
  );
  readonly store = this.queuedWrite("store");
  readonly clear = this.method("clear");
  readonly drain = this.method("drain");
  readonly writeTables = this.method("writeTables");
  readonly compact = this.method("compact");

  constructor(thread: Thread, spec: Qcow2Spec) {
    super(thread, "qcow2", spec, () => new Qcow2Calls(spec));
  }
}

/** Offsets are those of the disk. Every method throws TargetError. */
export class Qcow2Calls {
  readonly #spec: Qcow2Spec;
  readonly #map: ClusterMap;
  readonly #file: PositionedWriter;
  readonly #disk: DiskWriter;

  constructor(spec: Qcow2Spec) {
    this.#spec = spec;
    this.#map = new ClusterMap(spec.clusters, spec);
    this.#file = new PositionedWriter(spec);
    this.#disk = openDiskWriter(spec);
  }

  write(bytes: Uint8Array, offset: number): void {
    this.#disk.write(bytes, offset);
  }

  writeShared(pieces: readonly Piece[]): void {
    for (const { bytes, offset } of pieces) this.write(bytes, offset);
  }

  /** Appends a cluster as `storedForm` gives it. */
  store(bytes: Uint8Array, offset: number): void {
    this.#file.write(bytes, this.#map.pack(offset, bytes.length));
  }

  /** Unmaps the whole clusters in a range, and writes zeros to the partial clusters at its ends. @returns whether any was unmapped */
  clear([start, end]: Range): boolean {
    const from = Math.min(end, alignUp(start, CLUSTER_SIZE));
    const to = Math.max(from, alignDown(end, CLUSTER_SIZE));
    this.write(new Uint8Array(from - start), start);
    this.write(new Uint8Array(end - to), to);
    let hasUnmapped = false;
    this.#map.remap(from, to, () => {
      hasUnmapped = true;
      return 0;
    });
    return hasUnmapped;
  }

  drain(): void {
    this.#file.drain();
  }

  /** Writes the cached L2 tables to the file. Reading the disk then causes no further write. */
  writeTables(): void {
    this.#map.evictAll();
    this.drain();
  }

  /** @param tables must lie in shared memory */
  compact(tables: Float64Array, start: number): void {
    const { fd, name, direct } = this.#spec;
    const cluster = new Uint8Array(CLUSTER_SIZE);
    compact(this.#map, tables, start, (from, to) => {
      this.drain();
      const read = (): number => (direct ? this.#file.readDirect(cluster, from) : readFully(fd, cluster, from));
      this.#file.write(cluster.fill(0, targetCall(`read at ${from} from`, name, read)), to);
    });
  }
}
