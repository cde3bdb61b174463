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

/** A cluster that does not shrink is stored uncompressed. */
export function storedForm(cluster: Uint8Array, encoded: Uint8Array): Uint8Array {
  return encoded.length < CLUSTER_SIZE ? encoded : cluster;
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
      const stored = storedForm(cluster, copy);
      stores.push(() => file.write(stored, map.pack(start + at, stored.length)));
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
