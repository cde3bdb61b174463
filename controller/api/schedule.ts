/**
 * Cron schedules as CDI and Kubernetes' CronJobs accept them, through robfig/cron. Times are UTC unless the schedule names a zone.
 */
import { Cron } from "croner";

/** The next run of a schedule that matches no date, such as 30 February. */
export const NEVER = new Date("9999-12-31T00:00:00Z");

const ZONE = /^(?:CRON_)?TZ=(\S*)\s+(.*?)\s*$/;

/** `@every` with a Go duration, such as 1h30m. */
const EVERY = /^@every ([-+]?)(?:0|((?:(?:\d+(?:\.\d*)?|\.\d+)(?:[nuµμm]?s|m|h))+))$/;
const UNIT_SECONDS: Readonly<Record<string, number>> = { ns: 1e-9, ms: 1e-3, s: 1, m: 60, h: 3600 };
const MICROSECOND = 1e-6;
const MAX_INTERVAL_SECONDS = 2 ** 63 / 1e9;

interface Field {
  readonly min: number;
  readonly max: number;
  /** Names for the values, starting at `min`. */
  readonly names?: readonly string[];
}

const FIELDS: readonly Field[] = [
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: "jan feb mar apr may jun jul aug sep oct nov dec".split(" ") },
  { min: 0, max: 6, names: "sun mon tue wed thu fri sat".split(" ") },
];
const RANGE = /^(?:[*?]|(\+?\w+)(?:-(\+?\w+))?)(?:\/(\+?\d+))?$/;

/** The next time that the schedule is due, or why it is invalid. */
export function nextRun(schedule: string, after: Date): Date | { readonly invalid: string } {
  const [, zone = "", pattern = schedule] = ZONE.exec(schedule) ?? [];
  const timezone = zone === "" || zone === "Local" ? "UTC" : zone;
  const seconds = intervalSeconds(pattern);
  if (seconds !== undefined) return new Date(after.getTime() + seconds * 1000);
  try {
    // The croner library would read `?` as the current time, not as `*`. It accepts `5/15` only with sloppyRanges.
    const cron = new Cron(expandRanges(pattern).replaceAll("?", "*"), { timezone, sloppyRanges: true });
    return cron.nextRun(after) ?? NEVER;
  } catch (error) {
    return { invalid: explainError(error instanceof Error ? error.message : String(error), pattern, timezone) };
  }
}

/** The interval of an `@every` schedule, at least 1; undefined for any other schedule. */
function intervalSeconds(pattern: string): number | undefined {
  const [isInterval, sign, terms = ""] = EVERY.exec(pattern) ?? [];
  let seconds = 0;
  for (const [, count, unit = ""] of terms.matchAll(/([\d.]+)([^\d.]+)/g)) {
    seconds += Number(count) * (UNIT_SECONDS[unit] ?? MICROSECOND);
  }
  if (isInterval === undefined || seconds > MAX_INTERVAL_SECONDS) return undefined;
  // Round before the floor: in floating point, 4.1 minutes are slightly less than 246 seconds.
  return sign === "-" ? 1 : Math.max(1, Math.floor(Number(seconds.toFixed(9))));
}

/**
 * Expands ranges into lists of values, since croner refuses some ranges that robfig/cron accepts, such as a step larger
 * than its field. A field that cannot be expanded is passed to croner unchanged.
 */
function expandRanges(pattern: string): string {
  const texts = pattern.trim().split(/\s+/);
  if (texts.length !== FIELDS.length) return pattern;
  return FIELDS.map((field, index) => expandField(texts[index] ?? "", field) ?? texts[index]).join(" ");
}

function expandField(text: string, { min, max, names = [] }: Field): string | undefined {
  const numberOf = (word: string): number => {
    const index = names.indexOf(word.toLowerCase());
    return index >= 0 ? min + index : /^\+?\d+$/.test(word) ? Number(word) : Number.NaN;
  };
  const values = new Set<number>();
  let isAny = false;
  for (const range of text.split(",").filter((one) => one !== "")) {
    const [isRange, from, to, every] = RANGE.exec(range) ?? [];
    const first = from === undefined ? min : numberOf(from);
    const last = to === undefined ? (from === undefined || every !== undefined ? max : first) : numberOf(to);
    const step = Number(every ?? 1);
    if (isRange === undefined || !(min <= first && first <= last && last <= max && step > 0)) return undefined;
    isAny ||= from === undefined && step === 1;
    for (let value = first; value <= last; value += step) values.add(value);
  }
  // Keep `*` rather than listing all values: if neither day field is `*`, cron runs when either of them matches.
  return isAny ? "*" : [...values].join() || undefined;
}

/** Returns croner's error message, reworded where it would describe croner's own dialect or internals. */
function explainError(message: string, pattern: string, timezone: string): string {
  if (!message.startsWith("CronPattern: ")) return `unknown time zone ${timezone}`;
  if (pattern.startsWith("@"))
    return "use @hourly, @daily, @weekly, @monthly, @yearly, or an interval as in @every 1h30m";
  if (pattern.trim().split(/\s+/).length !== 5) return "give five fields, as in 0 */12 * * *, or leave it empty";
  return message.slice("CronPattern: ".length).replace(/configuration entry \d+ \((.*)\)/, "the field $1");
}
