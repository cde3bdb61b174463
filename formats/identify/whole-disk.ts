/**
 * Judges by a disk's own partition table and filesystems whether it was cut, or shifted by bytes that were added or lost.
 */
import type { Warning } from "../disk-format.ts";
import { alignUp, KIB, MIB, SECTOR } from "../helpers/bytes.ts";
import { readPartitionTable } from "../partitions/partition-table.ts";
import type { DiskContents, Volume } from "../partitions/volumes.ts";
import { footerAtEnd } from "../vpc/footer.ts";
import { detectWrapper } from "../wrappers.ts";
import { diskLayout, isCertainlyDisk, type DiskLayout } from "./disk-layout.ts";
import { isOtherFile } from "./identify.ts";
import { BOOT_SECTOR, knownVolume, VOLUME_PROBE_LENGTH } from "./known-volume.ts";
import { requiredSize } from "./required-size.ts";
import { volumeSize } from "./volume-size.ts";

/** The functions are called only if the head and the size leave doubt, since reading may cost requests. */
export interface Evidence {
  /** The first VOLUME_PROBE_LENGTH bytes. */
  readonly head: Uint8Array;
  readonly size: number;
  /** Undefined if the disk cannot be read. */
  readonly contents: () => Promise<DiskContents> | DiskContents | undefined;
  /** Whether a raw disk has line feeds, and each follows a carriage return, as after a terminal. */
  readonly hasOnlyCrLf?: () => Promise<boolean> | boolean;
}

/** OpenWrt pads a filesystem to a flash block of up to this size. */
const MAX_PADDING = 256 * KIB;

/** More unrecognised data than this is rather an encrypted or unknown volume than code or a kernel. */
const MAX_FIRMWARE = 64 * MIB;

/** Nero counts one more empty sector than the usual run-out has. */
const NERO_EXTRA = 2048;

const CUT = "RAW_SHORTER_THAN_LAYOUT";

const SHIFT_CAUSE =
  "bytes may have been added or lost on the way, as through ssh -t or docker run -t; compare its checksum with the original's";

/** A cut explains an odd length. So each fault has one code, which is all that a user has to accept. */
export async function layoutWarnings(disk: Evidence): Promise<Warning[]> {
  const cut = await cutWarnings(disk);
  const isRefused = cut.some(({ severity }) => severity === undefined);
  return disk.size % SECTOR === 0 || isRefused ? cut : [...cut, ...(await shiftWarnings(disk))];
}

/** A disk may end before its table does, if no data is missing. genimage writes such disks. */
async function cutWarnings({ head, size, contents }: Evidence): Promise<Warning[]> {
  const [required, described] = [requiredSize(head), diskLayout(head)].map((layout) => shortfall(layout, size));
  if (required === undefined)
    return described === undefined
      ? []
      : [{ code: CUT, severity: "note", message: `${described}; all partitions are complete` }];
  const cut: Warning = { code: CUT, message: `${required}, so it appears truncated` };
  const doubt = (why: string): Warning[] => [{ code: CUT, severity: "disk-warning", message: `${required}; ${why}` }];
  const found = await contents();
  if (found === undefined) return [{ ...cut, severity: "disk-warning" }];
  const { volumes, filesEnd = Infinity } = found;
  // The partitions of a hybrid ISO lie within its volume, or include its padding.
  const outerEnd = volumeSize(head)?.minSize ?? 0;
  const lacksRunOut = filesEnd <= size || filesEnd === size + NERO_EXTRA;
  if (outerEnd > size) return lacksRunOut ? doubt("it is whole if the missing sectors were its empty run-out") : [cut];
  // A whole GPT disk ends with its backup table, so a missing partition is no empty one that was left out.
  if (readPartitionTable(head)?.scheme === "gpt" && volumes.some(({ start }) => start >= size)) return [cut];
  const isWhole = ({ start, end, statedEnd = Infinity }: Volume): boolean =>
    Math.min(end, statedEnd) <= size || start < outerEnd;
  if (endsAfterVolume(volumes, size, isWhole))
    return [{ code: CUT, severity: "note", message: `${required}; the volume in which it ends is complete` }];
  const last = shortLast(volumes, size);
  return last !== undefined && volumes.every((volume) => volume === last || isWhole(volume))
    ? doubt("it ends in its last partition, which shows no filesystem, as a firmware image may")
    : [cut];
}

/** For a raw disk whose file ends within a sector. */
async function shiftWarnings({ head, size, contents, hasOnlyCrLf }: Evidence): Promise<Warning[]> {
  const message = `the image's ${size} bytes were padded with zeros to a whole sector`;
  const padded: Warning = { code: "RAW_PADDED", message };
  // Such a file gets here only if the user has asked for an unchanged copy.
  if (!isCertainlyDisk(head) && (isOtherFile(head) || detectWrapper(head) !== undefined)) return [padded];
  const { volumes = [] } = (await contents()) ?? {};
  const isProgram = volumes.length === 0 && knownVolume(head) === BOOT_SECTOR && volumeSize(head) === undefined;
  if (!(isProgram || isLastInPlace(head, volumes, size)) || (await hasOnlyCrLf?.()) === true)
    return partialSectorWarnings(size);
  if (!isProgram) return [padded];
  const doubt = `${message}; it has no partitions that could show whether bytes were added or lost`;
  return [{ code: "SOURCE_ENDS_IN_SECTOR", severity: "disk-warning", message: doubt }];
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

function endsAfterVolume(volumes: readonly Volume[], size: number, isWhole: (volume: Volume) => boolean): boolean {
  const begun = volumes.filter(({ start }) => start < size);
  if (begun.length === 0 || !begun.every(isWhole)) return false;
  if (begun.length === volumes.length) return true;
  // A tool that leaves empty partitions out stops at the end of a volume, or with the table of the next logical
  // partition, whereas a cut falls anywhere.
  const endsHere = ({ end, statedEnd = end }: Volume): boolean => size === end || size - statedEnd <= MAX_PADDING;
  // After a gap, a table that touches its partition ends at a round offset, which is as likely a cut.
  const followsVolume = begun.some(({ end }) => end + SECTOR === size);
  const endsWithTable = volumes.some(({ start, tableEnd }) => tableEnd === size && (followsVolume || size < start));
  return (endsWithTable || begun.some(endsHere)) && !begun.every(({ isBoot }) => isBoot);
}

/** The last partition, if the disk ends inside it as its maker may have meant: in swap, or after some code or filler. */
function shortLast(volumes: readonly Volume[], size: number): Volume | undefined {
  const last = volumes.toSorted((a, b) => a.start - b.start).at(-1);
  if (last === undefined || size < last.start || size >= last.end) return undefined;
  const present = size - last.start;
  const isFirmware = last.content !== "volume" && present >= VOLUME_PROBE_LENGTH && present <= MAX_FIRMWARE;
  return last.isSwap || (isFirmware && last.lacksSwap !== true) ? last : undefined;
}

/** A shift moves every later signature, so the last one shows that there was none before it. Firmware has none. */
function isLastInPlace(head: Uint8Array, volumes: readonly Volume[], size: number): boolean {
  if (volumes.length === 0) return knownVolume(head) !== undefined && showsItsEnd(head, size);
  const short = shortLast(volumes, size);
  const last = volumes.findLast(
    (volume) => volume.start < size && volume.content !== "blank" && (volume !== short || volume.content !== "unknown"),
  );
  return last === undefined ? short !== undefined : last.content !== "unknown";
}
