/**
 * The interface between a download, which fetches pieces of a remote file, and the code that consumes them.
 */

export interface Span {
  readonly offset: number;
  readonly length: number;
}

export function endOf({ offset, length }: Span): number {
  return offset + length;
}

export interface PieceSink<P extends Span> {
  /** Bytes that all connections together may have requested. */
  readonly window: number;
  /** Whether all pieces up to this one can be taken without waiting for an earlier one. */
  admits(piece: P): boolean;
  /** Resolves when `admits` may have changed. */
  progress(): Promise<unknown>;
  /** Calls `fill` once, with a buffer of the piece's length. Pieces come in any order. */
  take(piece: P, fill: (into: Uint8Array) => Promise<void>): Promise<void>;
}

export interface PieceDownloader {
  readonly size: number;
  /**
   * One call at a time; after a failure the file must be closed.
   * @param pieces mostly ascending, within the file
   * @throws SourceError, Interrupted, or what the sink does
   */
  download<P extends Span>(pieces: Iterator<P>, sink: PieceSink<P>): Promise<void>;
}
