/**
 * The README's chart: decant's time and the fastest peer's, from the newest full benchmark.
 */
import fs from "node:fs";
import path from "node:path";
import type { BenchReport } from "../cmd/bench/bench-report.ts";
import type { Verdict } from "./verdict.ts";

export const CHART_FILE = path.join(import.meta.dirname, "../docs/images/speed.svg");

/** Common workloads, and those where decant loses most. */
const TITLES = {
  "zlib.qcow2 registry": "Container image",
  "zlib.qcow2 http 100 ms": "Compressed qcow2, HTTP",
  "zlib.qcow2 local": "Compressed qcow2, local",
  "raw.gz http": "raw.gz, HTTP",
  "plain.qcow2 http 100 ms": "Uncompressed qcow2, HTTP",
  "plain.qcow2 local": "Uncompressed qcow2, local",
  "raw.zst http 100 ms": "raw.zst, HTTP",
  "tiny.qcow2.bz2 local": "Small qcow2.bz2, local",
};

const WIDTH = 840;
const TOP = 70;
const LEFT = 210;
const ROW_HEIGHT = 46;
const BAR_HEIGHT = 16;
const LONGEST_BAR = 370;

export function speedChart(): string {
  const { verdicts, machine } = newestResults();
  const rows = Object.entries(TITLES).map(([name, title]) => {
    const { seconds, fastestPeer } = verdicts.find(({ row }) => row === name) ?? {};
    if (!seconds || !fastestPeer) throw new Error(`the results have no comparison for ${name}`);
    return { title, seconds, peer: fastestPeer.name, peerSeconds: seconds * fastestPeer.ratio };
  });
  const scale = LONGEST_BAR / Math.max(...rows.flatMap((row) => [row.seconds, row.peerSeconds]));
  const bar = (y: number, seconds: number, name: string, colour: string): string => {
    const width = Math.round(seconds * scale);
    return `<rect x="${LEFT}" y="${y}" width="${width}" height="${BAR_HEIGHT - 1}" fill="${colour}"/>
<text x="${LEFT + width + 6}" y="${y + 12}" font-size="12">${seconds.toFixed(2)} s · ${name}</text>`;
  };
  const groups = rows.flatMap(({ title, seconds, peer, peerSeconds }, index) => {
    const y = TOP + index * ROW_HEIGHT;
    return [
      `<text x="${LEFT - 10}" y="${y + 20}" text-anchor="end">${title}</text>`,
      bar(y, seconds, "decant", "#0969da"),
      bar(y + BAR_HEIGHT, peerSeconds, peer, "#afb8c1"),
    ];
  });
  const height = TOP + rows.length * ROW_HEIGHT;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%" height="100%" rx="6" fill="#fff"/>
<text x="16" y="28" font-size="16" font-weight="bold">Time to a raw disk (shorter is better)</text>
<text x="16" y="48">decant and the fastest other tools. Medians on ${machine["cores"]} cores of ${machine["cpu"]}.</text>
${groups.join("\n")}
</svg>
`;
}

type FullResults = BenchReport & { readonly verdicts: readonly Verdict[] };

function newestResults(): FullResults {
  const file = fs
    .globSync("results/*-full.json", { cwd: import.meta.dirname })
    .sort()
    .at(-1);
  if (file === undefined) throw new Error("there are no results: run npm run bench");
  return JSON.parse(fs.readFileSync(path.join(import.meta.dirname, file), "utf8")) as FullResults;
}

if (import.meta.main) fs.writeFileSync(CHART_FILE, speedChart());
