/**
 * Decides whether content that no format recognises is a raw disk. It is, unless it has another file type's signature.
 */
import zlib from "node:zlib";
import { hasMagic, isZero, SECTOR } from "../helpers/bytes.ts";
import { HEAD_LENGTH } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { decodeText, toUtf8 } from "../helpers/text.ts";
import { diskLayout, isCertainlyDisk } from "./disk-layout.ts";
import { isHtmlPage } from "./html-page.ts";
import {
  BROTLI_STREAM,
  EMPTY_TAR,
  HEAD_SIGNATURES,
  PLAIN_TEXT,
  SAVED_AS_UTF16,
  SHIFTED_IMAGE,
  STRAY_TEXT,
  TAIL_SIGNATURES,
  TEXT_SIGNATURES,
  UNALIGNED_TAIL_SIGNATURES,
  WEB_PAGE,
  WRAPPER_MAGICS,
  ZLIB_STREAM,
  type FileType,
  type Signature,
} from "./signatures.ts";
import { advise, PARSER_OPTION, orUnderCdi } from "../remedy.ts";

/** Patterns see no more than this, which bounds their work. */
const MATCH_LENGTH = 4096;

/** The output limit of a trial decompression. */
const MAX_TRIAL_OUTPUT = 1024 * 1024;

/** Shorter data is too often printable by chance. */
const MIN_TEXT_LENGTH = 5;

/** A tar without files is all zeros: its end marker, alone or padded to the default record size. */
const EMPTY_TAR_LENGTHS: ReadonlySet<number> = new Set([2 * SECTOR, 20 * SECTOR]);

/**
 * Returns the file's type if its first bytes show that it is not a raw disk.
 * @param head the first 64 KiB of the file, or all of it
 */
export function identifyHead(head: Uint8Array): FileType | undefined {
  if (isCertainlyDisk(head)) return undefined;
  const found = match(HEAD_SIGNATURES, latin1(head));
  if (found !== undefined) return found;
  if (isZlibStream(head)) return ZLIB_STREAM;
  if (isHtmlPage(toUtf8(head))) return WEB_PAGE;
  if (!isText(head)) return undefined;
  const text = decodeText(head).trimStart().slice(0, MATCH_LENGTH);
  // A disk may start with a test pattern, so longer plain text is judged by its length.
  const isWhole = head.length < HEAD_LENGTH && (head.length % SECTOR !== 0 || head.includes(0x0a));
  return match(TEXT_SIGNATURES, text) ?? (isWhole ? PLAIN_TEXT : undefined);
}

/** Like `identifyHead`, with evidence that is enough to refuse the image, but not to pass over an archive's member. */
export function identifyStart(head: Uint8Array): FileType | undefined {
  if (EMPTY_TAR_LENGTHS.has(head.length) && isZero(head)) return EMPTY_TAR;
  return identifyHead(head) ?? (isSavedAsUtf16(head) ? SAVED_AS_UTF16 : undefined);
}

/**
 * Returns the file's type if its start, end or length shows that it is not a raw disk.
 * @param tail the last 512 bytes of the file, or all of it
 */
export function identifyFile(head: Uint8Array, tail: Uint8Array, size: number): FileType | undefined {
  const found = match(TAIL_SIGNATURES, latin1(tail)) ?? identifyStart(head);
  // Weaker hints count only if the length is not a whole number of sectors.
  if (found !== undefined || size % SECTOR === 0 || diskLayout(head) !== undefined) return found;
  if (isText(head)) return PLAIN_TEXT;
  if (isDiskBehindText(head)) return SHIFTED_IMAGE;
  const [wrapper] = WRAPPER_MAGICS.find(([, magic]) => nearlyMatches(head, magic)) ?? [];
  if (wrapper === undefined)
    return isBrotliStream(head) ? BROTLI_STREAM : match(UNALIGNED_TAIL_SIGNATURES, latin1(tail));
  return { name: `a corrupt or truncated ${wrapper} file`, remedy: "Download it again.", mayHoldDisk: true };
}

