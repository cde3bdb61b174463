/**
 * Classifies an archive member by its first bytes.
 */
import { bytesStream, readFully } from "../helpers/byte-stream.ts";
import { hasMagic } from "../helpers/bytes.ts";
import { SERIAL } from "../codecs/budget.ts";
import type { DecodeOptions } from "../codecs/codec.ts";
import { HEAD_LENGTH } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { isCompanionFile, isFirmware } from "../identify/companion-file.ts";
import { diskLayout } from "../identify/disk-layout.ts";
import { identifyHead, isText } from "../identify/identify.ts";
import { detectFormat } from "../registry.ts";
import { onlyFlatExtent, type FlatExtent } from "../vmdk/flat-extent.ts";
import { detectWrapper } from "../wrappers.ts";

export interface MemberClass {
  /**
   * - `image`: a disk format with a header
   * - `raw`: starts with a boot sector, partition table or filesystem
   * - `wrapped`: compressed or archived, with unknown content
   * - `document`: text, or a known type that is not a disk
   * - `unknown`: anything else, which may be a raw disk or a piece of one
   */
  readonly kind: "image" | "raw" | "wrapped" | "document" | "unknown";
  /** For an uncompressed raw disk, the size that its partition table or filesystem requires. */
  readonly minSize?: number | undefined;
  /** It has a disk format's signature, a partition table, or the signature of a type that is not a disk. */
  readonly isCertain?: boolean | undefined;
  /** It is the disk only if no other file may be: a cloud-init volume, firmware state, or a document in a zip container. */
  readonly isCompanion?: true | undefined;
  readonly isFirmware?: true | undefined;
  /** It is a VMDK descriptor, and this file is its whole disk. */
  readonly extent?: FlatExtent | undefined;
}

/** A file with such a name is meant to be the disk, even if it holds an error page or a Git LFS pointer. */
const DISK_NAME = /(?<!-ctk)\.(?:img|raw|qcow2?|vmdk|vhdx?|vdi|iso|ova)(?:\.(?:gz|xz|zst|bz2|lz4|lzma|zip|7z))?$/i;

export function isDiskName(name: string): boolean {
  return DISK_NAME.test(name);
}

/** @param head the first 64 KiB of the content, or all of it */
export function classifyHead(head: Uint8Array): MemberClass {
  const content = classifyContent(head);
  const extent = onlyFlatExtent(head);
  if (extent !== undefined) return { ...content, extent };
  return isCompanionFile(head) ? { ...content, isCompanion: true } : content;
}

function classifyContent(head: Uint8Array): MemberClass {
  if (detectWrapper(head) !== undefined) return { kind: "wrapped" };
  if (detectFormat(head, undefined).name !== "raw") return { kind: "image", isCertain: true };
  const type = identifyHead(head);
  if (type !== undefined) return type.mayHoldDisk ? { kind: "wrapped" } : { kind: "document", isCertain: true };
  const layout = diskLayout(head);
  if (layout !== undefined || hasMagic(head, "\x55\xaa", 510))
    return { kind: "raw", minSize: layout?.minSize, isCertain: layout?.isPartitioned === true };
  if (isFirmware(head)) return { kind: "document", isFirmware: true };
  return { kind: isText(head) ? "document" : "unknown" };
}

/** Like classifyHead, but looks through one layer of compression: a gzipped changelog is a document. */
export async function classifyMember(head: Uint8Array, options: DecodeOptions): Promise<MemberClass> {
  const wrapper = detectWrapper(head);
  if (wrapper === undefined || !("decode" in wrapper)) return classifyHead(head);
  const stream = wrapper.decode(bytesStream(head), {
    decoders: options.decoders,
    memoryLimit: options.memoryLimit,
    ...SERIAL,
  });
  const decoded = new Uint8Array(HEAD_LENGTH);
  try {
    const length = await readFully(stream, decoded);
    const { kind, isCompanion } = classifyHead(decoded.subarray(0, length));
    return {
      kind: kind === "unknown" && length === HEAD_LENGTH ? "wrapped" : kind,
      ...(isCompanion && { isCompanion }),
    };
  } catch (error) {
    // The head may end inside the first block. Real corruption is reported if the member is chosen.
    if (error instanceof FormatError) return { kind: "wrapped" };
    throw error;
  } finally {
    await stream.close();
  }
}

/** True for a file of a container image or artifact that gives way to any other: a note, a marker, a program, a cloud-init volume. */
export async function isBesideDisk(name: string, head: Uint8Array, options: DecodeOptions): Promise<boolean> {
  const { kind, isCompanion = false } = await classifyMember(head, options);
  const isTiny = kind === "unknown" && head.length < HEAD_LENGTH;
  return isCompanion || ((kind === "document" || isTiny) && !isDiskName(name));
}

export function mayBeDisk({ kind }: MemberClass): boolean {
  return kind !== "document" && kind !== "unknown";
}
