/**
 * The names of numbered pieces, as `split` and 7-Zip give them: `disk.001`, `disk.002` or `disk.aa`, `disk.ab`.
 */
import fs from "node:fs";
import path from "node:path";

const FIRST_PIECE = /^(.*(?:[._-]|part)|x)(0+[01]|aa+)$/s;

/** How many names beyond the last piece are tried, to notice a gap. */
const MAX_GAP = 16;

export interface PieceNames {
  /** Those that exist without a gap, the first included. */
  readonly names: readonly string[];
  /** The first name of a gap. */
  readonly missing: string | undefined;
}

/** Undefined unless `first` is a regular file that is named like the first of several pieces. */
export function piecesFrom(first: string): PieceNames | undefined {
  const [, stem, start] = FIRST_PIECE.exec(path.basename(first)) ?? [];
  if (stem === undefined || start === undefined || fs.statSync(first, { throwIfNoEntry: false })?.isFile() !== true)
    return undefined;
  const exists = (counter: string): boolean => fs.existsSync(`${path.dirname(first)}/${stem}${counter}`);
  if (start.endsWith("1") && exists(start.replace(/1$/, "0"))) return undefined;

  const names = [stem + start];
  let last = start;
  for (let next; (next = [successor(last), widened(last)].find((one) => one !== undefined && exists(one))); last = next)
    names.push(stem + next);
  const beyond = Array.from({ length: MAX_GAP }, () => (last = successor(last)));
  if (beyond.some(exists)) return { names, missing: `${stem}${beyond[0]}` };
  return names.length > 1 ? { names, missing: undefined } : undefined;
}

function successor(counter: string): string {
  if (/\d/.test(counter)) return String(Number(counter) + 1).padStart(counter.length, "0");
  const kept = counter.replace(/z+$/, "");
  const raised =
    kept === "" ? "a" : kept.slice(0, -1) + String.fromCodePoint((kept.codePointAt(kept.length - 1) ?? 0) + 1);
  return raised + "a".repeat(counter.length - kept.length);
}

/** GNU split lengthens its counter before it runs out: 9000 follows 89, and zaaa follows yz. */
function widened(counter: string): string | undefined {
  const half = counter.length / 2;
  if (/^9*89+$/.test(counter)) return "9".repeat(half) + "0".repeat(half + 2);
  return /^z*yz+$/.test(counter) ? "z".repeat(half) + "a".repeat(half + 2) : undefined;
}
