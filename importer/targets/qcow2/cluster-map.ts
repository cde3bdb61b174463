/**
 * Maps a disk's clusters to those of a new qcow2, for all threads. Clusters are appended in the order of their first
 * write, each L2 table before its data. So the file can be read as a stream, unless it is compacted afterwards.
 *
 * The L2 tables live in the file, behind a shared cache, so memory does not grow with the data.
 */
import { alignDown, alignUp, KIB } from "../../../formats/helpers/bytes.ts";
import {
  CLUSTER_SIZE,
  ENTRY_SIZE,
  getCompressedEntry,
  getEntry,
  MAX_TABLES,
  setCompressedEntry,
  setEntry,
  TABLE_COVERAGE,
} from "../../../formats/qcow2/new-image.ts";
import { targetCall } from "../../errors.ts";
import { PositionedWriter, type WriterSpec } from "../positioned-writer.ts";
import { allocateLocks, withLock } from "../shared-locks.ts";

/** The cache holds slices of L2 tables. Slice number n goes in cache entry n modulo SLOTS. A full cache maps 32 GiB. */
const SLICE_LENGTH = 4 * KIB;
const SLOTS = 1024;
const SLICE_COVERAGE = (SLICE_LENGTH / ENTRY_SIZE) * CLUSTER_SIZE;

const TABLE_LOCK = 0;

/**
 * The cluster map's shared state, as plain data that can be sent to a thread. The arrays use memory only for the pages
 * that are touched.
 */
export interface ClusterMapSpec {
  /** The host offset of each L2 table, or 0. */
  readonly tables: Float64Array;
  readonly slices: Uint8Array;
  /** For each cache entry, the host offset of the L2 table slice that it holds, or 0 if it is empty. */
  readonly cached: Float64Array;
  readonly isDirty: Uint8Array;
  /**
   * Two host offsets: where the allocated clusters end, and where the last compressed data ends (0 if there is none).
   */
  readonly end: Float64Array;
  readonly locks: SharedArrayBuffer;
}

/** A range of the disk that is contiguous in the file. */
export interface MappedRun {
  readonly offset: number;
  readonly hostOffset: number;
  length: number;
}

export interface StoredCluster {
  readonly offset: number;
  readonly hostOffset: number;
  /** The cluster's stored length in the file. */
  readonly length: number;
  readonly isCompressed: boolean;
}

export function clusterMapSpec(): ClusterMapSpec {
  const numbers = (count: number): Float64Array => new Float64Array(new SharedArrayBuffer(8 * count));
  const bytes = (count: number): Uint8Array => new Uint8Array(new SharedArrayBuffer(count));
  return {
    tables: numbers(MAX_TABLES),
    slices: bytes(SLOTS * SLICE_LENGTH),
    cached: numbers(SLOTS),
    isDirty: bytes(SLOTS),
    end: numbers(2),
    locks: allocateLocks(),
  };
}

export class ClusterMap {
  readonly #shared: ClusterMapSpec;
  readonly #entries: DataView;
  readonly #file: PositionedWriter;
  readonly #name: string;

  constructor(shared: ClusterMapSpec, file: WriterSpec) {
    this.#shared = shared;
    this.#entries = new DataView(shared.slices.buffer);
    // Write L2 tables synchronously, without the write queue, since they may be read back right after being written.
    this.#file = new PositionedWriter({ ...file, queue: undefined, writeBehind: undefined });
    this.#name = file.name;
  }

  get end(): number {
    return this.#shared.end[0] ?? 0;
  }

  set end(hostOffset: number) {
    this.#shared.end[0] = hostOffset;
  }

