/**
 * The boot catalog of an ISO image. The bytes are the guest's, so nothing here throws.
 * @see "El Torito" Bootable CD-ROM Format Specification 1.0
 */
import { hasMagic, viewOf } from "../helpers/bytes.ts";

const CD_SECTOR = 2048;
const BOOT_RECORD = 17 * CD_SECTOR;
const CATALOG_POINTER = BOOT_RECORD + 0x47;

/** One sector holds 64 entries, and an installer has four. */
export const CATALOG_LENGTH = CD_SECTOR;

const ENTRY_LENGTH = 32;
/** The validation entry and the section headers name the platform of the entries after them. */
const HEADERS: readonly (number | undefined)[] = [0x01, 0x90, 0x91];
const BOOTABLE = 0x88;

export const PLATFORM = { bios: 0, uefi: 0xef } as const;

/** Undefined unless `head` is the start of a bootable ISO. */
export function catalogOffset(head: Uint8Array): number | undefined {
  if (head.length < BOOT_RECORD + CD_SECTOR || !hasMagic(head, "\0CD001\x01EL TORITO SPECIFICATION", BOOT_RECORD))
    return undefined;
  return viewOf(head).getUint32(CATALOG_POINTER, true) * CD_SECTOR;
}

/** The platform of each bootable entry. */
export function bootPlatforms(catalog: Uint8Array): number[] {
  if (!hasMagic(catalog, "\x55\xaa", ENTRY_LENGTH - 2)) return [];
  const platforms: number[] = [];
  let platform: number | undefined;
  for (let at = 0; at < catalog.length; at += ENTRY_LENGTH) {
    if (HEADERS.includes(catalog[at])) platform = catalog[at + 1];
    else if (catalog[at] === BOOTABLE && platform !== undefined) platforms.push(platform);
  }
  return platforms;
}
