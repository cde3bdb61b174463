/**
 * What a row of the benchmark is, and what it measures.
 */
import { median } from "../cmd/bench/bench-report.ts";
import type { CommandIo } from "../cmd/output/command-io.ts";
import type { Corpus } from "./corpus.ts";
import type { Place, Servers } from "./servers.ts";

export interface Row extends Workload {
  /** For `--only` and the result file. */
  readonly id: string;
  readonly title: string;
}

export interface Workload {
  /** The file of the corpus that it reads, and where from. */
  readonly source?: { readonly image: string; readonly place: Place };
  /** @throws Error if a contender is missing, fails or writes a wrong disk */
  readonly measure: (context: RunContext) => Promise<RowResult>;
}

export interface RunContext {
  readonly corpus: Corpus;
  readonly servers: Servers;
  /** For targets and temporary files. */
  readonly folder: string;
  readonly rounds: number;
  readonly io: CommandIo;
}

export interface RowResult {
  readonly decant: Timings;
  readonly peers: readonly Timings[];
  /** The size of the image as it is stored. */
  readonly sourceBytes?: number;
}

/** The measurements of decant or of one peer. */
export interface Timings {
  readonly name: string;
  /** One for each round, in order. */
  readonly runs: readonly Run[];
}

export interface Run {
  readonly seconds: number;
  readonly cpuSeconds?: number;
  readonly peakRssBytes?: number;
  /** Of the file that was written, as `filefrag` counts them. */
  readonly extents?: number;
}

/** Drops the other fields of a measurement, which would bloat the result file. */
export function runOf({ seconds, cpuSeconds, peakRssBytes }: Required<Omit<Run, "extents">>): Run {
  return { seconds, cpuSeconds, peakRssBytes };
}

export function medianSeconds({ runs }: Timings): number {
  return median(runs.map(({ seconds }) => seconds));
}

/** Undefined if the memory was not measured. */
export function peakMegabytes({ runs }: Timings): number | undefined {
  const peaks = runs.flatMap(({ peakRssBytes }) => peakRssBytes ?? []);
  return peaks.length === 0 ? undefined : Math.round(Math.max(...peaks) / 1e6);
}

export function fastestPeer({ peers }: RowResult): Timings {
  return peers.reduce((best, peer) => (medianSeconds(peer) < medianSeconds(best) ? peer : best));
}
