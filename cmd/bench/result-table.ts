/**
 * Renders a benchmark for a terminal: first the throughput of each source, then its table of tools, decant's time per
 * stage, the skipped peers and the commands. A table that is too wide is split in two.
 */
import { showRate } from "../../importer/contract/throughput.ts";
import { showBytes } from "../output/units.ts";
import {
  middleRun,
  type BenchReport,
  type Entry,
  type Figures,
  type LeftOut,
  type Spread,
  type Work,
} from "./bench-report.ts";
import { stagesText } from "../output/stages.ts";
import { wrapWords } from "../output/wrap-text.ts";
import { conclusions, measuredSteps } from "./throughput.ts";

interface Column {
  readonly title: string;
  readonly cell: (figures: Figures) => string;
}

const megabytes = (bytes: Spread | null): string => (bytes === null ? "" : (bytes.median / 1e6).toFixed(0));
const megabytesPerSecond = (rate: number | null): string => (rate === null ? "" : (rate / 1e6).toFixed(0));

const TIME: readonly Column[] = [
  { title: "seconds", cell: ({ seconds }) => seconds.median.toFixed(2) },
  { title: "range", cell: ({ seconds: { min, max } }) => (min === max ? "" : `${min.toFixed(2)}-${max.toFixed(2)}`) },
  { title: "ratio", cell: ({ ratio }) => (ratio === null ? "" : ratio.toFixed(2)) },
  { title: "CPU s", cell: ({ cpuSeconds }) => cpuSeconds.median.toFixed(2) },
];

const BYTES: readonly Column[] = [
  { title: "peak MB", cell: ({ peakRssBytes }) => megabytes(peakRssBytes) },
  { title: "cgroup MB", cell: ({ groupPeakBytes }) => megabytes(groupPeakBytes) },
  { title: "read MB/s", cell: ({ sourceBytesPerSecond }) => megabytesPerSecond(sourceBytesPerSecond) },
  { title: "size MB/s", cell: ({ virtualBytesPerSecond }) => megabytesPerSecond(virtualBytesPerSecond) },
  { title: "wrote MB", cell: ({ bytesWritten }) => megabytes(bytesWritten) },
];

const ALONE = [...TIME, ...BYTES].filter(({ title }) => ["seconds", "CPU s", "peak MB", "read MB/s"].includes(title));

/** With it, a row of ALONE fits 80 columns. */
const MAX_NAME_LENGTH = 28;

const LEGEND =
  `seconds: median, with start-up and, for peers too, a flush; range: minimum and maximum. ratio: seconds divided by the first row's; above 1,
the first row is faster. peak: peak RSS of all processes; cgroup: peak cgroup memory, including page cache.
read: the bytes of the image that decant read, per second; size: the disk's size, with its zeros, per second.`.replaceAll(
    "\n",
    " ",
  );

/** @param columns the terminal's width */
export function resultTable(report: BenchReport, columns: number): string {
  const { works, machine } = report;
  const rounds = `${report.runs} ${report.runs === 1 ? "run" : "runs"} after ${report.warmup} warm-up`;
  const cores = machine["cpuLimit"] === undefined ? `${machine["cores"]} cores` : `CPU limit ${machine["cpuLimit"]}`;
  const title = `${rounds}, into ${report.sink}; ${machine["cpu"]}, ${cores}, load ${machine["load"]}`;
  const parts = [
    ...works.map((work) => throughputText(work, columns)),
    ...(report.sink === "null:" ? ["To measure your storage too, name a new file on it with --to."] : []),
    wrapWords(title, columns, 0),
    ...(works.every(isAlone)
      ? [aloneText(works, columns)]
      : [...works.map((work) => workText(work, columns)), ...(report.runs > 1 ? [wrapWords(LEGEND, columns, 0)] : [])]),
  ];
  return `${parts.join("\n\n")}\n`;
}

function throughputText(work: Work, columns: number): string {
  const rows = measuredSteps(work.throughput).map(({ name, seconds, readBytesPerSecond, dataBytesPerSecond }) => [
    `  ${name}`,
    showRate(readBytesPerSecond),
    dataBytesPerSecond === null ? "" : showRate(dataBytesPerSecond),
    seconds.toFixed(2),
  ]);
  return [
    wrapWords(`${shown(work.source)}: ${describeWork(work)}`, columns, 2),
    ...(rows.length === 0
      ? ["  decant failed; see below."]
      : alignColumns([["", "read", "disk data", "seconds"], ...rows])),
    ...conclusions(work.throughput).map((text) => `  ${wrapWords(shown(text), columns - 2, 2)}`),
  ].join("\n");
}

