import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { versionStamp } from "../../../importer/download/version-stamp.ts";

const file = (etag, year, isDatedNow) => ({ etag, lastModified: year && new Date(year, 0).toUTCString(), isDatedNow });

describe("a version stamp", () => {
  for (const [what, saved, now, isSame] of [
    ["the same headers", file("a", 2020), file("a", 2020), true],
    ["a new ETag", file("a", 2020), file("b", 2020), false],
    ["an older date", file("a", 2020), file("a", 2019), false],
    ["a date that is no longer sent", file("a", 2020), file("a"), true],
    ["a script that dates each response", file("a", 2020, true), file("a", 2022, true), true],
    ["a new file that has aged", file("a", 2020, true), file("a", 2020), true],
    ["a new file that was replaced", file("a", 2020, true), file("a", 2022), false],
    ["a file that was just replaced", file("a", 2020), file("a", 2022, true), false],
    ["a file that is older than unstamped progress", undefined, file("a", 2020), true],
    ["a file that is newer than unstamped progress", undefined, file("a", 2022), false],
  ] as const) {
    it(`${isSame ? "accepts" : "refuses"} ${what}`, () => {
      assert.equal(versionStamp(now).matches(saved && versionStamp(saved).stamp, Date.UTC(2021, 0)), isSame);
    });
  }
});
