/**
 * The interface between a download, which fetches pieces of a remote file, and the code that consumes them.
 */
import { MIB } from "../../formats/bytes.ts";

/** A response reads through gaps up to this length. A longer one is worth a new request. */
export const MAX_GAP = MIB;

export interface Span {
  readonly offset: number;
  readonly length: number;
}

export function endOf({ offset, length }: Span): number {
  return offset + length;
}

/** @param offset in the file; by default the piece's */
export type FillPiece = (into: Uint8Array, offset?: number) => Promise<void>;

export interface PieceSink<P extends Span> {
  /** Bytes that all connections together may have requested. */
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
   * One call at a time; after a failure the file must be closed.
   * @param pieces mostly ascending, within the file
   * @throws SourceError, Interrupted, or what the sink does
   */
  download<P extends Span>(pieces: Iterator<P>, sink: PieceSink<P>): Promise<void>;
  /** Whether the download is a single response, which has the span just ahead. */
  isAt(span: Span): boolean;
  /** Reads a table between two calls of `download`. The next piece may lie in the gap before it. @returns its length */
  readNext(into: Uint8Array, offset: number): Promise<number>;
}

export interface ReadCache {
  /** Whether the bytes are cached, once pending requests have ended. */
  has(span: Span): Promise<boolean>;
  /** Fetches them if the server allows a further connection. @throws SourceError, Interrupted */
  prefetch(span: Span): Promise<void>;
  /** Reads and caches bytes whatever their length. @returns 0 if they might push out earlier ones */
  readInAdvance(into: Uint8Array, offset: number): number | Promise<number>;
}
