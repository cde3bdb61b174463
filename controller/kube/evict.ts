/** Removes entries from a Map or Set, oldest first, and stops at the first entry for which `isStale` is false. */
export function evictOldest<K, V>(
  cache: { entries(): Iterable<[K, V]>; delete(key: K): boolean },
  isStale: (value: V) => boolean,
): void {
  for (const [key, value] of cache.entries()) {
    if (!isStale(value)) return;
    cache.delete(key);
  }
}
