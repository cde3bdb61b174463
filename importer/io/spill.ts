/**
 * Room for bytes of a stream that can be neither used yet nor kept in memory.
 */

export interface Spill {
  /** Each range is written at most once. */
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Must come between a write and the next read. */
  sync(): Promise<void>;
  read(into: Uint8Array, offset: number): void;
  close(): void;
}
