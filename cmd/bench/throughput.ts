/**
 * The head of a report: decant's rates for the source alone, for decoding and for the whole import, and the verdict.
 */
import { MIB } from "../../formats/helpers/bytes.ts";
import { bottleneckText } from "../../importer/contract/throughput.ts";
import { MIN_JUDGED_MS } from "../../importer/processor/bottleneck.ts";
import { median } from "./bench-report.ts";
import type { Rate, Run, WorkThroughput } from "./bench-report.ts";

export const STEP_NAMES = { source: "source alone", decode: "decoding to null:", import: "whole import" } as const;

export type Step = keyof typeof STEP_NAMES;

/** With less data, starting decant takes about as long as converting. */
const SMALL_DATA = 64 * MIB;

const TOO_SMALL =
  "This source is so small that the figures measure start-up, not throughput. " +
  "Use an image with several hundred MB of data, or run decant bench without a source.";

export function summariseSteps(runs: Partial<Record<Step, readonly Run[]>>, notes: readonly string[]): WorkThroughput {
  const whole = ownOf(runs.import ?? runs.decode);
  const causes = [...Map.groupBy(whole, ({ bottleneck }) => bottleneck)];
  const [bottleneck = null] = causes.find(([, { length }]) => length > whole.length / 2) ?? [];
  const isSmall = whole.some(({ bytesWritten, seconds }) => bytesWritten < SMALL_DATA && seconds < 1);
  const source = rateOf(runs.source);
  return {
    source: source && { ...source, dataBytesPerSecond: null },
    decode: rateOf(runs.decode),
    import: rateOf(runs.import),
    bottleneck,
    notes: isSmall ? [TOO_SMALL, ...notes] : notes,
  };
}

/** The steps that were measured, in order. */
export function measuredSteps(throughput: WorkThroughput): (Rate & { readonly name: string })[] {
  return (Object.keys(STEP_NAMES) as Step[]).flatMap((step) => {
    const rate = throughput[step];
    return rate === null ? [] : [{ ...rate, name: STEP_NAMES[step] }];
  });
}

/** The verdict and the notes, as sentences. */
export function conclusions({ decode, import: imported, bottleneck, notes }: WorkThroughput): readonly string[] {
  const last = imported ?? decode;
  if (last === null) return notes;
  const subject = imported === null ? "Decoding" : "The import";
  if (bottleneck !== null) return [`${subject} was ${bottleneckText(bottleneck, "command")}.`, ...notes];
  const why =
    last.seconds * 1000 < MIN_JUDGED_MS ? "was too short to tell what limited it" : "had no single bottleneck";
  return [`${subject} ${why}.`, ...notes];
}

function ownOf(runs: readonly Run[] = []): NonNullable<Run["own"]>[] {
  return runs.flatMap(({ own }) => own ?? []);
}

function rateOf(runs: readonly Run[] | undefined): Rate | null {
  const own = ownOf(runs);
  if (own.length === 0) return null;
  const of = (key: "seconds" | "bytesRead" | "bytesWritten"): number => median(own.map((run) => run[key]));
  const seconds = of("seconds");
  return {
    seconds,
    readBytesPerSecond: Math.round(of("bytesRead") / seconds),
    dataBytesPerSecond: Math.round(of("bytesWritten") / seconds),
  };
}
