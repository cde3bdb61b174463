/**
 * What a format may record of a disk whose data has all been written. The same disk must give the same file, so a format takes
 * nothing from the clock, and nothing at random.
 */
export interface FinishedDisk {
  /** Already rounded to the format's `sizeUnit`. */
  readonly size: number;
  /** Without its directory. It is the user's text, and may hold any character. */
  readonly fileName: string;
  /** The one of the format's `sectorSizes` that suits the disk's partition table. */
  readonly sectorSize: number;
  /**
   * 16 bytes in the order of RFC 9562, derived from all of the disk and from the file's name. Hypervisors refuse two disks with one UUID.
   * @param purpose tells several UUIDs of one file apart
   */
  uuid(purpose?: string): Uint8Array;
}
