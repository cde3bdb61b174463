/**
 * Read helpers for the archive walk. Truncation is reported here, so it is FORMAT_CORRUPT with every driver.
 */
import type { Asking } from "../../parsing/ask.ts";
import { FormatError, REMEDY } from "../../errors.ts";

/** Long headers are requested in pieces of this size. */
const STEP = 1024 * 1024;

/** Up to `length` bytes: fewer only at the end of the archive. Valid until the next yield. */
export function* readUpTo(offset: number, length: number): Asking<Uint8Array> {
  const bytes = yield { offset, length, shortAtEnd: true };
  if (bytes === undefined) throw new Error("a Need was not answered");
  return bytes;
}

/**
 * Returns a copy of exactly `length` bytes.
 * @param length checked against a limit by the caller
 * @param what names the structure in the message
 * @throws FormatError FORMAT_CORRUPT if the archive is truncated
 */
export function* readCopy(offset: number, length: number, what: string): Asking<Uint8Array> {
  const copy = new Uint8Array(length);
  for (let at = 0; at < length; at += STEP) {
    const asked = Math.min(STEP, length - at);
    const bytes = yield* readUpTo(offset + at, asked);
    if (bytes.length < asked) throw endsInside(offset + at + bytes.length, what);
    copy.set(bytes, at);
  }
  return copy;
}

export function endsInside(offset: number, what: string): FormatError {
  return new FormatError("FORMAT_CORRUPT", `the archive is truncated at offset ${offset}, inside ${what}`, {
    remedy: REMEDY.truncated,
    context: { offset },
  });
}
