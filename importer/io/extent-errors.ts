/** Errors for an extent whose data is missing or cannot be decompressed. Converting and comparing both use them. */
import { hex } from "../../formats/helpers/bytes.ts";
import { FormatError, REMEDY } from "../../formats/errors.ts";

/** @param offset the virtual offset of the missing data */
export function beyondEnd(offset: number): FormatError {
  return new FormatError("FORMAT_CORRUPT", `the data for disk offset ${hex(offset)} is beyond the end of the image`, {
    remedy: REMEDY.truncatedOrCorrupt,
    context: { offset },
  });
}

/** Adds the position to a decoder's FormatError, and returns any other error unchanged. */
export function decodingFailed(error: unknown, offset: number, hostOffset: number): unknown {
  if (!(error instanceof FormatError)) return error;
  return new FormatError(error.code, `the data for disk offset ${hex(offset)} cannot be decompressed`, {
    remedy: error.advice ?? REMEDY.corrupt,
    context: { offset, hostOffset },
    cause: error,
  });
}
