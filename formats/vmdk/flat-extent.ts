/**
 * Recognises the descriptor of a VMDK whose only extent is a raw disk in another file.
 */
import { SECTOR } from "../helpers/bytes.ts";
import { HEAD_LENGTH } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { isDescriptorFile, parseDescriptor, refuseParent } from "./descriptor.ts";

/** The longest file name on common filesystems. */
const MAX_FILE_NAME_LENGTH = 255;

export interface FlatExtent {
  /** Relative to the descriptor's directory. */
  readonly name: string;
  /** The file to open instead, if no file is called `name`. */
  readonly otherName?: string;
  readonly size: number;
}

/** @param head the first 64 KiB of the file, or all of it */
export function onlyFlatExtent(head: Uint8Array): FlatExtent | undefined {
  if (head.length >= HEAD_LENGTH || !isDescriptorFile(head)) return undefined;
  try {
    const descriptor = parseDescriptor(head, true);
    refuseParent(descriptor);
    const [extent, ...others] = descriptor.extents;
    if (extent === undefined || others.length > 0 || !["FLAT", "VMFS"].includes(extent.type)) return undefined;
    if (extent.offsetInSectors !== undefined || extent.fileName.length > MAX_FILE_NAME_LENGTH) return undefined;
    // A copy, since a substring would keep the whole descriptor in memory.
    const name = Buffer.from(extent.fileName).toString();
    const { declaredName: otherName, sizeInSectors } = extent;
    return { name, ...(otherName !== undefined && { otherName }), size: sizeInSectors * SECTOR };
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
}
