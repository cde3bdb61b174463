/**
 * Errors of sources, targets and usage.
 *
 * They have the same shape as FormatError: match on `code`, never on the text. The message is one sentence that names
 * the object and the value, and does not repeat the cause. `remedy` tells the user what to do. A violated internal
 * invariant is a plain `Error`. No message contains credentials or a query string.
 */
import os from "node:os";
import {
  amended,
  CodedError,
  isError,
  type ErrorDetails,
  type ErrorContext,
  type FormatErrorContext,
} from "../formats/errors.ts";
import { wordRemedy, type Remedy, type ShownWarning } from "../formats/remedy.ts";

/**
 * - `SOURCE_NOT_FOUND`: no such file, object, image or key
 * - `SOURCE_DENIED`: credentials are missing, wrong or insufficient
 * - `SOURCE_LOGIN`: a server that locks accounts rejected the password, so it must not be tried again
 * - `SOURCE_IN_USE`: the disk belongs to a VM that is not powered off
 * - `SOURCE_TLS`: certificate verification or the handshake failed
 * - `SOURCE_CHANGED`: the ETag or Last-Modified date differs on a resume, or between two ranges
 * - `SOURCE_TRUNCATED`: fewer bytes arrived than were announced
 * - `SOURCE_UNAVAILABLE`: the source is unreachable, times out or returns a server error
 * - `SOURCE_CHECKSUM`: the data is complete, but its digest does not match
 */
export type SourceErrorCode =
  | "SOURCE_NOT_FOUND"
  | "SOURCE_DENIED"
  | "SOURCE_LOGIN"
  | "SOURCE_IN_USE"
  | "SOURCE_TLS"
  | "SOURCE_CHANGED"
  | "SOURCE_TRUNCATED"
  | "SOURCE_UNAVAILABLE"
  | "SOURCE_CHECKSUM";

/**
 * - `TARGET_TOO_SMALL`: it can never hold the disk (a device's capacity, a filesystem's largest file)
 * - `TARGET_NO_SPACE`: the filesystem, the quota or the thin pool has no room now
 * - `TARGET_DENIED`: no permission, or read-only
 * - `TARGET_BUSY`: mounted, or in use by another process
 * - `TARGET_IO`: the kernel refused or lost a read or a write
 */
export type TargetErrorCode = "TARGET_TOO_SMALL" | "TARGET_NO_SPACE" | "TARGET_DENIED" | "TARGET_BUSY" | "TARGET_IO";

/** Details of a source error that decide how it is retried. */
export type SourceErrorContext = ErrorContext &
  Pick<FormatErrorContext, "followDir" | "layer"> & {
    /** The status code of the HTTP response. */
    readonly status?: number | undefined;
    /** The same request may succeed later. */
    readonly transient?: true;
    /** No data came for too long. */
    readonly stalled?: true;
    /** An NBD server closed the connection just after the TLS handshake. */
    readonly isClosed?: true;
    /** The download cannot be resumed, but reading everything again may help. */
    readonly restart?: "from-zero";
    /** Range requests failed, but a single GET may work. */
    readonly ranges?: "unusable";
    /** The server answered a range request with the whole file. */
    readonly rangeIgnored?: true;
    /** The origin of the server that failed, if the request was redirected to that server. */
    readonly mirror?: string;
    /** The signed URL has expired. */
    readonly expired?: true;
    /** The server's Retry-After. */
    readonly retryAfterMs?: number;
    /** When the server allows the next request, in ISO 8601, if that is later than decant waits. */
    readonly retryAt?: string;
    /** The URL now redirects to a different path than it did earlier in the import. */
    readonly moved?: true;
    /** The server sent a file of another size, which may be a network's sign-in page. */
    readonly otherSize?: true;
    /** The proxy failed, not the server. */
    readonly proxy?: boolean;
    readonly via?: string;
    readonly tokenService?: true;
    readonly hostUnreachable?: boolean;
    readonly errno?: string | undefined;
    /** The error codes of TLS, vSphere and NBD. */
    readonly reason?: string | undefined;
    readonly fault?: string | undefined;
    readonly reply?: number;
    /** The limit that a document exceeded. */
    readonly maxLength?: number;
  };

export class SourceError extends CodedError<SourceErrorCode, SourceErrorContext> {
  override name = "SourceError";
}

/** `claim` is the PVC size that would be enough. */
export type TargetErrorContext = ErrorContext & { readonly [Fact in "path" | "errno" | "claim"]?: string | undefined };

export class TargetError extends CodedError<TargetErrorCode, TargetErrorContext> {
  override name = "TargetError";
}

export function isFull(error: unknown): error is TargetError & { code: "TARGET_NO_SPACE" } {
  return error instanceof TargetError && error.code === "TARGET_NO_SPACE";
}

/**
 * The request is invalid: a wrong flag, a missing variable, an existing target, or a source that is also the target.
 */
export class UsageError extends CodedError<"USAGE"> {
  override name = "UsageError";

  readonly #wording: Remedy;

  /** @param message may name options, which are rendered as command-line flags */
  constructor(message: Remedy, details: ErrorDetails = {}) {
    super("USAGE", wordRemedy(message, "command") ?? "", details);
    this.#wording = message;
  }

