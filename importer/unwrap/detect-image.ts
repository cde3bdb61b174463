/**
 * Detects the format of an unwrapped image, and rejects files that are not disks.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { alignUp } from "../../formats/bytes.ts";
import type { DiskFormat, Warning } from "../../formats/disk-format.ts";
import { diskLayout } from "../../formats/identify/disk-layout.ts";
import { identifyFile, identifyHead, refuseFileType } from "../../formats/identify/identify.ts";
import { raw } from "../../formats/raw.ts";
import { chooseFormat } from "../../formats/registry.ts";
import { HEAD_LENGTH, TAIL_LENGTH } from "../../formats/disk-format.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { withTailCheck } from "../io/tail-stream.ts";

const SECTOR = 512;

export interface DetectOptions {
  /** The requested disk format; undefined detects it. Wrappers are removed either way. */
  readonly format: DiskFormat["name"] | undefined;
  /** What messages call the content. */
  readonly name?: string;
}

export async function readHead(file: RandomAccess): Promise<Uint8Array> {
  const head = new Uint8Array(Math.min(HEAD_LENGTH, file.size));
  await file.readAt(head, 0);
  return head;
}

/** @throws FormatError */
export async function detectInFile(
  file: RandomAccess,
  head: Uint8Array,
  options: DetectOptions,
  notes: Warning[] = [],
): Promise<DiskFormat> {
  const tail = new Uint8Array(Math.min(TAIL_LENGTH, file.size));
  await file.readAt(tail, file.size - tail.length);
  const format = chooseFormat(options.format, head, tail);
  if (format === raw) refuseFileType(identifyFile(head, tail, file.size), options.name);
  if (format.name === "raw") notes.push(...rawNotes(head, file.size));
  return format;
}

/** The returned stream fails at its end if the tail shows that it is not a disk. @throws FormatError */
export function detectInStream(
  stream: ByteStream,
  head: Uint8Array,
  options: DetectOptions,
  notes: Warning[],
): { readonly format: DiskFormat; readonly stream: ByteStream } {
  const format = chooseFormat(options.format, head, undefined);
  if (format.name !== "raw") return { format, stream };
  if (format === raw) refuseFileType(identifyHead(head), options.name);
  const checked = withTailCheck(stream, (tail, size) => {
    if (format === raw) refuseFileType(identifyFile(head, tail, size), options.name);
    notes.push(...rawNotes(head, size));
  });
  return { format, stream: checked };
}

function rawNotes(head: Uint8Array, size: number): Warning[] {
  const notes: Warning[] = [];
  const layout = diskLayout(head);
  if (layout !== undefined && layout.minSize > alignUp(size, SECTOR)) {
    const message = `the ${layout.name} describes ${layout.minSize} bytes, but the image has ${size}; it may be truncated`;
    notes.push({ code: "RAW_SHORTER_THAN_LAYOUT", message });
  }
  if (size % SECTOR !== 0) {
    notes.push({ code: "RAW_PADDED", message: `the image's ${size} bytes were padded with zeros to a whole sector` });
  }
  return notes;
}
