import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LruCache } from "../../../formats/helpers/lru-cache.ts";

const keysOf = (cache) => [1, 2, 3, 4].filter((key) => cache.peek(key) !== undefined);

describe("LruCache", () => {
  it("evicts the entry that was used longest ago, and peeking is no use", () => {
    const cache = new LruCache(3);
    for (const key of [1, 2, 3]) cache.set(key, "x");
    cache.get(1);
    cache.peek(2);
    cache.set(4, "x");
    assert.deepEqual(keysOf(cache), [1, 3, 4]);
  });

  it("counts the size of a replaced entry once, and keeps a newest entry that exceeds the capacity", () => {
    const cache = new LruCache(5, (text: string) => text.length);
    cache.set(1, "aa");
    cache.set(2, "bb");
    cache.set(2, "bbb");
    assert.deepEqual([keysOf(cache), cache.size], [[1, 2], 5]);
    cache.set(3, "cccccc");
    assert.deepEqual([keysOf(cache), cache.size], [[3], 6]);
  });
});
