/**
 * Measures the fixed cost of a conversion: the time for a tiny image, over the time that Node.js takes to start.
 */
import { execFileSync } from "node:child_process";
import { performance } from "node:perf_hooks";
import { median } from "../cmd/bench/bench-report.ts";
import { START_RATIO } from "./goals.ts";
import { checked } from "./verdict.ts";
import type { Checked } from "./verdict.ts";

export interface StartUp {
  /** The median of `starts` conversions. */
  readonly seconds: number;
  readonly ratio: Checked;
  readonly starts: number;
}

/** The first start fills caches and does not count. @throws Error where it fails */
export function measureStartUp(launcher: string, image: string, starts: number): StartUp {
  const rounds = Array.from({ length: starts + 1 }, () => ({
    own: secondsOf(launcher, ["convert", image, "null:"]),
    node: secondsOf(process.execPath, ["-e", "0"]),
  })).slice(1);
  const seconds = median(rounds.map(({ own }) => own));
  return { seconds, ratio: checked(seconds / median(rounds.map(({ node }) => node)), START_RATIO), starts };
}

function secondsOf(program: string, args: readonly string[]): number {
  const began = performance.now();
  execFileSync(program, args, { stdio: "ignore" });
  return (performance.now() - began) / 1000;
}
