import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { openCacheAdvice } from "../../../importer/io/cache-advice.ts";
import { segmentsOf } from "../../support/builders/segments.ts";

function adviceFor(location, offset, length) {
  const calls = [];
  openCacheAdvice(
    { size: 1e6, ...location },
    { willNeed: (...args) => calls.push(args.join(" ")) },
  )?.({ offset, length });
  return calls;
}

it("cache advice names the place in a file, a chain or an archive, and is not given for direct reads or FUSE", (t) => {
  t.mock.method(fs, "fstatSync", () => ({ isBlockDevice: () => false }));
  t.mock.method(fs, "statfsSync", (name) => ({ type: String(name).endsWith("/5") ? 0x65735546 : 0xef53 }));
  const parts = [3, 4, 5].map((fd, index) => ({ fd, start: index * 500, size: 500 }));
  assert.deepEqual(adviceFor({ fd: 3 }, 0, 131_080), ["3 0 131080", "3 131072 8"]);
  assert.deepEqual(adviceFor({ parts }, 600, 10), ["4 100 10"]);
  assert.deepEqual(adviceFor({ fd: 3, segments: segmentsOf(0, 1000, 512) }, 100, 10), ["3 612 10"]);
  assert.deepEqual(adviceFor({ parts }, 1100, 10), []);
  assert.deepEqual(adviceFor({ fd: 3, direct: true }, 0, 10), []);
});
