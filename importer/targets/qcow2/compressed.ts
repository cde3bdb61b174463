/**
 * The layout of a new qcow2 with compressed clusters.
 *
 * Each cluster is written to the file once, so the file has no gaps. Data that may still change is staged uncompressed
 * in a temporary file: clusters whose parts do not arrive one after the other, and the whole disk if overlays follow. `finish` compresses the
 * staged data.
 */
import { alignDown, isZero } from "../../../formats/helpers/bytes.ts";
import { createBlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import { encodeInBackground, freeEncoded, type Compression } from "../../../formats/codecs/cluster-encoder.ts";
import { storedForm } from "../../../formats/output/qcow2.ts";
import {
  CLUSTER_SIZE,
  dataStart,
  metadataOf,
  TABLE_COVERAGE,
  type ImageLayout,
} from "../../../formats/qcow2/new-image.ts";
import { TargetError } from "../../errors.ts";
import { runAhead } from "../../io/read-ahead.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { Thread } from "../../system/threads/thread.ts";
import type { DiskWriterSpec } from "../disk-writer.ts";
import type { OwnedLayout } from "../formatted.ts";
import { openNullTarget } from "../null.ts";
import { writeStructures } from "../output/structures.ts";
import type { BlockSpec, OrderedWrites, Piece, Target, WritePlan } from "../target.ts";
import { TemporaryFile } from "../temporary-file.ts";
import type { ZeroRanges } from "../zero-ranges.ts";
import { ClusterMap, clusterMapSpec, type StoredCluster } from "./cluster-map.ts";
import { Qcow2Storage } from "./qcow2-calls.ts";
import { Qcow2Layout } from "./qcow2.ts";

interface StagingOptions {
  /** The directory for the temporary file of data that waits to be compressed. */
  readonly scratch: string;
  /**
   * Whether overlays follow. They may rewrite any cluster, so the whole disk waits uncompressed in a temporary file.
   */
  readonly hasOverlays: boolean;
  /** How many clusters from the temporary file are compressed in parallel. */
  readonly threads: number;
}

export class CompressedQcow2Layout implements OwnedLayout {
  readonly writer: DiskWriterSpec;
  readonly ordered: OrderedWrites | undefined;
  /**
   * Zeroes ranges in the uncompressed temporary file, not in the final qcow2. That is enough: only an overlay has to
   * zero anything, and with overlays the whole disk is in the temporary file.
   */
  readonly zeros: ZeroRanges;
  readonly #storage: Qcow2Storage;
  readonly #file: Target;
  readonly #temporary: TemporaryFile;
  readonly #staging: Qcow2Layout;
  readonly #options: StagingOptions & Compression;
  readonly #clusters = clusterMapSpec();
  readonly #map: ClusterMap;
  readonly #decoder = createBlockDecoder("portable");
  #isStaging = true;
  #size = 0;
  /** The end of the space that `begin` has reserved for the L1 table. */
  #dataStart = 0;

  /** @param file a new, sparse file @throws TargetError */
  constructor(file: Target, blocks: BlockSpec, options: StagingOptions) {
    if (file.writer === undefined) throw new Error("a qcow2 needs a file");
    const { scratch, hasOverlays } = options;
    this.#file = file;
    this.#storage = new Qcow2Storage(file.thread, { ...file.writer, clusters: this.#clusters });
    this.#options = { ...options, ...blocks.compression };
    this.#temporary = new TemporaryFile(scratch, file.thread);
    this.#staging = new Qcow2Layout(asTarget(this.#temporary, file.thread));
    this.#map = new ClusterMap(this.#clusters, file.writer);
    this.zeros = this.#staging.zeros;
    this.writer = this.#staging.writer;
    const write = ({ bytes, offset, isBlock }: Piece): Promise<void> =>
      isBlock ? this.#storage.store(bytes, offset) : this.writeAt(bytes, offset);
    this.ordered = hasOverlays ? undefined : { blocks, write };
  }

  async begin(virtualSize: number | undefined, plan: WritePlan = {}): Promise<void> {
    await this.#staging.begin(virtualSize);
    // The temporary file may hold the whole disk once more.
    await this.#file.begin(undefined, { ...plan, mostSpace: 2 * (plan.mostSpace ?? Infinity) });
    this.#map.end = this.#dataStart = dataStart(virtualSize ?? 0);
  }

  writeAt(bytes: Uint8Array, offset: number): Promise<void> {
    return this.#staging.writeAt(bytes, offset);
  }

  readAt(into: Uint8Array, start: number): number {
    const wanted = into.subarray(0, Math.max(0, this.#size - start)).fill(0);
    if (this.#isStaging) this.#staging.readAt(wanted, start);
    const cluster = Buffer.allocUnsafe(CLUSTER_SIZE);
    for (const stored of this.#map.clusters(start, start + wanted.length)) {
      this.#read(stored, cluster);
      const skip = Math.max(0, start - stored.offset);
      cluster.copy(wanted, stored.offset + skip - start, skip);
    }
    return wanted.length;
  }

  nextData(offset: number): number {
    const [first] = this.#map.clusters(offset, this.#size);
    return Math.min(
      Math.max(offset, first?.offset ?? Infinity),
      this.#isStaging ? this.#staging.nextData(offset) : Infinity,
    );
  }

  async resize(size: number): Promise<void> {
    await this.#staging.resize(size);
    this.#size = size;
  }

  async finish(signal: AbortSignal): Promise<void> {
    await this.#temporary.sync();
    const spare: Uint8Array[] = [];
    const compress = async (offset: number): Promise<readonly [Uint8Array, Uint8Array] | undefined> => {
      throwIfInterrupted(signal);
      const cluster = spare.pop() ?? new Uint8Array(CLUSTER_SIZE);
      if (!isZero(cluster.fill(0, this.#staging.readAt(cluster, offset))))
        return [cluster, await encodeInBackground(this.#options, cluster)];
      spare.push(cluster);
      return undefined;
    };
    for await (const { request: offset, result } of runAhead(this.#stagedClusters(), compress, this.#options.threads)) {
      if (result === undefined) continue;
      const [cluster, encoded] = result;
      throwIfInterrupted(signal);
      await this.#storage.store(storedForm(cluster, encoded), offset);
      freeEncoded(encoded);
      spare.push(cluster);
    }
    await this.#storage.writeTables();
    this.#isStaging = false;
    this.#closeStaging();
  }

  async flush(verifies = false): Promise<void> {
    if (this.#isStaging) throw new Error("flush() before finish()");
    const layout = this.#layout();
    await writeStructures(this.#file, () => metadataOf(layout), verifies);
  }

  close(): void {
    this.#closeStaging();
    void this.#storage.close();
  }

  #closeStaging(): void {
    this.#staging.close();
    this.#temporary.close();
  }

  *#stagedClusters(): Generator<number> {
    for (let at = this.#staging.nextData(0); at < this.#size; at = this.#staging.nextData(at + CLUSTER_SIZE)) yield at;
  }

  #read({ hostOffset, length, isCompressed }: StoredCluster, cluster: Buffer): void {
    const stored = isCompressed ? Buffer.allocUnsafe(length) : cluster;
    stored.fill(0, this.#file.readAt(stored, hostOffset));
    try {
      if (isCompressed) this.#decoder.decode(this.#options.type === "zlib" ? "deflate" : "zstd", stored, cluster);
    } catch (cause) {
      throw new TargetError(
        "TARGET_IO",
        `the cluster at ${hostOffset} of ${this.#file.name} differs from what was written`,
        {
          cause,
        },
      );
    }
  }

  #layout(): ImageLayout {
    // Compute the refcounts. Each stored cluster adds a reference to the one or two host clusters that hold its bytes.
    const references = new Uint16Array(this.#map.end / CLUSTER_SIZE);
    for (const { hostOffset, length } of this.#map.clusters(0, this.#size)) {
      for (let at = alignDown(hostOffset, CLUSTER_SIZE); at < hostOffset + length; at += CLUSTER_SIZE)
        references[at / CLUSTER_SIZE] = (references[at / CLUSTER_SIZE] ?? 0) + 1;
    }
    // A streamed disk, whose size was unknown at first, may have outgrown the space reserved for the L1 table. The
    // table then goes at the end of the file, and the reserved clusters stay free.
    const l1Length = dataStart(this.#size) - CLUSTER_SIZE;
    const isMoved = dataStart(this.#size) !== this.#dataStart;
    const isFree = (index: number): boolean => isMoved && index > 0 && index < this.#dataStart / CLUSTER_SIZE;
    return {
      virtualSize: this.#size,
      tables: this.#clusters.tables.subarray(0, Math.ceil(this.#size / TABLE_COVERAGE)),
      end: this.#map.end + (isMoved ? l1Length : 0),
      l1Offset: isMoved ? this.#map.end : undefined,
      compression: this.#options.type,
      refcountOf: (index) => (isFree(index) ? 0 : references[index] || 1),
    };
  }
}

function asTarget(file: TemporaryFile, thread: Thread): Target {
  return {
    ...openNullTarget(),
    thread,
    name: file.writer.name,
    writer: file.writer,
    readAt: (into, offset) => file.readAt(into, offset),
  };
}
