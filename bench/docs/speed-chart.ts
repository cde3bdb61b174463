/**
 * The README's chart: decant's time and its fastest peer's.
 */
import { showFigure } from "../ratio.ts";
import type { Results } from "../result-file.ts";
import { fastestPeer, medianSeconds, type Row, type Timings } from "../row.ts";

const WIDTH = 940;
const TOP = 106;
const LEFT = 380;
const ROW_GAP = 14;
const BAR_HEIGHT = 16;
const LONGEST_BAR = 270;
const AXIS_HEIGHT = 22;
const TICK_SECONDS = 10;

/** A row that was not measured is left out. @param machine a sentence that describes it */
export function speedChart(results: Results, shown: readonly Row[], machine: string): string {
  const rows = shown.flatMap(({ id, title }) => {
    const result = results.rows[id];
    return result === undefined ? [] : [{ title, entries: [result.decant, fastestPeer(result)] }];
  });
  const scale = LONGEST_BAR / Math.max(...rows.flatMap(({ entries }) => entries.map(medianSeconds)));
  const bar = (y: number, entry: Timings, colour: string): string => {
    const width = Math.round(medianSeconds(entry) * scale);
    const seconds = entry.runs.map((run) => run.seconds);
    return `<rect x="${LEFT}" y="${y}" width="${width}" height="${BAR_HEIGHT - 1}" fill="${colour}"/>
<text x="${LEFT + width + 6}" y="${y + 12}" font-size="12">${showFigure(seconds, (time) => time.toFixed(1))} s · ${entry.name}</text>`;
  };
  const groups: string[] = [];
  let height = TOP;
  for (const { title, entries } of rows) {
    groups.push(`<text x="${LEFT - 10}" y="${height + 20}" text-anchor="end">${title}</text>`);
    for (const entry of entries) {
      const isOwn = entry.name === "decant";
      groups.push(bar(height, entry, isOwn ? "#0969da" : "#afb8c1"));
      height += BAR_HEIGHT;
    }
    height += ROW_GAP;
  }
  groups.push(`<path d="M${LEFT} ${TOP - 4}V${height}h${LONGEST_BAR}" fill="none" stroke="#57606a"/>`);
  for (let seconds = 0; seconds * scale <= LONGEST_BAR; seconds += TICK_SECONDS) {
    const x = LEFT + Math.round(seconds * scale);
    groups.push(`<text x="${x}" y="${height + 14}" font-size="12" text-anchor="middle">${seconds} s</text>`);
  }
  height += AXIS_HEIGHT;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%" height="100%" rx="6" fill="#fff"/>
<text x="16" y="28" font-size="16" font-weight="bold">Time to a raw disk (shorter is better)</text>
<text x="16" y="48">${machine}</text>
<text x="16" y="66">Disks hold about 3 GB of data, and times include the flush. Servers run on the same machine. A range means that rounds disagreed.</text>
<text x="16" y="84">The modelled volume is a device with the latency and limits of network storage.</text>
${groups.join("\n")}
</svg>
`;
}
