/**
 * The size that a raw disk's own partition table or filesystem requires. A shorter image is probably truncated.
 */
import { readPartitionTable } from "../partitions/partition-table.ts";
import { diskLayout, type DiskLayout } from "./disk-layout.ts";
import { volumeSize } from "./volume-size.ts";

/**
 * A GPT's backup copy is not required: image builders often cut a disk after its last partition.
 * @param head the first 64 KiB of the file, or all of it; Btrfs needs VOLUME_PROBE_LENGTH
 */
export function requiredSize(head: Uint8Array): DiskLayout | undefined {
  const table = readPartitionTable(head);
  const layout = diskLayout(head);
  if (table === undefined || table.end === 0) return volumeSize(head) ?? layout;
  // A hybrid ISO has both a volume and partitions.
  if (layout !== undefined && layout.isPartitioned !== true && layout.minSize > table.end) return layout;
  return { name: table.scheme === "gpt" ? "GPT" : "partition table", minSize: table.end };
}
