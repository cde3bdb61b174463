/**
 * Mutexes in shared memory, for threads that patch the same sector or share other state of a target.
 *
 * Each lock is a word that is 0 (free), 1 (held) or 2 (held, possibly with waiters). A thread that is terminated while
 * holding a lock never releases it, so code that runs after termination must not take a lock.
 */
const FREE = 0;
const HELD = 1;
const WAITED_FOR = 2;

/** Far more locks than threads, so that two sectors rarely share one. */
const LOCKS = 256;

export function allocateLocks(): SharedArrayBuffer {
  return new SharedArrayBuffer(LOCKS * Int32Array.BYTES_PER_ELEMENT);
}

/** Runs `body` under the lock for `key`, a non-negative integer. */
export function withLock<T>(locks: SharedArrayBuffer, key: number, body: () => T): T {
  const words = new Int32Array(locks);
  const at = key % words.length;
  if (Atomics.compareExchange(words, at, FREE, HELD) !== FREE) {
    while (Atomics.exchange(words, at, WAITED_FOR) !== FREE) Atomics.wait(words, at, WAITED_FOR);
  }
  try {
    return body();
  } finally {
    if (Atomics.exchange(words, at, FREE) === WAITED_FOR) Atomics.notify(words, at, 1);
  }
}
