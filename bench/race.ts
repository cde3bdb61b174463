/**
 * Measures decant and one peer, for the rows that `decant bench` cannot run.
 */
import type { ChildProcess } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { peakOf } from "../cmd/bench/measure.ts";
import { warmMemory } from "../cmd/bench/warm-memory.ts";
import { readMachine } from "../importer/system/machine/machine.ts";
import type { RowResult, Run, RunContext } from "./row.ts";

export const DECANT = path.join(import.meta.dirname, "../bin/decant");
export const IN_MEMORY = "/dev/shm";

const POLL_MS = 20;

/** Runs the two in turns, so that a change in load affects both alike. */
export async function race(
  { corpus, rounds, io }: RunContext,
  peerName: string,
  contenders: Readonly<Record<"decant" | "peer", () => Promise<Run>>>,
): Promise<RowResult> {
  const runs = { decant: [] as Run[], peer: [] as Run[] };
  for (let round = 0; round < rounds; round++) {
    for (const name of ["decant", "peer"] as const) {
      io.signal.throwIfAborted();
      warmMemory(corpus.runBytes, readMachine());
      runs[name].push(await contenders[name]());
    }
  }
  return { decant: { name: "decant", runs: runs.decant }, peers: [{ name: peerName, runs: runs.peer }] };
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return Math.round(performance.now() - started) / 1000;
}

/** The highest VmHWM among the watched processes. */
export class PeakMemory {
  bytes = 0;

  watch(child: ChildProcess): void {
    const timer = setInterval(() => {
      this.bytes = Math.max(this.bytes, peakOf(fs.readFileSync(`/proc/${child.pid}/status`, "latin1")));
    }, POLL_MS);
    child.once("exit", () => clearInterval(timer));
  }
}
