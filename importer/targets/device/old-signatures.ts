/**
 * Finds the metadata that RAID and similar layers keep at a device's end. While that metadata remains, blkid and udev
 * identify the device by its old use, and may hide the partitions of a new disk.
 *
 * The offsets are those that util-linux's libblkid probes. JMicron, VIA and Silicon Image are left out: their magics
 * are too weak without the checksums.
 */
import { alignDown, hasMagic, KIB, MIB, SECTOR } from "../../../formats/helpers/bytes.ts";
import type { Warning } from "../../../formats/disk-format.ts";
import type { BareTarget } from "../target.ts";

/** How much of the device's end is searched. It reaches the signature farthest from the end, that of Promise RAID. */
const TAIL_LENGTH = 2 * MIB;

type Signature = readonly [name: string, magics: readonly string[], offsets: (capacity: number) => readonly number[]];

const sectorsBeforeEnd =
  (...counts: number[]): Signature[2] =>
  (capacity) =>
    counts.map((count) => capacity - count * SECTOR);

const SIGNATURES: readonly Signature[] = [
  [
    "Linux RAID",
    ["\xfc\x4e\x2b\xa9", "\xa9\x2b\x4e\xfc"],
    // The superblock positions of md metadata versions 0.90 and 1.0.
    (capacity) => [alignDown(capacity, 64 * KIB) - 64 * KIB, alignDown(capacity, 4 * KIB) - 8 * KIB],
  ],
  ["Intel RAID", ["Intel Raid ISM Cfg Sig. "], sectorsBeforeEnd(2, 16)],
  ["DDF RAID", ["\xde\x11\xde\x11", "\x11\xde\x11\xde"], sectorsBeforeEnd(1, 257)],
  ["LSI RAID", ["$XIDE$"], sectorsBeforeEnd(1)],
  ["NVIDIA RAID", ["NVIDIA"], sectorsBeforeEnd(2)],
  [
    "Promise RAID",
    ["Promise Technology, Inc."],
    sectorsBeforeEnd(63, 255, 256, 16, 399, 591, 675, 735, 911, 951, 974, 991, 3087),
  ],
  ["Adaptec RAID", ["\x37\xfc\x4d\x1e"], sectorsBeforeEnd(1)],
  ["HighPoint RAID", ["\xf3\x16\x78\x5a", "\xfd\x16\x78\x5a"], sectorsBeforeEnd(11)],
  ["DRBD", ["\x83\x74\x02\x6b", "\x83\x74\x02\x6c", "\x83\x74\x02\x6d"], (capacity) => [capacity - 4 * KIB + 60]],
  [
    "ZFS",
    ["\x0c\xb1\xba\0\0\0\0\0", "\0\0\0\0\0\xba\xb1\x0c"],
    // Look for an uberblock in the second half of each of the last two ZFS labels.
    (capacity) =>
      [256 * KIB, 512 * KIB].flatMap((back) =>
        Array.from({ length: 128 }, (_, slot) => alignDown(capacity, 256 * KIB) - back + (128 + slot) * KIB),
      ),
  ],
];

/** The names of the signatures from the offset `from` on. @throws TargetError TARGET_IO */
export function signaturesAtEnd(target: BareTarget, from: number): string[] {
  const { capacity = 0 } = target;
  const start = Math.max(from, capacity - TAIL_LENGTH);
  if (start >= capacity) return [];
  const tail = new Uint8Array(capacity - start);
  target.readAt(tail, start);
  return SIGNATURES.filter(([, magics, offsets]) =>
    offsets(capacity).some((at) => at >= start && magics.some((magic) => hasMagic(tail, magic, at - start))),
  ).map(([signature]) => signature);
}

/** @throws TargetError TARGET_IO */
export function oldSignatureWarnings(target: BareTarget, diskSize: number): Warning[] {
  const { name } = target;
  return signaturesAtEnd(target, diskSize).map((signature) => ({
    code: "OLD_SIGNATURE_KEPT",
    message: `${name} has an old ${signature} signature after the disk, which may hide the disk's partitions; if wipefs ${name} lists that signature, wipefs --offset erases it, after which its array or pool no longer recognises the device or any data left on it`,
  }));
}
