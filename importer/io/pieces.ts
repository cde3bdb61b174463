/**
 * The interface between a download, which fetches pieces of a remote file, and the code that consumes them.
 */
import { MIB } from "../../formats/helpers/bytes.ts";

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
  /**
   * Whether the sink is ready for this piece. If not, the download waits for `progress` before it requests the piece.
   */
  admits(piece: P): boolean;
  /** Whether the piece has become unnecessary. `take` may still get it. */
  skips?(piece: P): boolean;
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
  /**
   * Whether the download uses a single connection whose response is about to reach `span`, so that reading `span` needs
   * no new request.
   */
  isAt(span: Span): boolean;
  /**
   * Reads one of the image's tables, such as a qcow2 L2 table, over the download's own connection. Call it between two
   * calls of `download`. The next download may start with a piece that lies before the table.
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
   * Reads bytes that will be needed again, and caches them even if the read is long.
   * @returns the number of bytes; 0, without reading, if caching them might evict bytes that were cached earlier
   */
  readInAdvance(into: Uint8Array, offset: number): number | Promise<number>;
}
