/**
 * In-memory random access that answers asynchronously and in random order, like a network.
 */
import { SourceError } from "../../../importer/errors.ts";
import type { RandomAccess } from "../../../importer/io/random-access.ts";

export interface DelayedAccess extends RandomAccess {
  /** The reads so far. */
  readonly asked: readonly { readonly offset: number; readonly length: number }[];
  /** The number of pending reads, now and at its peak. */
  readonly inFlight: () => number;
  readonly mostInFlight: () => number;
}

/**
 * @param seed decides the order
 * @param fails whether the read of this number, from 0 on, fails
 */
export function delayedAccess(
  bytes: Uint8Array,
  seed: number,
  fails: (read: { readonly number: number; readonly offset: number; readonly length: number }) => boolean = () => false,
): DelayedAccess {
  const waiting: (() => void)[] = [];
  const asked: { offset: number; length: number }[] = [];
  const random = randomNumbers(seed);
  let most = 0;
  const settleOne = (): void => {
    waiting.splice(Math.floor(random() * waiting.length), 1)[0]?.();
  };
  return {
    size: bytes.length,
    spec: { name: "late bytes", size: bytes.length, remote: true },
    asked,
    inFlight: () => waiting.length,
    mostInFlight: () => most,
    readAt(into, offset) {
      const number = asked.length;
      const length = Math.max(0, Math.min(into.length, bytes.length - offset));
      asked.push({ offset, length });
      return new Promise<number>((resolve, reject) => {
        waiting.push(() => {
          if (fails({ number, offset, length })) {
            into.fill(0xa5, 0, length >> 1); // a partial read
            reject(new SourceError("SOURCE_UNAVAILABLE", `read ${number} at ${offset} failed`));
            return;
          }
          into.set(bytes.subarray(offset, offset + length));
          resolve(length);
        });
        most = Math.max(most, waiting.length);
        setImmediate(settleOne);
      });
    },
    close: () => undefined,
  };
}

/** In [0, 1); the same for the same seed. (Park and Miller's generator.) */
export function randomNumbers(seed: number): () => number {
  let state = (seed % 2147483646) + 1;
  return () => {
    state = (state * 48271) % 2147483647;
    return (state - 1) / 2147483646;
  };
}
