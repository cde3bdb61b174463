import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { nextRun } from "../../../controller/api/schedule.ts";

describe("nextRun", () => {
  const now = new Date("2026-09-01T12:07:30Z");
  for (const [schedule, expected] of [
    ["0 */12 * * *", "2026-09-02T00:00:00"],
    ["15 6/12 * * *", "2026-09-01T18:15:00"],
    ["0 0 ? * MON", "2026-09-07T00:00:00"],
    ["@daily", "2026-09-02T00:00:00"],
    ["@every 1h30m", "2026-09-01T13:37:30"],
    ["CRON_TZ=Asia/Tokyo 0 0 * * *", "2026-09-01T15:00:00"],
  ]) {
    it(schedule, () => assert.deepEqual(nextRun(schedule, now), new Date(`${expected}Z`)));
  }

  for (const [schedule, cause] of [
    ["61 * * * *", /minute: 61$/],
    ["0 0 * 13 *", /month: 13$/],
    ["0 noon * * *", /^the field noon contains illegal/],
    ["0 0 * *", /^give five fields/],
    ["0 0 30 2 *", /no future date/],
    ["TZ=Nowhere/Land 0 0 * * *", /^unknown time zone Nowhere\/Land$/],
    ["@every 0s", /interval is zero/],
    ["@every day", /@every 1h30m/],
  ] as const) {
    it(`says what is wrong with ${schedule}`, () => assert.match(nextRun(schedule, now).invalid, cause));
  }
});
