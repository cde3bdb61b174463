/**
 * Files that are shipped beside a disk, and whose container type alone would let them pass for one.
 */
import { hasMagic, MIB, viewOf } from "../helpers/bytes.ts";
import { requiredSize } from "./required-size.ts";

/** Cloud-init data is a few files of text. A larger volume with its label is an installer. */
const MAX_SEED_SIZE = 64 * MIB;

const SEED_LABEL = /^(?:cidata|config-2)[ \0]/i;
const ISO_DESCRIPTOR = 32_768;
/** Where ISO 9660, FAT12 or FAT16, and FAT32 store the volume label. */
const LABEL_OFFSETS = [ISO_DESCRIPTOR + 40, 43, 71];

/** The first member of an Office Open XML, OpenDocument, EPUB or Java file. */
const PACKAGE_PART = /^(?:\[Content_Types\]\.xml$|mimetype$|(?:_rels|docProps|word|xl|ppt|META-INF)\/)/;

/** VMware's NVRAM, U-Boot's legacy and FIT images, and Android's boot image. */
const FIRMWARE_MAGICS = ["MRVN", "\x27\x05\x19\x56", "\xd0\x0d\xfe\xed", "ANDROID!"];

/** On Arm, a page with a jump precedes the first UEFI firmware volume. */
const VOLUME_MAGIC_OFFSETS = [40, 4096 + 40];

/** Boot loaders, kernels, firmware variables and a suspended VM's memory, many of which have no signature. */
const BYSTANDER_NAME =
  /(?:^|[/_.-])(?:u-?boot|spl|\w*loader|trust|initrd|initramfs|vmlinuz|kernel|(?:efi|uefi)?vars|varstore|p?flash\d|nvram)(?:[_.-][^/]*)?$|\.(?:vmem|vmsn|vmss|vmrs|sav|mem|fd)$/i;

/** The first member of VirtualBox's .nvram file, which is a tar. */
const VIRTUALBOX_STATE = /^(?:efi\/nvram|TpmEmuTpms\/permall)\0/;
/** Where Hyper-V's .vmgs file, a small fixed VHD, has its signature: at the start, or in its first GPT partition. */
const GUEST_STATE_OFFSETS = [0, 34 * 512];

/**
 * A cloud-init volume, a VM's firmware state, or a document or program in a zip container.
 * @param head the first 64 KiB of the file, or all of it
 */
export function isCompanionFile(head: Uint8Array): boolean {
  return isSeedVolume(head) || isFirmwareState(head) || isZipPackage(head);
}

/** A UEFI firmware volume, such as OVMF's code and variables, VMware's NVRAM file, or an image for a boot loader. */
export function isFirmware(head: Uint8Array): boolean {
  return (
    VOLUME_MAGIC_OFFSETS.some((at) => hasMagic(head, "_FVH", at)) ||
    FIRMWARE_MAGICS.some((magic) => hasMagic(head, magic))
  );
}

export function isBystanderName(name: string): boolean {
  return BYSTANDER_NAME.test(name);
}

function isSeedVolume(head: Uint8Array): boolean {
  const size = requiredSize(head)?.minSize ?? 0;
  if (size === 0 || size > MAX_SEED_SIZE) return false;
  const isIso = hasMagic(head, "CD001", ISO_DESCRIPTOR + 1);
  const directory = isIso ? latin1(head, ISO_DESCRIPTOR, head.length) : "";
  if (directory.includes("EL TORITO")) return false;
  return LABEL_OFFSETS.some((at) => SEED_LABEL.test(latin1(head, at, 11))) || /meta[-_]dat/i.test(directory);
}

function isFirmwareState(head: Uint8Array): boolean {
  return (
    VIRTUALBOX_STATE.test(latin1(head, 0, 100)) || GUEST_STATE_OFFSETS.some((at) => hasMagic(head, "GUESTRTS", at))
  );
}

function isZipPackage(head: Uint8Array): boolean {
  if (head.length < 30 || !hasMagic(head, "PK\x03\x04")) return false;
  return PACKAGE_PART.test(latin1(head, 30, viewOf(head).getUint16(26, true)));
}

function latin1(bytes: Uint8Array, start: number, length: number): string {
  return Buffer.from(bytes.subarray(start, start + length)).toString("latin1");
}
