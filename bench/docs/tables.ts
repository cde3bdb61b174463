/**
 * The manual's tables of figures, in Markdown.
 */
import { median } from "../../cmd/bench/bench-report.ts";
import type { ManyImports } from "../../test/cluster/load/many-imports.ts";
import type { Results } from "../result-file.ts";
import { fastestPeer, medianSeconds, peakMegabytes, ratioOf } from "../row.ts";
import type { Contender, Row, RowResult } from "../row.ts";
import { chooseRows, ROWS } from "../rows.ts";

export const COMMON_ROWS = chooseRows([
  "https-zlib",
  "https-plain",
  "http-gzip",
  "http-zstd",
  "http-xz",
  "registry",
  "vsphere",
  "volume-100-pod",
  "local-zlib",
  "local-plain",
]);

/** The rows by which a worker is sized, and the threads that can share the bulk of their work. */
const SIZING = [
  { id: "https-plain", image: "Uncompressed qcow2", threads: 1 },
  { id: "https-zlib", image: "Compressed qcow2", threads: 8 },
  { id: "http-zstd", image: "Raw disk in zstd", threads: 1 },
  { id: "http-gzip", image: "Raw disk in gzip", threads: 1 },
  { id: "http-xz", image: "Raw disk in xz", threads: 8 },
];

const megabytes = (contender: Contender): string => String(peakMegabytes(contender) ?? "-");

const COLUMNS = {
  "Fastest peer": (result) => `\`${fastestPeer(result).name.replaceAll("|", String.raw`\|`)}\``,
  Seconds: ({ decant }) => medianSeconds(decant).toFixed(1),
  Ratio: (result) => ratioOf(result).toFixed(2),
  Goal: (_, { goal }) => goal.toFixed(2),
  "decant, MB": ({ decant }) => megabytes(decant),
  "Peer, MB": (result) => megabytes(fastestPeer(result)),
} satisfies Record<string, (result: RowResult, row: Row) => string>;
type Column = keyof typeof COLUMNS;

export function speedTable(results: Results, rows: readonly Row[]): string {
  return markdown(2, cellsOf(results, rows, ["Fastest peer", "Seconds", "Ratio"]));
}

export function memoryTable(results: Results): string {
  const rows = chooseRows(["https-zlib", "https-plain", "http-gzip", "http-xz", "registry", "local-plain"]);
  return markdown(1, cellsOf(results, rows, ["decant, MB", "Peer, MB"]));
}

export function fullTable(results: Results): string {
  const ids = ["Id", ...ROWS.map(({ id }) => `\`${id}\``)];
  const cells = cellsOf(results, ROWS, Object.keys(COLUMNS) as Column[]);
  return markdown(
    3,
    cells.map((row, at) => [ids[at] ?? "", ...row]),
  );
}

/** The rows whose ratio is shown as less than 1, the slowest first. */
export function slowerRows({ rows }: Results): Row[] {
  const ratio = ({ id }: Row): number => (rows[id] === undefined ? Infinity : Number(ratioOf(rows[id]).toFixed(2)));
  return ROWS.filter((row) => ratio(row) < 1).sort((a, b) => ratio(a) - ratio(b));
}

export function sizingTable({ rows }: Results): string {
  const cells = SIZING.map(({ id, image, threads }) => {
    const result = rows[id];
    return result === undefined
      ? [image, "not measured"]
      : [image, ...[100, 1000].map((link) => cpuLimitFor(link, result, threads))];
  });
  return markdown(1, [["Image", "CPU limit for 100 Mbit/s", "CPU limit for 1 Gbit/s"], ...cells]);
}

/** The CPU time of the import, spread over the time that the link needs for the image. @param link in Mbit/s */
export function cpuLimitFor(link: number, { decant, sourceBytes = NaN }: RowResult, threads: number): string {
  const megabits = (sourceBytes * 8) / 1e6;
  const perCore = megabits / median(decant.runs.map(({ cpuSeconds = NaN }) => cpuSeconds));
  const fastest = Math.max(megabits / medianSeconds(decant), threads * perCore);
  const limit = `\`${Math.ceil((10 * Math.min(link, fastest)) / perCore) * 100}m\``;
  return link <= fastest ? limit : `${limit}, for only ${Math.floor(fastest / 10) * 10} Mbit/s`;
}

/** @param runs by what they created */
export function controllerTable(runs: Readonly<Record<string, ManyImports>>): string {
  const cells = Object.entries(runs).map(([kind, { count, writesEach, peakMb }]) => [
    `${count.toLocaleString("en")} ${kind}`,
    writesEach.toFixed(0),
    String(peakMb),
  ]);
  return markdown(1, [["Created at once", "API writes for each", "Peak memory, MB"], ...cells]);
}

function cellsOf(results: Results, rows: readonly Row[], columns: readonly Column[]): string[][] {
  const cells = rows.map((row) => {
    const result = results.rows[row.id];
    return [
      row.title,
      ...(result === undefined ? ["not measured"] : columns.map((name) => COLUMNS[name](result, row))),
    ];
  });
  return [["Job", ...columns], ...cells];
}

/** Pads the cells as the formatter does. @param textColumns so many are aligned left, and the others right */
function markdown(textColumns: number, rows: readonly (readonly string[])[]): string {
  const [titles = [], ...body] = rows;
  const widths = titles.map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const rule = widths.map((width, at) => (at < textColumns ? "" : ":").padStart(width, "-"));
  const padded = (row: readonly string[]): string[] =>
    widths.map((width, at) => (row[at] ?? "")[at < textColumns ? "padEnd" : "padStart"](width));
  return [titles, rule, ...body].map((row) => `| ${padded(row).join(" | ")} |`).join("\n");
}
