/**
 * The README's chart: decant's time and its peers', from the newest full benchmark.
 */
import fs from "node:fs";
import path from "node:path";
import type { BenchReport, Entry } from "../cmd/bench/bench-report.ts";
import type { Verdict } from "./verdict.ts";

export const CHART_FILE = path.join(import.meta.dirname, "../docs/images/speed.svg");

/** Common workloads, and those where decant loses most. */
const TITLES = {
  "zlib.qcow2 registry": "Container image",
  "zlib.qcow2 http 100 ms": "Compressed qcow2, HTTP, 100 ms delay",
  "zlib.qcow2 https": "Compressed qcow2, HTTPS",
  "zlib.qcow2 local": "Compressed qcow2, local",
  "zlib.qcow2 local zlib-ng": "The same, against zlib-ng",
  "plain.qcow2 http 100 ms": "Uncompressed qcow2, HTTP, 100 ms delay",
  "plain.qcow2 https": "Uncompressed qcow2, HTTPS",
  "plain.qcow2 local": "Uncompressed qcow2, local",
  "raw.gz http": "raw.gz, HTTP",
  "raw.zst http 100 ms": "raw.zst, HTTP, 100 ms delay",
  "small-6.raw.xz http": "Small raw.xz, HTTP",
  "tiny.qcow2.bz2 local": "Small qcow2.bz2, local",
};

const WIDTH = 900;
const TOP = 88;
const LEFT = 300;
const ROW_GAP = 14;
const BAR_HEIGHT = 16;
const LONGEST_BAR = 310;

export function speedChart(): string {
  const { verdicts, works, machine } = newestResults();
  const rows = Object.entries(TITLES).map(([name, title]) => {
    const index = verdicts.findIndex(({ row }) => row === name);
    // A peer that could not run is left out.
    const entries = works[index]?.entries.filter(({ figures, peer }) => figures !== null || peer === "decant") ?? [];
    const isSound = entries.every(({ verdict, failure }) => verdict === "same" && failure === null);
    if (entries.length < 2 || !isSound) throw new Error(`the results have no comparison for ${name}`);
    return { title, entries };
  });
  const secondsOf = ({ figures }: Entry): number => figures?.seconds.median ?? 0;
  const scale = LONGEST_BAR / Math.max(...rows.flatMap(({ entries }) => entries.map(secondsOf)));
  const bar = (y: number, seconds: number, name: string, colour: string): string => {
    const width = Math.round(seconds * scale);
    return `<rect x="${LEFT}" y="${y}" width="${width}" height="${BAR_HEIGHT - 1}" fill="${colour}"/>
<text x="${LEFT + width + 6}" y="${y + 12}" font-size="12">${seconds.toFixed(2)} s · ${name}</text>`;
  };
  const groups: string[] = [];
  let height = TOP;
  for (const { title, entries } of rows) {
    groups.push(`<text x="${LEFT - 10}" y="${height + 20}" text-anchor="end">${title}</text>`);
    for (const entry of entries) {
      const isOwn = entry.peer === "decant";
      groups.push(bar(height, secondsOf(entry), isOwn ? "decant" : entry.name, isOwn ? "#0969da" : "#afb8c1"));
      height += BAR_HEIGHT;
    }
    height += ROW_GAP;
  }
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%" height="100%" rx="6" fill="#fff"/>
<text x="16" y="28" font-size="16" font-weight="bold">Time to a raw disk in memory (shorter is better)</text>
<text x="16" y="48">Medians on ${machine["cores"]} cores of ${machine["cpu"]}. Sources are cached, and servers run on the same machine.</text>
<text x="16" y="66">A delay holds back the start of each response. A slow disk or network narrows the differences.</text>
${groups.join("\n")}
</svg>
`;
}

type FullResults = BenchReport & { readonly verdicts: readonly Verdict[] };

/** The results of the newest run that used the defaults and started every row. */
function newestResults(): FullResults {
  const results = fs
    .globSync("results/*-full.json", { cwd: import.meta.dirname })
    .sort()
    .map((file) => JSON.parse(fs.readFileSync(path.join(import.meta.dirname, file), "utf8")) as FullResults)
    .findLast(({ command, works, verdicts }) => command === "npm run bench --" && works.length === verdicts.length);
  if (results === undefined) throw new Error("there are no results: run npm run bench");
  return results;
}

if (import.meta.main) fs.writeFileSync(CHART_FILE, speedChart());
