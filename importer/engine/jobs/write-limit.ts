/**
 * Limits the rate at which a disk's data is written. A compressed block counts with its full size.
 */
import { performance } from "node:perf_hooks";
import { alignUp, KIB } from "../../../formats/helpers/bytes.ts";
import { systemClock } from "../../http/timing/clock.ts";
import { RateLimit } from "../../http/timing/rate-limit.ts";
import { splitRanges } from "../../targets/range-set.ts";
import type { Piece } from "../../targets/writer/disk-writer.ts";
import type { Put, PutResult } from "../../targets/writer/writer-handle.ts";

export function limited(put: Put, bytesPerSecond: number | undefined, signal: AbortSignal, blockSize = 0): Put {
  if (bytesPerSecond === undefined) return put;
  const pace = new RateLimit(bytesPerSecond).pace(systemClock, signal);
  const cut = (piece: Piece): Piece[] =>
    piece.isCompressed || piece.origin
      ? [piece]
      : Array.from(splitRanges([[0, piece.bytes.length]], alignUp(pace.pieceLength, 64 * KIB)), ([start, end]) => ({
          offset: piece.offset + start,
          bytes: piece.bytes.subarray(start, end),
        }));
  const putSlowly = async (pieces: readonly Piece[]): Promise<PutResult> => {
    const started = performance.now();
    let bytesShared = 0;
    for (const piece of pieces.flatMap(cut)) {
      await pace.take(piece.isCompressed ? blockSize : piece.bytes.length);
      bytesShared += (await put([piece])).bytesShared;
    }
    return { bytesShared, writeMs: performance.now() - started };
  };
  let last: Promise<PutResult> = put([]);
  return (pieces) => (last = last.then(() => putSlowly(pieces)));
}
