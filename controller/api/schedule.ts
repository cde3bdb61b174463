/**
 * Cron schedules as Kubernetes' CronJobs accept them. Times are UTC unless the schedule names a zone.
 */
import { Cron } from "croner";

const ZONE = /^(?:CRON_)?TZ=(\S+)\s+(.*)$/;
const EVERY = /^@every (?:(\d{1,6})h)?(?:(\d{1,6})m)?(?:(\d{1,6})s)?$/;

/** @returns undefined for a schedule that is invalid or never due */
export function nextRun(schedule: string, after: Date): Date | undefined {
  const [, timezone = "UTC", pattern = schedule] = ZONE.exec(schedule) ?? [];
  const every = EVERY.exec(pattern);
  if (every !== null) {
    const [, hours = 0, minutes = 0, seconds = 0] = every;
    const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
    return ms === 0 ? undefined : new Date(after.getTime() + ms);
  }
  try {
    // The library would read `?` as the current time, and accepts `5/15` only when told to.
    return new Cron(pattern.replaceAll("?", "*"), { timezone, sloppyRanges: true }).nextRun(after) ?? undefined;
  } catch {
    return undefined;
  }
}
