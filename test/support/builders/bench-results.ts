/** Results of `npm run bench` with chosen times. */
import type { Results } from "../../../bench/result-file.ts";
import type { Timings, RowResult } from "../../../bench/row.ts";

/** It keeps two cores busy. */
export function contender(name: string, times: readonly number[], peakRssBytes = 100e6): Timings {
  return { name, runs: times.map((seconds) => ({ seconds, cpuSeconds: 2 * seconds, peakRssBytes })) };
}

export function rowResult(decant: readonly number[], peer: readonly number[]): RowResult {
  return { decant: contender("decant", decant), peers: [contender("peer", peer)] };
}

export function results(rows: Results["rows"]): Results {
  return { started: "2026-01-01T00:00:00Z", revision: "abc", setup: { cores: "2" }, rows };
}
