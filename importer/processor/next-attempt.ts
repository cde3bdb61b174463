/**
 * The restart policy: an import starts again at most once for each cause.
 */
import type { CopyCause } from "../resume/saved-progress.ts";
import type { SourceCause } from "../sources/restart-causes.ts";

/**
 * Why an import starts again. `tar-without-disk`: the tar itself is then imported as a raw disk. `no-room`: the
 * storage is full, and the target can do with less space. `passed-member`: a local archive's disk was identified only
 * after the stream had passed it, and is then selected by name.
 */
export type Cause = SourceCause | CopyCause | "tar-without-disk" | "no-room" | "passed-member";

const HARMLESS: readonly Cause[] = ["needs-ranges", "bad-copy", "no-room-for-copy", "no-room", "passed-member"];

export interface Restart {
  readonly cause: Cause;
  /** Whether the restart needs no warning. */
  readonly isHarmless: boolean;
}

export interface AttemptFailure {
  /** Every cause that may explain the failure, in the order in which their remedies are tried. */
  readonly causes: readonly Cause[];
  /** Whether the remote file changed before anything was written. */
  readonly isEarlyChange: boolean;
}

/** @returns the restart to make, or undefined if no untried cause is left and the import fails */
export function nextAttempt(
  history: readonly Restart[],
  { causes, isEarlyChange }: AttemptFailure,
): Restart | undefined {
  const cause = causes.find((one) => !hasCause(history, one));
  if (cause === undefined) return undefined;
  const keepsRanges = cause !== "ranges-unusable" && !hasCause(history, "ranges-unusable");
  return { cause, isHarmless: HARMLESS.includes(cause) || (isEarlyChange && keepsRanges) };
}

export function hasCause(history: readonly Restart[], cause: Cause): boolean {
  return history.some((restart) => restart.cause === cause);
}
