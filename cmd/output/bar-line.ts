/**
 * Lays out the progress bar's line for a terminal of any width.
 */

/** What is unknown is empty. */
export interface ProgressText {
  readonly phase: string;
  readonly percent: string;
  readonly done: string;
  readonly rate: string;
  readonly eta: string;
}

const MAX_BAR = 30;
const MIN_BAR = 8;
const GAP = "  ";

/** Room for a figure's longest usual text, so that the bar keeps its length while the figures change. */
const ROOM = { percent: 6, done: 20, rate: 10, eta: 16 } as const;

type Figure = keyof typeof ROOM;

/** The bar shrinks first, then figures are dropped, then the bar. */
export function barLine(text: ProgressText, fraction: number, columns: number): string {
  // The cursor takes the last column.
  const width = columns - 1;
  const figures = new Set((Object.keys(ROOM) as Figure[]).filter((figure) => text[figure] !== ""));
  const roomForBar = (): number =>
    [...figures].reduce(
      (left, figure) => left - Math.max(ROOM[figure], text[figure].length) - GAP.length,
      width - `${text.phase} [] `.length + GAP.length,
    );
  if (roomForBar() < MIN_BAR && figures.has("percent")) figures.delete("done");
  if (roomForBar() < MIN_BAR && figures.has("eta")) figures.delete("rate");
  const shown = [...figures].map((figure) => text[figure]).join(GAP);
  const length = Math.min(MAX_BAR, roomForBar());
  if (length >= MIN_BAR)
    return `${text.phase} [${"=".repeat(Math.round(fraction * length)).padEnd(length, "-")}] ${shown}`;
  const line = `${text.phase} ${shown}`;
  return (line.length <= width ? line : shown).slice(0, width);
}
