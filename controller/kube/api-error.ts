/**
 * An error response of the API server. `reason` is Status.reason, which distinguishes errors with the same status:
 * Conflict and AlreadyExists are both 409.
 */

/** Longer messages are cut: they go into conditions and logs. */
const MAX_MESSAGE_CHARACTERS = 1024;

export class ApiError extends Error {
  readonly status: number;
  /** `Conflict`, `NotFound`, `Forbidden`; empty where the server gave none. */
  readonly reason: string;

  constructor(status: number, reason: string, message: string) {
    super(message.slice(0, MAX_MESSAGE_CHARACTERS));
    this.name = "ApiError";
    this.status = status;
    this.reason = reason;
  }

  get isNotFound(): boolean {
    return this.status === 404;
  }

  get isConflict(): boolean {
    // If a patch's UID precondition fails, the API server answers 422 instead of 409, because it sees the patch as an
    // attempt to change the UID.
    if (this.status === 422) return this.message.includes("metadata.uid: Invalid value");
    return this.status === 409 && this.reason !== "AlreadyExists";
  }

  get alreadyExists(): boolean {
    return this.status === 409 && this.reason === "AlreadyExists";
  }

  /** The resourceVersion is too old to watch from, so the caller must list again. */
  get isExpired(): boolean {
    return this.status === 410 || this.reason === "Expired";
  }

  /** Whether the request was forbidden, over quota or invalid, so that an immediate retry would fail too. */
  get isRefusal(): boolean {
    return this.status === 400 || this.status === 403 || this.status === 422;
  }
}

/**
 * @param body a Status object, or a proxy's error page
 * @param proxyNote added to the message for such a page
 */
export function apiErrorOf(status: number, body: string, proxyNote = ""): ApiError {
  try {
    const parsed: unknown = JSON.parse(body);
    if (isStatus(parsed)) {
      const { reason, message } = parsed;
      return new ApiError(status, text(reason) ?? "", text(message) ?? `the API server answered ${status}`);
    }
  } catch {
    // Not JSON, so the response is from a proxy.
  }
  return new ApiError(status, "", `the API server answered ${status}${proxyNote}`);
}

/** Converts the Status object of a watch event of type ERROR. */
export function apiErrorOfStatus(status: unknown): ApiError {
  const { code, reason, message } = isStatus(status) ? status : {};
  return new ApiError(typeof code === "number" ? code : 500, text(reason) ?? "", text(message) ?? "the watch failed");
}

interface Status {
  readonly code?: unknown;
  readonly reason?: unknown;
  readonly message?: unknown;
}

function isStatus(value: unknown): value is Status {
  return typeof value === "object" && value !== null && "kind" in value && value.kind === "Status";
}

function text(value: unknown): string | undefined {
  return typeof value === "string" && value !== "" ? value : undefined;
}
