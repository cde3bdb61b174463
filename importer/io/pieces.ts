/**
 * The interface between a download, which fetches pieces of a remote file, and the code that consumes them.
 */
import { MIB } from "../../formats/bytes.ts";

/** The longest gap between pieces that is downloaded and discarded. Skipping a longer gap is worth a new request. */
export const MAX_GAP = MIB;

export interface Span {
  readonly offset: number;
  readonly length: number;
}

export function endOf({ offset, length }: Span): number {
  return offset + length;
}

/** Fills `into` with downloaded bytes. @param offset their position in the file; by default the start of the piece */
export type FillPiece = (into: Uint8Array, offset?: number) => Promise<void>;

export interface PieceSink<P extends Span> {
  /** The most bytes that all connections together may have requested at one time. */
  readonly window: number;
  /** Whether all pieces up to this one can be taken without waiting for an earlier one. */
  admits(piece: P): boolean;
  /** Resolves when `admits` may have changed. */
  progress(): Promise<unknown>;
  /** Calls `fill` for the piece, or for ascending parts of it. Pieces come in any order. */
  take(piece: P, fill: FillPiece): Promise<void>;
}

export interface PieceDownloader {
  readonly size: number;
  /**
   * Downloads the pieces into the sink. Only one call may run at a time, and after a failure the file must be closed.
   * @param pieces mostly ascending, within the file
   * @throws SourceError, Interrupted, or what the sink throws
   */
  download<P extends Span>(pieces: Iterator<P>, sink: PieceSink<P>): Promise<void>;
  /** Whether the download uses a single response, and that response is about to reach the span. */
  isAt(span: Span): boolean;
  /**
   * Reads a table between two calls of `download`. The next piece may lie in the gap before the table.
   * @returns the number of bytes read
   */
  readNext(into: Uint8Array, offset: number): Promise<number>;
}

export interface ReadCache {
  /** Whether the bytes are cached, once pending requests have ended. */
  has(span: Span): Promise<boolean>;
  /** Fetches the span into the cache if the server allows a further connection. @throws SourceError, Interrupted */
  prefetch(span: Span): Promise<void>;
  /**
   * Reads bytes and caches them, however long the read is.
   * @returns the number of bytes; 0, without reading, if they might evict bytes that were cached earlier
   */
  readInAdvance(into: Uint8Array, offset: number): number | Promise<number>;
}
