/**
 * Writes at a disk's offsets from any thread, whether the target stores the disk as it is or maps its clusters.
 */
import { isZero } from "../../formats/helpers/bytes.ts";
import { PositionedWriter, type WriterSpec } from "./positioned-writer.ts";
import { ClusterMap, type ClusterMapSpec } from "./qcow2/cluster-map.ts";

export interface DiskWriterSpec extends WriterSpec {
  readonly clusters?: ClusterMapSpec;
}

export type DiskWriter = Pick<PositionedWriter, "write">;

export function openDiskWriter(spec: DiskWriterSpec): DiskWriter {
  const file = new PositionedWriter(spec);
  if (spec.clusters === undefined) return file;
  const map = new ClusterMap(spec.clusters, spec);
  return {
    write(bytes, start) {
      for (const { offset, hostOffset, length } of map.runs(start, start + bytes.length, !isZero(bytes)))
        file.write(bytes.subarray(offset - start, offset - start + length), hostOffset);
    },
  };
}
