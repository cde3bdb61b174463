/**
 * Times and peak memory of processes that the transfer benchmarks start.
 */
import { execFileSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import fs from "node:fs";
import { measure } from "../../cmd/bench/measure.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";

const ROUNDS = 3;
const POLL_MS = 20;

/** Runs the contenders in turns, so that a change in load hits all alike. @returns the median seconds of each */
export async function race<Name extends string>(
  contenders: Record<Name, () => Promise<number>>,
): Promise<Record<Name, number>> {
  const rows = Object.entries<() => Promise<number>>(contenders).map(([name, run]) => ({
    name,
    run,
    times: [] as number[],
  }));
  for (let round = 0; round < ROUNDS; round++) for (const { run, times } of rows) times.push(await run());
  const median = (times: number[]): number => rounded(times.sort((a, b) => a - b)[Math.floor(ROUNDS / 2)] ?? 0);
  return Object.fromEntries(rows.map(({ name, times }) => [name, median(times)])) as Record<Name, number>;
}

/** Races two shell lines, each in a new folder of `place`. @param compared the arguments with which qemu-img compares each output */
export async function raceQemuImg(
  lines: Readonly<Record<"decant" | "qemuImg", string>>,
  variables: Readonly<Record<string, string>>,
  compared: readonly string[],
  place: string,
): Promise<object> {
  const megabytes = { decant: 0, qemuImg: 0 };
  const timed = (name: keyof typeof lines) => (): Promise<number> =>
    withTemporaryFolder(async (folder) => {
      const { seconds, peakRssBytes } = await measure(lines[name], variables, folder);
      megabytes[name] = Math.max(megabytes[name], Math.round(peakRssBytes / 1e6));
      execFileSync("qemu-img", ["compare", "-q", ...compared], { cwd: folder });
      return seconds;
    }, place);
  const seconds = await race({ decant: timed("decant"), qemuImg: timed("qemuImg") });
  return { seconds, speedOverQemuImg: rounded(seconds.qemuImg / seconds.decant), megabytes };
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
}

export function rounded(value: number): number {
  return Number(value.toPrecision(4));
}

/** The highest VmHWM among the watched processes. */
export class PeakMemory {
  megabytes = 0;

  watch(child: ChildProcess): void {
    const timer = setInterval(() => {
      const kibibytes = /^VmHWM:\s+(\d+)/m.exec(fs.readFileSync(`/proc/${child.pid}/status`, "latin1"))?.[1] ?? 0;
      this.megabytes = Math.max(this.megabytes, Math.round((Number(kibibytes) * 1024) / 1e6));
    }, POLL_MS);
    child.once("exit", () => clearInterval(timer));
  }
}
