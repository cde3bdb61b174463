/**
 * The result of a benchmark: the `--json` output, and the input of the table and the HTML page. Sizes are in bytes and
 * times in seconds unless the name says otherwise.
 */
import type { Bottleneck, CpuUse } from "../../importer/api/types.ts";
import type { ConvertJson } from "../convert.ts";
import type { Measurement } from "./measure.ts";
import type { Sample } from "./samples.ts";

export interface BenchReport {
  readonly command: string;
  /** ISO 8601. */
  readonly started: string;
  readonly machine: Readonly<Record<string, string | number>>;
  readonly versions: Readonly<Record<string, string>>;
  /** The target that every tool wrote to. */
  readonly sink: string;
  readonly runs: number;
  /** Initial rounds that are not measured. */
  readonly warmup: number;
  readonly works: readonly Work[];
}

/** One source and the results of every tool on it. */
export interface Work {
  /** Safe to show. */
  readonly source: string;
  readonly wrappers: readonly string[];
  readonly format: string;
  readonly storedBytes: number | null;
  readonly virtualSize: number | null;
  readonly throughput: WorkThroughput;
  /** decant's entries come first. Ratios are relative to the first entry. */
  readonly entries: readonly Entry[];
  readonly leftOut: readonly LeftOut[];
}

/** decant's rates with the first thread count. A step that was not measured, or failed, is null. */
export interface WorkThroughput {
  /** Reading the stored bytes and discarding them. */
  readonly source: Rate | null;
  /** Converting to `null:`. */
  readonly decode: Rate | null;
  /** Converting to the target, with the final flush. Null if the target is `null:`. */
  readonly import: Rate | null;
  /** What limited most runs of the first entry. */
  readonly bottleneck: Bottleneck | null;
  /** Where the CPU time of most of those runs went. */
  readonly cpuUse?: CpuUse | undefined;
  /** What a reader must know to judge the figures. */
  readonly notes: readonly string[];
}

/** Medians by decant's own clock, which leaves out the start of the process. */
export interface Rate {
  readonly seconds: number;
  /** Bytes of the source as it is stored. */
  readonly readBytesPerSecond: number;
  /** Bytes of the disk that are not zeros. Null for the source alone. */
  readonly dataBytesPerSecond: number | null;
}

/** A peer that was skipped. */
export interface LeftOut {
  readonly peer: string;
  readonly reason: string;
  /** It does not suit this kind of source and was not asked for by name, so only the JSON lists it. */
  readonly isIrrelevant?: true;
}

/** `same`: its disk equals decant's. `not-compared`: it writes no disk, or there was no reference to compare with. */
export type Verdict = "same" | "different" | "not-compared";

/** One command that converts a source. */
export interface Entry {
  readonly name: string;
  /** `decant`, or a name accepted by `--peers`. */
  readonly peer: string;
  /** A shell command that uses variables such as $SOURCE and $TARGET. */
  readonly command: string;
  readonly verdict: Verdict;
  /** Why it failed; null on success. */
  readonly failure: string | null;
  readonly runs: readonly Run[];
  /** Null without a run. */
  readonly figures: Figures | null;
}

export interface Run extends Pick<Measurement, "seconds" | "cpuSeconds" | "peakRssBytes"> {
  /** Peak memory of its cgroup; null without one. */
  readonly groupPeakBytes: number | null;
  /** Bytes allocated in the target and in temporary files; null if the target discards its data. */
  readonly bytesWritten: number | null;
  /** `bytesWritten` over time, or decant's own progress if the target discards its data. */
  readonly samples: readonly Sample[];
  /** The figures that decant reports itself; null for a peer. */
  readonly own: Pick<
    ConvertJson,
    "virtualSize" | "bytesRead" | "bytesWritten" | "stages" | "seconds" | "bottleneck" | "cpuUse"
  > | null;
}

/** Statistics over all runs of an entry. */
export interface Figures {
  readonly seconds: Spread;
  readonly cpuSeconds: Spread;
  readonly peakRssBytes: Spread;
  readonly groupPeakBytes: Spread | null;
  readonly bytesWritten: Spread | null;
  /** The bytes that decant read from the source, divided by this entry's median time, as is the next field. */
  readonly sourceBytesPerSecond: number | null;
  readonly virtualBytesPerSecond: number | null;
  /** This entry's median time divided by the first entry's: 2 means that decant was twice as fast. */
  readonly ratio: number | null;
}

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** For an even count, this is the mean of the two middle values. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length / 2;
  const low = sorted[Math.ceil(middle) - 1];
  const high = sorted[Math.floor(middle)];
  if (low === undefined || high === undefined) throw new Error("no values");
  return (low + high) / 2;
}

export function spreadOf(values: readonly number[]): Spread {
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) };
}

/** @param reference the runs that the ratio is relative to */
export function figuresOf(
  runs: readonly Run[],
  reference: readonly Run[],
  size: Pick<Work, "virtualSize">,
): Figures | null {
  if (runs.length === 0) return null;
  const of = (value: (run: Run) => number): Spread => spreadOf(runs.map(value));
  const known = (value: (run: Run) => number | null): Spread | null => {
    const values = runs.map(value).filter((one) => one !== null);
    return values.length === runs.length ? spreadOf(values) : null;
  };
  const seconds = of((run) => run.seconds);
  const rate = (bytes: number | null): number | null => (bytes === null ? null : Math.round(bytes / seconds.median));
  return {
    seconds,
    cpuSeconds: of((run) => run.cpuSeconds),
    peakRssBytes: of((run) => run.peakRssBytes),
    groupPeakBytes: known((run) => run.groupPeakBytes),
    bytesWritten: known((run) => run.bytesWritten),
    sourceBytesPerSecond: rate(middleRun(reference)?.own?.bytesRead ?? null),
    virtualBytesPerSecond: rate(size.virtualSize),
    ratio: reference.length === 0 ? null : seconds.median / median(reference.map((run) => run.seconds)),
  };
}

/** The run with the median time, for charts that show a single run. */
export function middleRun(runs: readonly Run[]): Run | undefined {
  return [...runs].sort((a, b) => a.seconds - b.seconds)[Math.floor((runs.length - 1) / 2)];
}
