/**
 * Gives the library's errors a remedy if the calling program has caused them, as a bundle does.
 */
import { amended, CodedError } from "../../formats/errors.ts";
import { asError, UsageError } from "../errors.ts";
import { hostRemedy } from "../system/host-remedy.ts";

export function withHostRemedy(error: unknown): unknown {
  const remedy = hostRemedy(error);
  if (remedy === undefined) return error;
  if (error instanceof CodedError) return amended(error, { remedy });
  return new UsageError(`decant cannot run in this program: ${asError(error).message}`, { remedy, cause: error });
}

export function explainHost(error: unknown): never {
  throw withHostRemedy(error);
}
