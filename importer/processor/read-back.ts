/**
 * Reads the finished disk for a check, which may take longer than the import did.
 */
import { interruptible } from "../system/event-loop-yielder.ts";
import type { DiskPiece } from "../io/range-reader.ts";
import type { Context } from "./state.ts";

/** Counts the pieces as progress of the checks. @throws Interrupted */
export async function* withProgress(
  { meter, signal }: Context,
  pieces: Iterable<DiskPiece> | AsyncIterable<DiskPiece>,
): AsyncGenerator<DiskPiece> {
  for await (const piece of interruptible(pieces, signal)) {
    meter.countChecked(piece.length);
    yield piece;
  }
}
