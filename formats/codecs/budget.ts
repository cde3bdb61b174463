/**
 * The threads and memory that decoders may use.
 */

export interface Budget {
  /** The most threads that decode at once. */
  readonly threads: number;
  /**
   * The limit in bytes on a file's declared window (zstd) or decoder memory (xz). A file that declares more fails with
   * FORMAT_OUT_OF_BOUNDS.
   */
  readonly memoryLimit: number;
  /**
   * What a hard memory limit leaves for a dictionary, in bytes. A dictionary above `bestCase` cannot fit, and is refused
   * once it holds more than `usual`.
   */
  readonly dictionaryRoom?: { readonly bestCase: number; readonly usual: number } | undefined;
  /** Bytes for blocks that are decoded in parallel. If two blocks do not fit, they are decoded serially. */
  readonly parallelMemory: number;
  /** Lowers `parallelMemory` for other conversions and for output to tmpfs. It is costly, so only a parallel decoder calls it. */
  readonly fairShare?: (() => number) | undefined;
}

/** For reading only a header, where decoding ahead would be wasted. */
export const SERIAL = { threads: 1, parallelMemory: 0 } as const;

export interface Reservation {
  readonly bytes: number;
  /** May be called more than once. */
  release(): void;
}

/** Shared by all decoders, so that nested wrappers and concurrent conversions do not multiply the budget. */
const reservations = new Set<Reservation>();

/** The bytes of `parallelMemory` that no decoder has reserved. One thread has no use for any. */
export function unreservedMemory({ threads, parallelMemory, fairShare }: Budget): number {
  const reserved = reservations.values().reduce((sum, { bytes }) => sum + bytes, 0);
  return threads > 1 ? Math.max(0, Math.min(parallelMemory, fairShare?.() ?? Infinity) - reserved) : 0;
}

/** Reserves as much as is left, up to `most` bytes. Undefined if fewer than `least` are left. */
export function reserveMemory(budget: Budget, least: number, most: number): Reservation | undefined {
  const bytes = Math.min(most, unreservedMemory(budget));
  if (bytes < least) return undefined;
  const reservation: Reservation = { bytes, release: () => void reservations.delete(reservation) };
  reservations.add(reservation);
  return reservation;
}
