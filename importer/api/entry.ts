/**
 * What every function of the library runs inside.
 */
import { amended, CodedError } from "../../formats/errors.ts";
import { asError, Interrupted, UsageError } from "../errors.ts";
import { consequences, errorCode } from "../contract/outcome.ts";
import { hostRemedy } from "../system/host-remedy.ts";
import { Warnings } from "../warnings.ts";
import type { Audience, ShownWarning } from "../../formats/remedy.ts";
import type { CommonOptions } from "./types.ts";

/** Runs a call with a collector of its own, and words its warnings and its error for `audience`. */
export async function enter<T>(
  audience: Audience,
  options: Pick<CommonOptions, "signal">,
  body: (warnings: Warnings) => Promise<T>,
): Promise<T> {
  const warnings = new Warnings(audience);
  try {
    return await body(warnings);
  } catch (error) {
    const worded = audience === "library" ? UsageError.forLibrary(withReason(error, options)) : error;
    throw withWarnings(withHostRemedy(worded), warnings.shown().warnings);
  }
}

/** Makes the signal's reason the `cause` of an interruption, as in an AbortError. It tells a timeout from a cancellation. */
export function withReason(error: unknown, options: Pick<CommonOptions, "signal">): unknown {
  if (!(error instanceof Interrupted) || options.signal?.aborted !== true) return error;
  return Object.assign(error, { cause: options.signal.reason as unknown });
}

/**
 * Gives one of our errors its `retry`, and the warnings, since one of them may explain it. The caller's own errors stay
 * as they are.
 */
export function withWarnings(error: unknown, warnings: readonly ShownWarning[]): unknown {
  if (!(error instanceof CodedError || error instanceof Interrupted)) return error;
  return Object.assign(error, { warnings, retry: consequences[errorCode(error)].retry });
}

/** Gives an error a remedy if the calling program has caused it, as a bundle does. */
export function withHostRemedy(error: unknown): unknown {
  const remedy = hostRemedy(error);
  if (remedy === undefined) return error;
  if (error instanceof CodedError) return amended(error, { remedy });
  return new UsageError(`decant cannot run in this program: ${asError(error).message}`, { remedy, cause: error });
}
