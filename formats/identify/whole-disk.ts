/**
 * Judges by a disk's own partition table and filesystems whether it was cut, or shifted by bytes that were added or lost.
 */
import type { Warning } from "../disk-format.ts";
import { alignUp, KIB, SECTOR } from "../helpers/bytes.ts";
import { readPartitionTable } from "../partitions/partition-table.ts";
import type { Volume } from "../partitions/volumes.ts";
import { footerAtEnd } from "../vpc/footer.ts";
import { detectWrapper } from "../wrappers.ts";
import { diskLayout, isCertainlyDisk, type DiskLayout } from "./disk-layout.ts";
import { isOtherFile } from "./identify.ts";
import { knownVolume } from "./known-volume.ts";
import { requiredSize, volumeSize } from "./required-size.ts";

export interface DiskFacts {
  /** The first VOLUME_PROBE_LENGTH bytes. */
  readonly head: Uint8Array;
  readonly size: number;
  /** Called only if the head and the size leave doubt, since reading them may cost requests. */
  readonly volumes: () => Promise<readonly Volume[]> | readonly Volume[];
}

/** OpenWrt pads a filesystem to a flash block of up to this size. */
const MAX_PADDING = 256 * KIB;

const SHIFT_CAUSE =
  "bytes may have been added or lost on the way, as through ssh -t or docker run -t; compare its checksum with the original's";

/** A disk may end before its table does, if no data is missing. genimage writes such disks. */
export async function cutWarnings({ head, size, volumes }: DiskFacts): Promise<Warning[]> {
  const code = "RAW_SHORTER_THAN_LAYOUT";
  const [required, described] = [requiredSize(head), diskLayout(head)].map((layout) => shortfall(layout, size));
  if (required === undefined)
    return described === undefined
      ? []
      : [{ code, severity: "note", message: `${described}; all partitions are complete` }];
  const isWhole = (readPartitionTable(head)?.end ?? 0) > 0 && endsAfterVolume(head, await volumes(), size);
  return isWhole
    ? [{ code, severity: "note", message: `${required}; the volume in which it ends is complete` }]
    : [{ code, message: `${required}, so it appears truncated` }];
}

/**
 * For a raw disk whose file ends within a sector.
 * @param hasOnlyCrLf whether it has line feeds, and each follows a carriage return, as after a terminal
 */
export async function shiftWarnings(
  disk: DiskFacts,
  hasOnlyCrLf: () => Promise<boolean> | boolean,
): Promise<Warning[]> {
  const { head, size } = disk;
  // Such a file gets here only if the user has asked for an unchanged copy.
  const isCopy = !isCertainlyDisk(head) && (isOtherFile(head) || detectWrapper(head) !== undefined);
  if (!isCopy && (!isLastInPlace(head, await disk.volumes(), size) || (await hasOnlyCrLf())))
    return partialSectorWarnings(size);
  return [{ code: "RAW_PADDED", message: `the image's ${size} bytes were padded with zeros to a whole sector` }];
}

export function partialSectorWarnings(fileSize: number): Warning[] {
  const message = `the image's ${fileSize} bytes are no multiple of ${SECTOR}: ${SHIFT_CAUSE}`;
  return fileSize % SECTOR === 0 ? [] : [{ code: "SOURCE_ENDS_IN_SECTOR", message }];
}

/** The footer of a fixed VHD may lack its last byte. It states the exact length, so nothing can have shifted. */
export function hasShortFooter(tail: Uint8Array): boolean {
  return footerAtEnd(tail)?.length === SECTOR - 1;
}

/** Whether the disk states a size, and has it. */
export function showsItsEnd(head: Uint8Array, size: number): boolean {
  const minSize = requiredSize(head)?.minSize ?? 0;
  return minSize > 0 && minSize <= size;
}

function shortfall(layout: DiskLayout | undefined, size: number): string | undefined {
  return layout !== undefined && layout.minSize > alignUp(size, SECTOR)
    ? `the ${layout.name} describes ${layout.minSize} bytes, but the image has ${size}`
    : undefined;
}

function endsAfterVolume(head: Uint8Array, volumes: readonly Volume[], size: number): boolean {
  // The partitions of a hybrid ISO lie within its volume, or include its padding.
  const outerEnd = volumeSize(head)?.minSize ?? 0;
  const begun = volumes.filter(({ start }) => start < size);
  const isWhole = ({ start, end, statedEnd = Infinity }: Volume): boolean =>
    Math.min(end, statedEnd) <= size || start < outerEnd;
  if (outerEnd > size || begun.length === 0 || !begun.every(isWhole)) return false;
  if (begun.length === volumes.length) return true;
  // A tool that leaves empty partitions out stops at the end of a volume, or with the table of the next logical
  // partition, whereas a cut falls anywhere.
  const endsHere = ({ end, statedEnd = end }: Volume): boolean => size === end || size - statedEnd <= MAX_PADDING;
  // After a gap, a table that touches its partition ends at a round offset, which is as likely a cut.
  const followsVolume = begun.some(({ end }) => end + SECTOR === size);
  const endsWithTable = volumes.some(({ start, tableEnd }) => tableEnd === size && (followsVolume || size < start));
  return (endsWithTable || begun.some(endsHere)) && !begun.every(({ isBoot }) => isBoot);
}

/** A shift moves every later signature, so the last one shows that there was none before it. */
function isLastInPlace(head: Uint8Array, volumes: readonly Volume[], size: number): boolean {
  const last = volumes.findLast(({ content, start }) => content !== "blank" && start < size);
  if (volumes.length > 0) return last?.content === "known";
  return knownVolume(head) !== undefined && showsItsEnd(head, size);
}
