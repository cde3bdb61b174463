/**
 * Errors about the content of an image: its disk format, compression or archive.
 *
 * Match on `code`, never on the text. The message is one sentence that names the structure and the value, without
 * repeating `cause`. `remedy` is a second sentence that tells the user what to do. Internal bugs throw a plain `Error`.
 *
 * Never write "checksum mismatch" in a message: CDI's controller takes that phrase for a failed source checksum.
 */

/**
 * - `FORMAT_UNRECOGNISED`: the data is not in the expected format
 * - `FORMAT_INVALID`: a structure is malformed (bad inner magic, invalid field, truncated)
 * - `FORMAT_UNSUPPORTED`: the image is valid but uses a rejected or unimplemented feature, which the message names
 * - `FORMAT_CORRUPT`: a checksum does not match, a pointer dangles, or decompression fails
 * - `FORMAT_OUT_OF_BOUNDS`: a size, count or offset exceeds a named limit
 */
export type FormatErrorCode =
  | "FORMAT_UNRECOGNISED"
  | "FORMAT_INVALID"
  | "FORMAT_UNSUPPORTED"
  | "FORMAT_CORRUPT"
  | "FORMAT_OUT_OF_BOUNDS";

/** Structured details such as format, offsets and limits. Never image content or a URL. */
export type ErrorContext = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

export interface ErrorDetails {
  readonly remedy?: string;
  readonly context?: ErrorContext;
  readonly cause?: unknown;
}

/** Remedies that several formats share. */
export const REMEDY = {
  /** For messages that already say "truncated". */
  truncated: "Download the file again.",
  corrupt: "The file is corrupt; download it again.",
  truncatedOrCorrupt: "The file is truncated or corrupt; download it again.",
  /** Followed by the hypervisor's way to merge a snapshot. */
  follow: "With its files local and uncompressed, run decant convert --follow",
  mergeVhd: "Hyper-V's Merge-VHD overwrites the parent, which loses its earlier state and breaks its other snapshots.",
} as const;

export class FormatError extends Error {
  readonly code: FormatErrorCode;
  readonly remedy: string | undefined;
  readonly context: ErrorContext;

  constructor(code: FormatErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.name = "FormatError";
    this.code = code;
    this.remedy = details.remedy;
    this.context = details.context ?? {};
  }
}
