/**
 * Errors about the content of an image: its disk format, compression or archive.
 *
 * Match on `code`, never on the text. The message is one sentence that names the structure and the value, without
 * repeating `cause`. `remedy` is a second sentence that tells the user what to do. Internal bugs throw a plain `Error`.
 *
 * Never write "checksum mismatch" in a message: CDI's controller takes that phrase for a failed source checksum.
 */
import { advise, USE_FOLLOW, wordRemedy, type Remedy, type ShownWarning } from "./remedy.ts";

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

export interface ErrorDetails<Context = ErrorContext> {
  readonly remedy?: Remedy | undefined;
  readonly context?: Context;
  readonly cause?: unknown;
}

/** Remedies that several formats share. */
export const REMEDY = {
  /** For messages that already say "truncated". */
  truncated: "Download the file again.",
  corrupt: "The file is corrupt; download it again.",
  truncatedOrCorrupt: "The file is truncated or corrupt; download it again.",
  ranges: {
    local: "Use a local file or a server that supports range requests.",
    pod: "Convert it with decant convert, and import or upload the raw disk.",
  },
  mergeVhd: "Hyper-V's Merge-VHD overwrites the parent, which loses its earlier state and breaks its other snapshots.",
} as const;

/**
 * For an image that needs other files.
 * @param merge the hypervisor's way to make one image of them
 * @param subject what to convert, if not this file
 */
export function followOr(merge: string, subject = ""): Remedy {
  const follow = advise`With its files local and uncompressed, ${USE_FOLLOW}${subject}, or ${merge}`;
  return { local: follow, job: follow, upload: follow, pod: `First ${merge}` };
}

/**
 * Under Jest, the errors of Node.js come from another context, and fail `instanceof`. Those that a thread has thrown are
 * rebuilt as plain objects, and fail `Error.isError`.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}

/** An error that the user can act on. */
export class CodedError<Code extends string, Context extends ErrorContext = ErrorContext> extends Error {
  readonly code: Code;
  /** Worded for users of the library. */
  readonly remedy: string | undefined;
  /** Internal: the remedy before it is worded. */
  readonly advice: Remedy | undefined;
  readonly context: Context;
  /** The warnings that arose before a function of the library failed. One of them may explain the failure. */
  declare readonly warnings?: readonly ShownWarning[];
  /** Set by the functions of the library: `transient` if another attempt may help. */
  declare readonly retry?: "transient" | "terminal";

  constructor(code: Code, message: string, details: ErrorDetails<Context> = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.remedy = wordRemedy(details.remedy, "library");
    this.advice = details.remedy;
    this.context = details.context ?? ({} as Context);
    // It would clutter the logs of the library's users.
    Object.defineProperty(this, "advice", { enumerable: false });
  }
}

/** A copy of the error with another message or remedy, or with further facts in its context. */
export function amended<Known extends CodedError<string>>(
  error: Known,
  { message = error.message, remedy = error.advice, context }: ErrorDetails<Known["context"]> & { message?: string },
): Known {
  const details = { remedy, context: { ...error.context, ...context }, cause: error.cause };
  const copy = Reflect.construct(CodedError, [error.code, message, details], error.constructor) as Known;
  return Object.assign(copy, { name: error.name });
}

/** Details of a format error that decide what happens next. */
export type FormatErrorContext = ErrorContext & {
  /** The codes of the warnings, if the image was refused for some of them. */
  readonly warnings?: readonly string[];
  /** The members of an archive in which no single disk was found. */
  readonly members?: readonly string[];
  /** The directory that the user would have to allow. */
  readonly followDir?: string | undefined;
  readonly holdsDisk?: boolean;
  readonly isTar?: boolean;
  readonly isWebPage?: boolean;
  readonly encrypted?: boolean;
  readonly layer?: string;
  readonly field?: string;
  readonly platforms?: readonly string[];
};

export class FormatError extends CodedError<FormatErrorCode, FormatErrorContext> {
  override name = "FormatError";
}

/** Whether the image is readable, and was refused for its warnings. */
export function isRefusedForWarnings(error: FormatError): boolean {
  return error.context.warnings !== undefined;
}
