/**
 * Compresses clusters into a new qcow2, from any thread.
 *
 * A compressed cluster cannot be changed, so only a cluster that arrives whole is compressed immediately. Partial
 * clusters go to a temporary file, and wait there until all data has arrived.
 */
import { alignDown, alignUp, isZero } from "../../../formats/helpers/bytes.ts";
import type { EncodeCluster } from "../../../formats/codecs/cluster-encoder.ts";
import { CLUSTER_SIZE } from "../../../formats/qcow2/new-image.ts";
import type { PositionedWriter } from "../positioned-writer.ts";
import type { ClusterMap } from "./cluster-map.ts";

type Writer = Pick<PositionedWriter, "write">;

/**
 * A thread stores this much of the disk without interruption. An uncompressed cluster must be aligned, so each one that
 * another thread put between compressed clusters would cost up to a cluster of padding.
 */
const BATCH_LENGTH = 32 * CLUSTER_SIZE;

/** @param encoded the compressed cluster; if it is not shorter than `cluster`, the cluster is stored uncompressed */
export function storeCluster(
  map: ClusterMap,
  file: Writer,
  offset: number,
  cluster: Uint8Array,
  encoded: Uint8Array,
): void {
  const bytes = encoded.length < CLUSTER_SIZE ? encoded : cluster;
  file.write(bytes, map.pack(offset, bytes.length));
}

export function compressingWriter(map: ClusterMap, file: Writer, staging: Writer, encode: EncodeCluster): Writer {
  const batch = Buffer.allocUnsafeSlow(BATCH_LENGTH);
  const storeBatch = (bytes: Uint8Array, start: number): void => {
    const stores: (() => void)[] = [];
    for (let at = 0; at < bytes.length; at += CLUSTER_SIZE) {
      const cluster = bytes.subarray(at, at + CLUSTER_SIZE);
      if (isZero(cluster)) continue;
      // The encoder reuses its output buffer.
      const encoded = encode(cluster).subarray(0, CLUSTER_SIZE);
      const copy = batch.subarray(at, at + encoded.length);
      copy.set(encoded);
      stores.push(() => storeCluster(map, file, start + at, cluster, copy));
    }
    map.exclusively(() => stores.forEach((store) => store()));
  };
  return {
    write(bytes, start) {
      const end = start + bytes.length;
      const from = Math.min(end, alignUp(start, CLUSTER_SIZE));
      const to = Math.max(from, alignDown(end, CLUSTER_SIZE));
      staging.write(bytes.subarray(0, from - start), start);
      staging.write(bytes.subarray(to - start), to);
      for (let offset = from; offset < to; offset += BATCH_LENGTH)
        storeBatch(bytes.subarray(offset - start, Math.min(to, offset + BATCH_LENGTH) - start), offset);
    },
  };
}
