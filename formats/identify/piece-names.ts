/**
 * Finds the numbered files that a file belongs to, as `split`, 7-Zip and people name them: `disk.001`, `disk.part1`, `xaa`.
 */

const DECIMAL = "0123456789";
const HEXADECIMAL = "0123456789abcdef";
const LETTERS = "abcdefghijklmnopqrstuvwxyz";

/** Stem, counter and extensions of a first piece; the first pattern that finds other files counts. */
const FIRST_PIECE = [
  /^(.*?)(0*[01]|a+|A+)()$/s,
  /^(.*?)(0*[01]|aa+)((?:\.[a-z][a-z\d]*){1,2})$/s,
  // The stem may end like the counter: `split disk.ova data` begins with `dataaa`.
  /^(.*)(00|aa)()$/s,
];

const LATER_PIECE = /^(.*(?:[._-]|part)|x)(\d[\da-f]*|[a-z]{2})$/s;

const ANY_COUNTER = /\d+|(?<=^x|\/x|[._-]|part)[a-z]{2}$/g;

/** How many names beyond the last piece are tried, to notice a gap. */
const MAX_GAP = 16;

/**
 * From the names that most suggest pieces to those that most suggest disks:
 * - `split`: as programs name pieces (`d.001`, `d-00`, `xaa`, `d.part1`)
 * - `padded`: as they or people may (`d-01`)
 * - `dotted`: `d.1`, `d.01.img`
 * - `fromZero`: as `split` can be made to (`d_0`, `d00.img`)
 * - `other`: `disk1.img`, and Proxmox's `vm-100-disk-0`
 */
export type PieceStyle = "split" | "padded" | "dotted" | "fromZero" | "other";

export interface PieceNames {
  /** Those that exist without a gap, from the first on. */
  readonly names: readonly string[];
  /** The first name of a gap, and the first that exists after it. */
  readonly gap: { readonly missing: string; readonly next: string } | undefined;
  readonly style: PieceStyle;
}

/**
 * Whether two names differ only in their counters. Unlike `piecesAmong` it needs no order, so it also accepts `disk.1of2`.
 * That is enough to doubt a file, but not to join it.
 */
export function differInCounter(one: string, other: string): boolean {
  return one.replace(ANY_COUNTER, "#") === other.replace(ANY_COUNTER, "#");
}

/** Undefined unless `own` exists and is named like one of several pieces. */
export function piecesAmong(own: string, exists: (name: string) => boolean): PieceNames | undefined {
  const [, stem = "", counter = ""] = LATER_PIECE.exec(own) ?? [];
  const starts = /^\d/.test(counter) ? ["0", "1"] : ["a"];
  const firsts = starts.flatMap((start) =>
    [counter.length, 1].map((width) => stem + start.padStart(width, start === "a" ? "a" : "0")),
  );
  for (const first of new Set(counter === "" ? [own] : [...firsts, own])) {
    for (const pattern of FIRST_PIECE) {
      const match = pattern.exec(first);
      const found = match !== null && exists(first) ? piecesFrom(match, exists) : undefined;
      if (found?.names.includes(own) === true) return found;
    }
  }
  return undefined;
}

function piecesFrom(
  [, stem = "", start = "", suffix = ""]: RegExpExecArray,
  exists: (name: string) => boolean,
): PieceNames | undefined {
  const nameOf = (counter: string): string => stem + counter + suffix;
  const has = (counter: string | undefined): boolean => counter !== undefined && exists(nameOf(counter));
  const digits = digitsOf(start, has);
  const names = [nameOf(start)];
  let last = start;
  for (let next; (next = [successor(last, digits), widened(last, digits)].find(has)); last = next)
    names.push(nameOf(next));
  // Single letters are extensions too.
  const reach = /^\D$/.test(start) ? 2 : MAX_GAP;
  const beyond = Array.from({ length: reach }, () => (last = successor(last, digits)));
  const next = beyond.find(has);
  if (next === undefined && names.length === 1) return undefined;
  const gap = next === undefined ? undefined : { missing: nameOf(beyond[0] ?? ""), next: nameOf(next) };
  return { names, gap, style: styleOf(stem, start, suffix) };
}

function digitsOf(start: string, has: (counter: string) => boolean): string {
  if (/^a/i.test(start)) return start.startsWith("a") ? LETTERS : LETTERS.toUpperCase();
  return HEXADECIMAL.slice(DECIMAL.length)
    .split("")
    .some((digit) => has(digit.padStart(start.length, "0")))
    ? HEXADECIMAL
    : DECIMAL;
}

function styleOf(stem: string, start: string, suffix: string): PieceStyle {
  if (/part[._-]?$/i.test(stem) || start.startsWith("aa")) return "split";
  // A counter after an extension, except for the `.1` of a second download.
  if (/\.[a-z][a-z\d]*\.$/i.test(stem) && start !== "1") return "split";
  const isBare = suffix === "";
  if (isBare && start.length > 1 && /[._-]$|^x$/.test(stem))
    return /^0+$/.test(start) || (start.length > 2 && stem.endsWith(".")) || stem === "x" ? "split" : "padded";
  if (/\.$|^x$/.test(stem)) return isBare && stem === "x" ? "split" : "dotted";
  return /^00+$/.test(start) || (start === "0" && isBare && /(?<!-disk)[_-]$/.test(stem)) ? "fromZero" : "other";
}

function successor(counter: string, digits: string): string {
  if (counter === "") return digits.startsWith("0") ? "1" : digits.charAt(0);
  const raised = digits.charAt(digits.indexOf(counter.slice(-1)) + 1);
  return raised === "" ? successor(counter.slice(0, -1), digits) + digits.charAt(0) : counter.slice(0, -1) + raised;
}

/** GNU split lengthens its counter before it runs out: 9000 follows 89, and zaaa follows yz. */
function widened(counter: string, digits: string): string | undefined {
  const [before, top] = [digits.slice(-2, -1), digits.slice(-1)];
  if (!new RegExp(`^${top}*${before}${top}+$`).test(counter)) return undefined;
  const half = counter.length / 2;
  return top.repeat(half) + digits.charAt(0).repeat(half + 2);
}
