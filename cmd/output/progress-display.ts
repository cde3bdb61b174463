/**
 * Shows progress: a bar on a terminal, a line every five seconds elsewhere, or ten JSON lines per second. In every
 * other style than JSON, SIGUSR1 prints a line.
 */
import { createRequire } from "node:module";
import { showRate } from "../../importer/contract/throughput.ts";
import type { Progress } from "../../importer/phases.ts";
import { barLine, type ProgressText } from "./bar-line.ts";
import type { CommandIo } from "./command-io.ts";
import { showBytes } from "./units.ts";
import { Rate, timeLeft } from "../../importer/contract/time-left.ts";

export type ProgressStyle = "auto" | "bar" | "plain" | "json" | "none";

const LINE_MS = 5000;

export interface ProgressDisplay {
  readonly update: (progress: Progress) => void;
  /** Clears the line. */
  readonly stop?: () => void;
}

export function progressDisplay(style: ProgressStyle, io: CommandIo): ProgressDisplay | undefined {
  if (style === "json") return { update: (progress) => io.stderr.write(`${JSON.stringify(progress)}\n`) };
  if (style === "none") return io.onProgressRequest && onRequest(io);
  return onRequest(io, style === "bar" || (style === "auto" && io.stderr.isTTY) ? barDisplay(io) : lineDisplay(io));
}

/** Adds the lines that SIGUSR1 asks for. */
function onRequest({ onProgressRequest, stderr }: CommandIo, display?: ProgressDisplay): ProgressDisplay {
  const rate = new Rate();
  let latest: Progress = { phase: "Info", done: 0, total: undefined };
  const requests = onProgressRequest?.(() => stderr.write(lineOf(latest, rate)));
  return {
    update(progress) {
      rate.sample((latest = progress));
      display?.update(progress);
    },
    stop() {
      requests?.[Symbol.dispose]();
      display?.stop?.();
    },
  };
}

function barDisplay({ stderr }: CommandIo): ProgressDisplay {
  const rate = new Rate();
  // Loaded only for a terminal, because it costs 2 MB and 13 ms.
  const { SingleBar } = createRequire(import.meta.url)("cli-progress") as typeof import("cli-progress");
  const bar = new SingleBar({
    format: (_, { progress, maxWidth }, text: ProgressText) => barLine(text, progress, maxWidth),
    hideCursor: true,
    clearOnComplete: true,
    linewrap: false,
    stream: process.stderr,
  });
  const stop = (): void => {
    stderr.clearBar = undefined;
    bar.stop();
  };
  return {
    update(progress) {
      const { done, total = 0 } = progress.checking ?? progress;
      const value = total === 0 ? 0 : Math.floor((1000 * done) / total);
      if (stderr.clearBar === stop) bar.update(value, describe(progress, rate));
      else bar.start(1000, value, describe(progress, rate));
      stderr.clearBar = stop;
    },
    stop,
  };
}

function lineDisplay(io: CommandIo): ProgressDisplay {
  const rate = new Rate();
  let latest: Progress | undefined;
  const timer = setInterval(() => {
    if (latest !== undefined) io.stderr.write(lineOf(latest, rate));
  }, LINE_MS);
  return {
    update: (progress) => {
      latest = progress;
    },
    stop: () => clearInterval(timer),
  };
}

function lineOf(progress: Progress, rate: Rate): string {
  const { phase, percent, done, rate: speed, eta } = describe(progress, rate);
  return `${[phase, percent, done, speed, eta].filter((part) => part !== "").join("  ")}\n`;
}

function describe(progress: Progress, rate: Rate): ProgressText {
  const { checking, disk } = progress;
  const { done, total } = checking ?? progress;
  const pass = checking?.encoding === true ? "Encode" : "Check";
  const { phase, waitingFor } = checking === undefined ? progress : { phase: pass, waitingFor: undefined };
  const wait = waitingFor ? `waiting for ${waitingFor}` : progress.reconnecting && "server unavailable, retrying";
  const speed = wait ? 0 : rate.sample(progress);
  const known = total !== undefined && total > 0;
  return {
    phase: disk === undefined ? phase : `${checking === undefined ? "Disk" : `${pass} disk`} ${disk}`,
    percent: known ? `${((100 * done) / total).toFixed(1)} %` : "",
    done: known ? `${showBytes(done)} of ${showBytes(total)}` : showBytes(done),
    rate: speed > 0 ? showRate(speed) : (wait ?? ""),
    eta: timeLeft(progress, speed)?.text ?? "",
  };
}
