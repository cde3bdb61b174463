import assert from "node:assert/strict";
import { it } from "node:test";
import { mayExpire } from "../../../importer/download/signed-url.ts";

const NOW = Date.parse("2030-01-02T03:04:05Z");
const expires = (query: string, size: number) => mayExpire(new URL(`https://host.test/a?${query}`), size, NOW);

it("mayExpire is false for 1 GB and true for 10 GB with a URL signed for an hour", () => {
  for (const query of [
    "X-Amz-Date=20300102T030405Z&X-Amz-Expires=3600",
    "x-goog-date=20300102T020405Z&x-goog-expires=7200",
    `Expires=${NOW / 1000 + 3600}`,
    "se=2030-01-02T04%3A04%3A05Z",
  ])
    assert.deepEqual([expires(query, 1e9), expires(query, 1e10)], [false, true], query);
});

it("mayExpire is false for an unsigned URL and true for an unreadable expiry", () => {
  assert.deepEqual([expires("a=1", 1e13), expires("X-Amz-Expires=9999", 1), expires("se=x", 1)], [false, true, true]);
});
