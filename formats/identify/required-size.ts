/**
 * The size that a raw disk's own partition table or filesystem requires. A shorter image is probably truncated.
 */
import { hasMagic, SECTOR, viewOf } from "../helpers/bytes.ts";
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
  if (table === undefined || table.end === 0) return volumeSize(head) ?? lvmSize(head) ?? layout;
  // A hybrid ISO has both a volume and partitions.
  if (layout !== undefined && layout.isPartitioned !== true && layout.minSize > table.end) return layout;
  return { name: table.scheme === "gpt" ? "GPT" : "partition table", minSize: table.end };
}

/**
 * pvresize changes only the volume group's metadata, so its latest copy in `head` outranks the label. A later copy may lie
 * further on, so unlike `volumeSize` this cannot show that a partition's volume is complete.
 */
function lvmSize(head: Uint8Array): DiskLayout | undefined {
  if (head.length < 2 * SECTOR || !hasMagic(head, "LABELONE", SECTOR) || !hasMagic(head, "LVM2 001", SECTOR + 24))
    return undefined;
  const [, , sectors] =
    Buffer.from(head)
      .toString("latin1")
      .matchAll(/id = "(\S{38})"[^{}]{0,1024}?dev_size = (\d+)/g)
      .toArray()
      .findLast(([, id = ""]) => hasMagic(head, id.replaceAll("-", ""), SECTOR + 32)) ?? [];
  const ofLabel = Number(viewOf(head).getBigUint64(SECTOR + 64, true));
  return { name: "LVM physical volume", minSize: sectors === undefined ? ofLabel : Number(sectors) * SECTOR };
}