  /**
   * Yields the allocated parts of a range, in ascending order.
   * @param allocates first allocate the range's unallocated clusters, which then read as zeros
   * @throws TargetError
   */
  *runs(start: number, end: number, allocates = false): Generator<MappedRun> {
    for (const [from, to] of this.#slicesOf(start, end, allocates)) {
      const runs: MappedRun[] = [];
      this.#update(from, to, (known, cluster) => {
        const host = known || (allocates ? this.#append() : 0);
        if (host === 0) return 0;
        const offset = Math.max(from, cluster);
        const [length, last] = [Math.min(to, cluster + CLUSTER_SIZE) - offset, runs.at(-1)];
        if (last && last.offset + last.length === offset && last.hostOffset + last.length === host)
          last.length += length;
        else runs.push({ offset, hostOffset: host + offset - cluster, length });
        return host;
      });
      yield* runs;
    }
  }

  /** Replaces the host offset of each allocated cluster in a range; 0 unmaps it. @throws TargetError */
  remap(start: number, end: number, change: (hostOffset: number) => number): void {
    for (const [from, to] of this.#slicesOf(start, end, false)) this.#update(from, to, (host) => host && change(host));
  }

  /**
   * Allocates space for one cluster of a compressed image. Each cluster may be allocated only once.
   * @param length the length of the compressed data, or CLUSTER_SIZE to store the cluster uncompressed
   * @returns the host offset
   * @throws TargetError
   */
  pack(cluster: number, length: number): number {
    let host = 0;
    this.#visit(cluster, cluster + CLUSTER_SIZE, (at) => {
      if (getEntry(this.#entries, at) !== 0) throw new Error(`the cluster at ${cluster} is written twice`);
      if (length === CLUSTER_SIZE) setEntry(this.#entries, at, (host = this.#append()));
      else setCompressedEntry(this.#entries, at, (host = this.#appendBytes(length)), length);
      return true;
    });
    return host;
  }

  /** The allocated clusters of a compressed image that overlap a range, ascending. @throws TargetError */
  *clusters(start: number, end: number): Generator<StoredCluster> {
    for (const [from, to] of this.#slicesOf(start, end, false)) {
      const found: StoredCluster[] = [];
      this.#visit(from, to, (at, offset) => {
        const compressed = getCompressedEntry(this.#entries, at);
        const { hostOffset, length } = compressed ?? { hostOffset: getEntry(this.#entries, at), length: CLUSTER_SIZE };
        if (hostOffset !== 0) found.push({ offset, hostOffset, length, isCompressed: compressed !== undefined });
        return false;
      });
      yield* found;
    }
  }

  /** Writes the cache to the file and empties it. No other thread may be using the map. @throws TargetError */
  evictAll(): void {
    for (let slot = 0; slot < SLOTS; slot++) this.#evict(slot);
  }

  *#slicesOf(start: number, end: number, includesEmpty: boolean): Generator<readonly [number, number]> {
    for (let from = start; from < end;) {
      const isSkipped = !includesEmpty && this.#shared.tables[Math.floor(from / TABLE_COVERAGE)] === 0;
      const step = isSkipped ? TABLE_COVERAGE : SLICE_COVERAGE;
      const to = Math.min(end, alignDown(from, step) + step);
      if (!isSkipped) yield [from, to];
      from = to;
    }
  }

  /** Replaces the host offsets of uncompressed clusters within one slice. */
  #update(from: number, to: number, change: (hostOffset: number, cluster: number) => number): void {
    this.#visit(from, to, (at, cluster) => {
      const known = getEntry(this.#entries, at);
      const host = change(known, cluster);
      if (host !== known) setEntry(this.#entries, at, host);
      return host !== known;
    });
  }

  /**
   * Calls `visit` for each L2 entry of a range within one slice, and allocates the L2 table if necessary. `visit`
   * returns whether it changed the entry.
   */
  #visit(from: number, to: number, visit: (at: number, cluster: number) => boolean): void {
    const { tables, cached, isDirty, locks } = this.#shared;
    withLock(locks, TABLE_LOCK, () => {
      const table = (tables[Math.floor(from / TABLE_COVERAGE)] ||= this.#appendTable());
      const slice = table + Math.floor((from % TABLE_COVERAGE) / SLICE_COVERAGE) * SLICE_LENGTH;
      const slot = Math.floor(from / SLICE_COVERAGE) % SLOTS;
      if (cached[slot] !== slice) this.#load(slot, slice);
      for (let cluster = alignDown(from, CLUSTER_SIZE); cluster < to; cluster += CLUSTER_SIZE) {
        const at = slot * SLICE_LENGTH + ((cluster % SLICE_COVERAGE) / CLUSTER_SIZE) * ENTRY_SIZE;
        if (visit(at, cluster)) isDirty[slot] = 1;
      }
    });
  }

  #append(): number {
    return (this.end += CLUSTER_SIZE) - CLUSTER_SIZE;
  }

  /**
   * Appends an L2 table. The data that it maps must come after it in the file, so the free space after the last
   * compressed data is no longer used.
   */
  #appendTable(): number {
    this.#shared.end[1] = 0;
    return this.#append();
  }

  /**
   * Allocates space for compressed data. The space starts right after the previous compressed data, if the rest of that
   * host cluster is large enough or is at the file's end. Otherwise it starts in a new host cluster.
   */
  #appendBytes(length: number): number {
    let host = this.#shared.end[1] ?? 0;
    const roomEnd = alignUp(host, CLUSTER_SIZE);
    if (host + length > roomEnd) {
      const added = this.#append();
      if (added !== roomEnd) host = added;
    }
    this.#shared.end[1] = host + length;
    return host;
  }

  #load(slot: number, hostOffset: number): void {
    this.#evict(slot);
    const slice = this.#sliceIn(slot);
    targetCall(`read at ${hostOffset} from`, this.#name, () => slice.fill(0, this.#file.readDirect(slice, hostOffset)));
    this.#shared.cached[slot] = hostOffset;
  }

  #evict(slot: number): void {
    const { cached, isDirty } = this.#shared;
    if (isDirty[slot] === 1) this.#file.write(this.#sliceIn(slot), cached[slot] ?? 0);
    cached[slot] = isDirty[slot] = 0;
  }

  #sliceIn(slot: number): Uint8Array {
    return this.#shared.slices.subarray(slot * SLICE_LENGTH, (slot + 1) * SLICE_LENGTH);
  }
}
