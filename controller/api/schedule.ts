/**
 * Cron schedules as Kubernetes' CronJobs accept them. Times are UTC unless the schedule names a zone.
 */
import { Cron } from "croner";

const ZONE = /^(?:CRON_)?TZ=(\S+)\s+(.*)$/;
const EVERY = /^@every (?:(\d{1,6})h)?(?:(\d{1,6})m)?(?:(\d{1,6})s)?$/;

/** The next time that the schedule is due, or why there is none. */
export function nextRun(schedule: string, after: Date): Date | { readonly invalid: string } {
  const [, timezone = "UTC", pattern = schedule] = ZONE.exec(schedule) ?? [];
  const every = EVERY.exec(pattern);
  if (every !== null) {
    const [, hours = 0, minutes = 0, seconds = 0] = every;
    const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
    return ms === 0 ? { invalid: "the interval is zero" } : new Date(after.getTime() + ms);
  }
  try {
    // The library would read `?` as the current time, and accepts `5/15` only when told to.
    const cron = new Cron(pattern.replaceAll("?", "*"), { timezone, sloppyRanges: true });
    return cron.nextRun(after) ?? { invalid: "it matches no future date" };
  } catch (error) {
    return { invalid: causeOf(error instanceof Error ? error.message : String(error), pattern, timezone) };
  }
}

/** The library's message, except where it describes its own dialect or internals. */
function causeOf(message: string, pattern: string, timezone: string): string {
  if (!message.startsWith("CronPattern: ")) return `unknown time zone ${timezone}`;
  if (pattern.startsWith("@"))
    return "use @hourly, @daily, @weekly, @monthly, @yearly, or an interval as in @every 1h30m";
  if (pattern.trim().split(/\s+/).length !== 5) return "give five fields, as in 0 */12 * * *, or leave it empty";
  return message.slice("CronPattern: ".length).replace(/configuration entry \d+ \((.*)\)/, "the field $1");
}
