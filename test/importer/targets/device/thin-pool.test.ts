import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { poolZeroesChunks } from "../../../../importer/targets/device/thin-pool.ts";

const THIN = "0 65536 thin 254:2 1";
const POOL = "0 81920 thin-pool 254:0 254:1 128 0";

describe("poolZeroesChunks", () => {
  for (const [what, volume, pool, expected] of [
    ["a default pool", THIN, `${POOL} 0`, true],
    ["a pool with zeroing off", THIN, `${POOL} 2 skip_block_zeroing error_if_no_space`, false],
    ["an unreadable pool", THIN, "", undefined],
    ["an external origin", `${THIN} 8:0`, `${POOL} 0`, undefined],
    ["a volume that is only partly thin", `${THIN}\n65536 8 linear 8:0 0`, `${POOL} 0`, undefined],
    ["a linear volume", "0 65536 linear 254:2 0", `${POOL} 0`, undefined],
  ]) {
    it(`is ${expected} for ${what}`, () => {
      const tables = { "254:3": volume, "254:2": pool };
      assert.equal(
        poolZeroesChunks("254:3", (device) => tables[device]),
        expected,
      );
    });
  }
});
