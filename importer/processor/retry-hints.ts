/**
 * Reads the retry hints in a source error's context. `restart: "from-zero"` means that the download cannot be resumed,
 * but one restart may help. `ranges: "unusable"` means that range requests failed, but a single stream may work.
 *
 * This module is separate from the HTTP code that sets the hints, which would cost a local conversion 9 MB and 20 ms.
 */
import { FormatError } from "../../formats/errors.ts";
import { SourceError } from "../errors.ts";

/** Whether reading everything again from the first byte may help. */
export function mayRestart(error: unknown): boolean {
  return error instanceof SourceError && error.context["restart"] === "from-zero";
}

/** Whether the server's ranges are what failed, so that one stream may succeed. */
export function lacksRanges(error: unknown): boolean {
  return error instanceof SourceError && error.context["ranges"] === "unusable";
}

/** Whether a redirect led to another path than before. */
export function hasMoved(error: unknown): boolean {
  return error instanceof SourceError && error.context["moved"] === true;
}

/** Whether an archive was read and had nothing like a disk in it. */
export function holdsNoDisk(error: unknown): boolean {
  return error instanceof FormatError && error.context["holdsDisk"] === false;
}