/** Whether the file is recognisably something else than a disk, so that its length need not be a disk's. */
export function isOtherFile(head: Uint8Array): boolean {
  const type = identifyStart(head);
  return type === undefined ? isText(head) : !isMangled(type);
}

/** A disk that was changed on its way. */
function isMangled(type: FileType): boolean {
  return type === SHIFTED_IMAGE || type === SAVED_AS_UTF16;
}

/** @throws FormatError unless `type` is undefined */
export function refuseFileType(type: FileType | undefined, subject = "the source"): void {
  if (type === undefined) return;
  const copy = orUnderCdi(advise` To copy it unchanged, set ${PARSER_OPTION.format} to raw.`, "");
  const remedy = type === WEB_PAGE || isMangled(type) ? type.remedy : [type.remedy, copy];
  throw type.mayHoldDisk
    ? new FormatError("FORMAT_UNSUPPORTED", `${subject} is ${type.name}, which decant cannot read`, { remedy })
    : new FormatError("FORMAT_UNRECOGNISED", `${subject} is ${type.name}, not a disk image`, {
        remedy,
        context: type === WEB_PAGE ? { isWebPage: true } : {},
      });
}

/** No control characters, some ASCII, and not one repeated byte. */
export function isText(head: Uint8Array): boolean {
  if (head.length < MIN_TEXT_LENGTH) return false;
  const text = decodeText(head);
  // oxlint-disable-next-line no-control-regex -- detects control characters
  if (/[\0-\x08\x0e-\x19\x1c-\x1f]/.test(text) || !/\w{2}|\s/.test(text)) return false;
  // Legacy encodings decode with some replacement characters, binary data with many.
  return (
    text.split("\ufffd").length - 1 < text.length / 4 && (text.trim() === "" || head.some((byte) => byte !== head[0]))
  );
}

function match(signatures: readonly Signature[], text: string): FileType | undefined {
  return signatures.find(({ pattern }) => pattern.test(text));
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.subarray(0, MATCH_LENGTH)).toString("latin1");
}

/** A raw disk has no magic number at its start, so it is looked for after each line and byte order mark. */
function isDiskBehindText(head: Uint8Array): boolean {
  const [text = ""] = STRAY_TEXT.exec(latin1(head)) ?? [];
  return [...text.matchAll(/[\n\xbf]/g)].some(({ index }) => isCertainlyDisk(head.subarray(index + 1)));
}

/** Every code page keeps ASCII, so about half of the characters have a high byte of zero, even for random data. */
function isSavedAsUtf16(head: Uint8Array): boolean {
  if (!hasMagic(head, "\xff\xfe") || diskLayout(head) !== undefined || isText(head)) return false;
  return head.filter((byte, at) => at % 2 === 1 && byte === 0).length > head.length / 8;
}

/** One byte differs, or the file ends inside the magic. */
function nearlyMatches(head: Uint8Array, magic: string): boolean {
  const differing = head
    .subarray(0, magic.length)
    .filter((byte, at) => magic[at] !== "?" && magic.charCodeAt(at) !== byte);
  return differing.length <= (head.length < magic.length ? 0 : 1);
}

/** A two-byte magic number is too weak, so the start must also inflate. */
function isZlibStream(head: Uint8Array): boolean {
  if (head[0] !== 0x78) return false;
  try {
    return (
      zlib.inflateSync(head.subarray(0, MATCH_LENGTH), { finishFlush: zlib.constants.Z_SYNC_FLUSH }).length >= SECTOR
    );
  } catch {
    return false;
  }
}

/** Brotli has no magic at all, but other data almost never expands without an error. */
function isBrotliStream(head: Uint8Array): boolean {
  const options = { finishFlush: zlib.constants.BROTLI_OPERATION_FLUSH, maxOutputLength: MAX_TRIAL_OUTPUT };
  try {
    return zlib.brotliDecompressSync(head, options).length > Math.max(head.length, HEAD_LENGTH);
  } catch (error) {
    return (error as Error).name === "RangeError";
  }
}
