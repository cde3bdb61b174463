/**
 * A row's ratio, and whether its rounds agree on it.
 */
import { median } from "../cmd/bench/bench-report.ts";
import { fastestPeer, type RowResult, type RunContext, type Timings, type Workload } from "./row.ts";

/** Ratios of the same code differ by up to this share. */
export const NOISE = 0.2;

/** The rounds that a scattered row gets in addition. Five rounds can outvote a disturbance on either side. */
const MORE_ROUNDS = 2;

/** For each round, the fastest peer's time divided by decant's: above 1, decant is faster. */
export function roundRatios(result: RowResult): number[] {
  const peer = fastestPeer(result).runs;
  return result.decant.runs.map(({ seconds }, round) => (peer[round]?.seconds ?? NaN) / seconds);
}

export function ratioOf(result: RowResult): number {
  return median(roundRatios(result));
}

/** The range of the values without their highest and lowest quarter, or undefined if it is within the noise. */
export function scatterOf(values: readonly number[]): readonly [low: number, high: number] | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const outliers = Math.floor(values.length / 4);
  const [low = NaN, high = NaN] = [sorted[outliers], sorted.at(-1 - outliers)];
  return high > low * (1 + NOISE) ? [low, high] : undefined;
}

/** The median, or the range if the values are scattered. */
export function showFigure(values: readonly number[], show: (value: number) => string): string {
  return [...new Set((scatterOf(values) ?? [median(values)]).map(show))].join("–");
}

export function showRatio(result: RowResult): string {
  return showFigure(roundRatios(result), (ratio) => ratio.toFixed(2));
}

/** Keeps each tool's fastest run. Without a flush, a run's time depends on how fast a VM gets free memory from its host. */
export function bestRuns(result: RowResult): RowResult {
  const best = ({ name, runs }: Timings): Timings => ({
    name,
    runs: runs.toSorted((a, b) => a.seconds - b.seconds).slice(0, 1),
  });
  return { ...result, decant: best(result.decant), peers: result.peers.map(best) };
}

/** Measures a row, and adds rounds if it is scattered. No round is discarded. */
export async function measureWithRepeats({ measure }: Workload, context: RunContext): Promise<RowResult> {
  const result = await measure(context);
  if (scatterOf(roundRatios(result)) === undefined) return result;
  const more = await measure({ ...context, rounds: MORE_ROUNDS });
  const peers = result.peers.map((peer, at) => joined(peer, more.peers[at]));
  return { ...result, decant: joined(result.decant, more.decant), peers };
}

function joined({ name, runs }: Timings, more: Timings | undefined): Timings {
  return { name, runs: [...runs, ...(more?.runs ?? [])] };
}