  /** Internal: the same error with the library's names of the options. Its message may have got a prefix. */
  static forLibrary(error: unknown): unknown {
    // Naming the class here would make the bundler rename it.
    if (!(isError(error) && #wording in error)) return error;
    const [flags = "", names = flags] = [wordRemedy(error.#wording, "command"), wordRemedy(error.#wording, "library")];
    return flags === names ? error : amended(error, { message: error.message.replace(flags, () => names) });
  }
}

/** Runs a system call on a target. @throws TargetError, or the action's UsageError */
export function targetCall<T>(doing: string, path: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof UsageError ? error : toTargetError(error, doing, path);
  }
}

/** A signal stopped the run, and partial work has been cleaned up. */
export class Interrupted extends Error {
  readonly code = "INTERRUPTED";
  readonly remedy: string | undefined = undefined;
  readonly context: ErrorContext;
  declare readonly warnings?: readonly ShownWarning[];
  /** Set by the functions of the library: `transient` if another attempt may help. */
  declare readonly retry?: "transient" | "terminal";

  constructor(message = "interrupted", details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.name = "Interrupted";
    this.context = details.context ?? {};
  }
}

/** Converts any thrown value to an Error. */
export function asError(caught: unknown): Error {
  return isError(caught) ? caught : new Error(String(caught));
}

/** The errno name, such as `ENOSPC`; undefined if this is not a system error. */
export function errnoName(error: unknown): string | undefined {
  if (!isError(error) || !("code" in error) || typeof error.code !== "string") return undefined;
  if (/^E[A-Z0-9]+$/.test(error.code)) return error.code;
  // libuv has no name for some numbers, such as EDQUOT and ESTALE.
  const number = "errno" in error ? error.errno : undefined;
  return Object.entries(os.constants.errno).find(([, value]) => -value === number)?.[0];
}

interface Translation {
  readonly code: TargetErrorCode;
  readonly because: string;
  readonly remedy: Remedy;
}

/** A device that is in use is often the wrong one. */
export function freeTarget(release = "unmount it, or stop whatever uses it (see fuser)"): string {
  return `Check with lsblk that it is the right target, since its content will be lost. Only then ${release}.`;
}

const NO_SPACE = {
  local: "Free up space in its filesystem or pool, or choose another target.",
  pod: "Free up space in the volume or its pool, or request a larger size.",
};
/** A buffered write to a full thin pool can fail with EIO instead of ENOSPC. */
const IO_ERROR = "Check the kernel log, and whether the volume's pool is full.";
const PERMISSION = {
  local: "Run as a user with write permission, or change the owner or group.",
  job: "Make the volume writable for this user: in a pod, set securityContext.fsGroup.",
  pod: "The volume must be writable for user or group 107: check the driver's fsGroupPolicy, or the export's owner.",
};

const TRANSLATIONS: Readonly<Record<string, Translation>> = {
  ENOSPC: { code: "TARGET_NO_SPACE", because: "no space left", remedy: NO_SPACE },
  EDQUOT: {
    code: "TARGET_NO_SPACE",
    because: "quota exceeded",
    remedy: {
      local: "Raise the quota, or choose another target.",
      pod: "Raise the storage's quota, or request a larger size.",
    },
  },
  EFBIG: {
    code: "TARGET_TOO_SMALL",
    because: "file too large for the filesystem",
    remedy:
      "Use a filesystem that supports larger files (XFS), or a block device; ext4 with 4 KiB blocks limits files to under 16 TiB.",
  },
  EACCES: { code: "TARGET_DENIED", because: "permission denied", remedy: PERMISSION },
  EPERM: {
    code: "TARGET_DENIED",
    because: "operation not permitted",
    remedy: {
      ...PERMISSION,
      local: `${PERMISSION.local} On a FUSE mount, allow random writes, as rclone does with --vfs-cache-mode writes.`,
    },
  },
  EROFS: { code: "TARGET_DENIED", because: "read-only filesystem or device", remedy: "Mount or attach it read-write." },
  EBUSY: {
    code: "TARGET_BUSY",
    because: "device or resource busy",
    remedy: freeTarget(),
  },
};

/**
 * Wraps a system error in a TargetError. A TargetError is returned unchanged.
 * @param doing completes "cannot …": `write at 1048576`, `create`
 * @param path appears in the message, so it must contain no secret
 * @param remedy replaces the usual remedy of the system error
 */
export function toTargetError(error: unknown, doing: string, path: string, remedy?: Remedy): TargetError {
  if (error instanceof TargetError) return error;
  const errno = errnoName(error);
  const context = { path, errno };
  const known = errno === undefined ? undefined : TRANSLATIONS[errno];
  if (known === undefined) {
    return new TargetError("TARGET_IO", `cannot ${doing} ${path}${errno === undefined ? "" : ` (${errno})`}`, {
      remedy: remedy ?? (errno === "EIO" ? IO_ERROR : undefined),
      context,
      cause: error,
    });
  }
  return new TargetError(known.code, `cannot ${doing} ${path}: ${known.because}`, {
    remedy: remedy ?? known.remedy,
    context,
    cause: error,
  });
}

/** Like `toTargetError`, but names the directory if that refused a new entry: the target itself may be writable. */
export function toCreationError(cause: unknown, path: string, folder: string): TargetError {
  const error = toTargetError(cause, "create", path);
  if (errnoName(cause) !== "EACCES") return error;
  return new TargetError(error.code, `${error.message}: the directory ${folder} is not writable`, {
    remedy: {
      ...PERMISSION,
      local: "Make the directory writable for this user. Even a disk that replaces a file is written as a new file.",
    },
    context: error.context,
    cause,
  });
}