/** Whether there is nothing to compare, and no failure to explain. */
function isAlone({ entries }: Work): boolean {
  return entries.length === 1 && entries.every((entry) => noteOf(entry) === undefined);
}

/** What the whole process took, in one row for each source. */
function aloneText(works: readonly Work[], columns: number): string {
  const entries = works.flatMap((work) =>
    work.entries.map((entry) => ({
      ...entry,
      name: `${works.length > 1 ? shortName(work) : entry.name}, with start-up`,
    })),
  );
  const skipped = new Set(works.map(({ leftOut }) => leftOutText(leftOut)).filter((text) => text !== ""));
  return [...table(entries, ALONE), ...skipped.values().map((text) => wrapWords(`skipped: ${text}`, columns, 2))].join(
    "\n",
  );
}

/** The end of the source's name, which tells the sources apart: "from a file" for the generated sample. */
function shortName({ source }: Work): string {
  const name = shown(source).replace(/^generated sample, /, "");
  return name.length > MAX_NAME_LENGTH ? `…${name.slice(1 - MAX_NAME_LENGTH)}` : name;
}

function workText(work: Work, columns: number): string {
  const lines = [wrapWords(`${shown(work.source)}:`, columns, 2)];
  const widest = table(work.entries, [...TIME, ...BYTES]);
  if (Math.max(...widest.map((line) => line.length)) <= columns) lines.push(...widest);
  else lines.push(...table(work.entries, TIME), "", ...table(work.entries, BYTES));
  lines.push("");
  for (const entry of work.entries) {
    const note = noteOf(entry);
    if (note !== undefined) lines.push(wrapWords(`${entry.name}: ${shown(note)}`, columns, 2));
    const stages = middleRun(entry.runs)?.own?.stages;
    if (stages !== undefined) lines.push(wrapWords(`${entry.name} ${stagesText(stages)}`, columns, 2));
  }
  const leftOut = leftOutText(work.leftOut);
  if (leftOut !== "") lines.push(wrapWords(`skipped: ${leftOut}`, columns, 2));
  lines.push("commands:", ...work.entries.map(({ command }) => `  ${wrapWords(command, columns - 2, 6)}`));
  return lines.join("\n");
}

export function describeWork({ wrappers, format, storedBytes, virtualSize }: Work): string {
  const stored = storedBytes === null ? "" : `, ${showBytes(storedBytes)} stored`;
  const disk = virtualSize === null ? "" : `, ${showBytes(virtualSize)} disk`;
  return `${[...wrappers, format].join(" → ")}${stored}${disk}`;
}

/** Groups the relevant peers by reason. */
export function leftOutText(all: readonly LeftOut[]): string {
  const leftOut = all.filter(({ isIrrelevant }) => isIrrelevant !== true);
  const reasons = [...new Set(leftOut.map(({ reason }) => reason))];
  const peersOf = (reason: string): string[] => leftOut.filter((one) => one.reason === reason).map(({ peer }) => peer);
  return reasons.map((reason) => `${peersOf(reason).join(", ")} (${reason})`).join("; ");
}

/** Why an entry's figures cannot be trusted, if they cannot. */
export function noteOf({ failure, verdict }: Entry): string | undefined {
  if (failure !== null) return `failed, ${failure}`;
  return verdict === "different" ? "output differs from the reference" : undefined;
}

/** The cells that both renderers show. Columns without any value are omitted. */
export function figureCells(
  entries: readonly Entry[],
  all: readonly Column[] = [...TIME, ...BYTES],
): { readonly titles: readonly string[]; readonly rows: readonly (readonly string[])[] } {
  const columns = all.filter(({ cell }) => entries.some(({ figures }) => figures !== null && cell(figures) !== ""));
  const titles = columns.map(({ title }) => title);
  const rows = entries.map(({ figures }) => columns.map(({ cell }) => (figures === null ? "-" : cell(figures))));
  return { titles, rows };
}

function table(entries: readonly Entry[], columns: readonly Column[]): string[] {
  const { titles, rows: cells } = figureCells(entries, columns);
  return alignColumns([["", ...titles], ...entries.map(({ name }, at) => [name, ...(cells[at] ?? [])])]);
}

/** Aligns the first column left and the others right. */
export function alignColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const pad = (text: string, at: number): string =>
    at === 0 ? text.padEnd(widths[at] ?? 0) : text.padStart(widths[at] ?? 0);
  return rows.map((row) => row.map(pad).join("  ").trimEnd());
}

/** Replaces control characters, so that untrusted names cannot move the cursor. */
export function shown(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, "?");
}
