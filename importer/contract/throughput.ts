/**
 * How fast an import ran and what limited it, as the command, the worker's log and the controller's event word it.
 */
import { wordRemedy, type Audience, type Remedy } from "../../formats/remedy.ts";
import { clusterSetting, OPTION } from "../options.ts";
import { cpuRemedy, knownCpuUse, stageText, type CpuUse } from "./cpu-use.ts";

/** What limited an import. `cpu-limit` is the CPU quota of its container or cgroup. */
export type Bottleneck = "source" | "cpu" | "cpu-limit" | "target";

export interface Throughput {
  /** Bytes of the source as it is stored. */
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** Zeros that were written to holes and are not part of `bytesWritten`. The rate of writing includes them. */
  readonly bytesFilled?: number;
  readonly seconds: number;
  readonly bottleneck?: Bottleneck | undefined;
  /** The limit on reads or writes in bytes per second, if that set the speed. */
  readonly limitRate?: number;
  /** The length of the pause, if the target was the bottleneck because of a single one. */
  readonly pauseSeconds?: number;
  readonly cpuUse?: CpuUse | undefined;
}

/** Rates of shorter imports are not reported, because start-up dominates them. */
export const MIN_REPORTED_SECONDS = 3;

const WORDING: Readonly<Record<Bottleneck, { readonly cause: string; readonly remedy?: Remedy }>> = {
  source: { cause: "the source", remedy: "use a faster or nearer source, or raise any rate limit" },
  cpu: { cause: "the CPU" },
  "cpu-limit": {
    cause: "the CPU limit",
    remedy: {
      local: "raise the limit of the container or cgroup",
      job: "raise the container's resources.limits.cpu",
      pod: ["raise ", clusterSetting("podResourceRequirements.limits.cpu")],
    },
  },
  target: { cause: "the target", remedy: { local: "use faster storage", pod: "use a faster storage class" } },
};

/** For example `limited by the target: use faster storage`. */
export function bottleneckText(bottleneck: Bottleneck, to: Audience, cpuUse: CpuUse = {}): string {
  const { cause, remedy = cpuRemedy(cpuUse) } = WORDING[bottleneck];
  const stage = stageText(cpuUse);
  const fact = `limited by ${cause}${stage === undefined ? "" : `, mostly ${stage}`}`;
  const caveat = bottleneck === "cpu-limit" && cpuUse.cores === "one" ? "; the stream can use only one core" : "";
  return remedy === undefined ? fact : `${fact}: ${wordRemedy(remedy, to)}${caveat}`;
}

/**
 * For example `read 10.0 MB/s, wrote 25.3 MB/s`, followed by the bottleneck if there is one.
 * @param readLimit the option that limited the reads, if any did
 * @param isPiped whether the target is another program
 */
export function throughputText(
  { bytesRead, bytesWritten, bytesFilled = 0, seconds, bottleneck, cpuUse, limitRate, pauseSeconds }: Throughput,
  to: Audience,
  readLimit: Remedy = OPTION.limitRate,
  isPiped = false,
): string {
  const rates = `read ${showRate(bytesRead / seconds)}, wrote ${showRate((bytesWritten + bytesFilled) / seconds)}`;
  if (limitRate !== undefined)
    return `${rates}; limited by ${wordRemedy(bottleneck === "target" ? OPTION.limitWriteRate : readLimit, to) ?? "a rate limit"} to ${showRate(limitRate)}`;
  if (isPiped && bottleneck === "target") return `${rates}; limited by the program that reads the pipe`;
  if (pauseSeconds !== undefined)
    return `${rates}; limited by the target, mostly by one wait of ${pauseSeconds} s: check whether the storage paused`;
  return bottleneck === undefined ? rates : `${rates}; ${bottleneckText(bottleneck, to, cpuUse)}`;
}

/** `0.25 MB/s`, `12.5 MB/s`, `1250 MB/s`. */
export function showRate(bytesPerSecond: number): string {
  const rate = bytesPerSecond / 1e6;
  return `${rate.toFixed(rate >= 100 ? 0 : rate >= 1 ? 1 : 2)} MB/s`;
}

/** Takes only bounded numbers and a known cause from an untrusted value. Undefined if it is invalid or too short. */
export function reportableThroughput(value: unknown): Throughput | undefined {
  const {
    bytesRead,
    bytesWritten,
    bytesFilled,
    seconds,
    bottleneck,
    limitRate,
    pauseSeconds,
    cpuUse: given,
  } = (value ?? {}) as Readonly<Record<string, unknown>>;
  if (!isAmount(bytesRead) || !isAmount(bytesWritten) || !isAmount(seconds)) return undefined;
  if (seconds < MIN_REPORTED_SECONDS) return undefined;
  const cpuUse = knownCpuUse(given);
  return {
    bytesRead,
    bytesWritten,
    ...(isAmount(bytesFilled) && { bytesFilled }),
    seconds,
    ...(isBottleneck(bottleneck) && { bottleneck }),
    ...(isAmount(limitRate) && { limitRate }),
    ...(isAmount(pauseSeconds) && { pauseSeconds }),
    ...(cpuUse && { cpuUse }),
  };
}

function isAmount(value: unknown): value is number {
  return typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER;
}

function isBottleneck(value: unknown): value is Bottleneck {
  return typeof value === "string" && Object.hasOwn(WORDING, value);
}
