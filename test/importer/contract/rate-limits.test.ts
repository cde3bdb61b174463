/**
 * The worker's two limits on its rate: a tenant's, and the installation's.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readConfig } from "../../../importer/contract/config.ts";

describe("DECANT_LIMIT_RATE and DECANT_MAX_RATE", () => {
  for (const [asked, most, expected] of [
    ["", "", undefined],
    ["50M", "", 50e6],
    ["50m", "", 50e6],
    ["1.5MB/s", "", 1.5e6],
    ["2Ki", "", 2048],
    ["", "1000", 1000],
    ["500", "1000", 500],
    ["1G", "1000", 1000],
    ["0", "1000", 1000],
    ["-1", "1000", 1000],
    ["unlimited", "1000", 1000],
  ] as const) {
    it(`give ${expected} for "${asked}" and "${most}"`, () => {
      const { options } = readConfig({ PREALLOCATION: "false", DECANT_LIMIT_RATE: asked, DECANT_MAX_RATE: most });
      assert.equal(options.limitRate, expected);
    });
  }
});
