/**
 * Detects the format of an unwrapped image, and rejects files that are not disks.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { isShortHtmlPage } from "../../formats/identify/html-page.ts";
import { identifyFile, identifyStart, refuseFileType } from "../../formats/identify/identify.ts";
import { knownVolume, VOLUME_PROBE_LENGTH } from "../../formats/identify/known-volume.ts";
import { hasShortFooter, partialSectorWarnings } from "../../formats/identify/whole-disk.ts";
import { raw, streamedFixedVhd } from "../../formats/raw.ts";
import { chooseFormat, detectFormat } from "../../formats/registry.ts";
import { HEAD_LENGTH, TAIL_LENGTH, type DiskFormat, type DiskImage, type Warning } from "../../formats/disk-format.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { StreamSurvey } from "../io/stream-survey.ts";
import { withTailCheck } from "../io/tail-stream.ts";
import type { Warnings } from "../warnings.ts";

/** The formats whose files have whole sectors, and no check of their own that would notice added bytes. */
const OF_WHOLE_SECTORS: readonly DiskFormat["name"][] = ["vpc", "vhdx", "vdi", "parallels"];

export interface DetectOptions {
  /** The requested disk format; undefined detects it. Wrappers are removed either way. */
  readonly format: DiskFormat["name"] | undefined;
  /** The name of the content in messages. */
  readonly name?: string;
  /** If false, wrappers are not removed, and a raw disk is accepted even if it starts like another type of file. */
  readonly unwrap?: boolean | undefined;
  /** The length of a stream, if its source states it. */
  readonly size?: number | undefined;
  /** Nothing follows from the content's length: it is a guest's live disk, or a tar of files. */
  readonly isUnjudged?: boolean | undefined;
  /** The user, and not the source, said that the image is raw. */
  readonly isCalledRaw?: boolean;
}

export async function readHead(file: RandomAccess, length = HEAD_LENGTH): Promise<Uint8Array> {
  const head = new Uint8Array(Math.min(length, file.size));
  await file.readAt(head, 0);
  return head;
}

/**
 * @param start the first VOLUME_PROBE_LENGTH bytes
 * @throws FormatError
 */
export async function detectInFile(
  file: RandomAccess,
  start: Uint8Array,
  options: DetectOptions,
  warnings?: Warnings,
): Promise<DiskFormat> {
  const head = start.subarray(0, HEAD_LENGTH);
  const tail = new Uint8Array(Math.min(TAIL_LENGTH, file.size));
  await file.readAt(tail, file.size - tail.length);
  const format = chooseFormat(options.format, head, tail);
  if (format === raw && options.unwrap !== false) refuseFileType(identifyFile(head, tail, file.size), options.name);
  warnings?.add(...lengthWarnings(format, head, tail, file.size, options), ...unconvertedNotes(head, tail, options));
  return format;
}

/**
 * Detects a stream's format. For a raw disk, the returned stream fails at its end if its last bytes show that it is not
 * a disk.
 * @param start the first VOLUME_PROBE_LENGTH bytes
 * @throws FormatError
 */
export async function detectInStream(
  stream: ByteStream,
  start: Uint8Array,
  options: DetectOptions,
  warnings: Warnings,
): Promise<{ readonly format: DiskFormat; readonly stream: ByteStream; readonly survey?: StreamSurvey | undefined }> {
  const head = start.subarray(0, HEAD_LENGTH);
  const format = chooseFormat(options.format, head, undefined);
  if (format.name !== "raw" && !OF_WHOLE_SECTORS.includes(format.name)) return { format, stream };
  const identifies = format === raw && options.unwrap !== false;
  if (identifies) refuseFileType(identifyStart(head), options.name);
  const known = start.length < VOLUME_PROBE_LENGTH ? start.length : options.size;
  // Only a fixed VHD needs its tail for these, and a stream shows that format last.
  if (known !== undefined && format !== streamedFixedVhd)
    warnings.add(...lengthWarnings(format, head, new Uint8Array(0), known, options));
  const survey = format.name === "raw" ? new StreamSurvey(start, known) : undefined;
  const check = (tail: Uint8Array, size: number): void => {
    if (identifies) refuseFileType(identifyFile(head, tail, size), options.name);
    warnings.add(...lengthWarnings(format, head, tail, size, options), ...unconvertedNotes(head, tail, options));
    survey?.end(tail);
  };
  return { format, survey, stream: withTailCheck(stream, check, (bytes, length) => survey?.add(bytes, length)) };
}

/** @param start the first VOLUME_PROBE_LENGTH bytes */
export function isUnrecognised(format: DiskFormat, start: Uint8Array): boolean {
  return format === raw && knownVolume(start) === undefined;
}

/**
 * Signatures will never cover every file that is no disk. It is only a note, since blank and encrypted disks are valid.
 * @param image its format may have changed at the end of a stream, to a fixed VHD
 */
export function unrecognisedNotes(unwrapped: { readonly isUnrecognised?: boolean }, image: DiskImage): Warning[] {
  if (unwrapped.isUnrecognised !== true || image.format !== "raw") return [];
  const message =
    "the source is taken as a raw disk, but shows no image format, partition table, ISO or known volume; unless it is blank or encrypted, it may be the wrong file";
  const silence = advise`. To silence this note, set ${OPTION.format} to raw`;
  const advice = { command: ". --format raw silences this note", library: silence, pod: silence, underCdi: "" };
  return [{ code: "RAW_UNRECOGNISED", message, advice }];
}

/** The source's format is easily mistaken for the output's. It is only a note, since a guest may write any header. */
function unconvertedNotes(head: Uint8Array, tail: Uint8Array, { isCalledRaw }: DetectOptions): Warning[] {
  const { name } = isCalledRaw === true ? detectFormat(head, tail) : raw;
  if (name === "raw") return [];
  const omit = advise`; omit ${OPTION.format} to convert it`;
  const advice = {
    command: "; --format names the source's format, so -O raw was probably meant, unless a VM uses it as a raw disk",
    local: omit,
    pod: omit,
  };
  return [
    { code: "RAW_LOOKS_LIKE_IMAGE", message: `the source looks like a ${name} image, but was copied as it is`, advice },
  ];
}

/** The warnings that need no more than the file's ends and its length. */
function lengthWarnings(
  format: DiskFormat,
  head: Uint8Array,
  tail: Uint8Array,
  size: number,
  options: DetectOptions,
): Warning[] {
  if (options.isUnjudged === true) return [];
  if (OF_WHOLE_SECTORS.includes(format.name)) return hasShortFooter(tail) ? [] : partialSectorWarnings(size);
  // A guest may write a page to its volume, but cannot change that volume's length.
  const mayBeVolume = options.unwrap === false && size % SECTOR === 0;
  const isWebPage = format.name === "raw" && !mayBeVolume && isShortHtmlPage(head, size);
  const message = "the image is a web page; the server may want you to sign in";
  return isWebPage ? [{ code: "RAW_IS_WEB_PAGE", message }] : [];
}
