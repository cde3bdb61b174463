import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NEVER, nextRun } from "../../../controller/api/schedule.ts";

describe("nextRun", () => {
  const now = new Date("2026-09-01T12:07:30Z");
  for (const [schedule, expected] of [
    ["0 */12 * * *", "2026-09-02T00:00:00"],
    ["15 6/12 * * *", "2026-09-01T18:15:00"],
    ["0 0 ? * MON", "2026-09-07T00:00:00"],
    ["@daily", "2026-09-02T00:00:00"],
    ["@every 1h30m", "2026-09-01T13:37:30"],
    ["CRON_TZ=Asia/Tokyo 0 0 * * *", "2026-09-01T15:00:00"],
    // These times are those of robfig/cron 3.0.1.
    ["0 */48 * * *", "2026-09-02T00:00:00"],
    ["*/90 * * * *", "2026-09-01T13:00:00"],
    ["0 0 */1 * MON", "2026-09-07T00:00:00"],
    ["0 0 */2 * MON", "2026-09-03T00:00:00"],
    ["0 0 * * 1,,3", "2026-09-02T00:00:00"],
    ["@every 1.5h", "2026-09-01T13:37:30"],
    ["@every 4.1m", "2026-09-01T12:11:36"],
    ["@every 30s1m", "2026-09-01T12:09:00"],
    ["@every 500ms", "2026-09-01T12:07:31"],
    ["@every 0s", "2026-09-01T12:07:31"],
    // Beyond robfig/cron.
    ["0 0 L * *", "2026-09-30T00:00:00"],
    ["0 0 * * 7", "2026-09-06T00:00:00"],
  ]) {
    it(`is ${expected} for "${schedule}"`, () => assert.deepEqual(nextRun(schedule, now), new Date(`${expected}Z`)));
  }

  it("accepts a date that never comes", () => assert.equal(nextRun("0 0 30 2 *", now), NEVER));

  for (const [schedule, cause] of [
    ["61 * * * *", /minute: 61$/],
    ["0 0 * 13 *", /month: 13$/],
    ["0 noon * * *", /^the field noon contains illegal/],
    ["0 0 * *", /^give five fields/],
    ["TZ=Nowhere/Land 0 0 * * *", /^unknown time zone Nowhere\/Land$/],
    ["*/0 * * * *", /stepping/],
    ["@every 99999999999h", /@every 1h30m/],
    ["@every day", /@every 1h30m/],
  ] as const) {
    it(`explains why "${schedule}" is invalid`, () => assert.match(nextRun(schedule, now).invalid, cause));
  }
});
