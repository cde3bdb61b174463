/**
 * Benchmarks decant and its peers on one source. Runs are interleaved (A B A B), so that background load affects all
 * alike, and each starts from the same state with the same kind of target. A failure or a differing disk is reported in
 * its row.
 */
import fs from "node:fs";
import path from "node:path";
import { figuresOf } from "./bench-report.ts";
import type { Entry, LeftOut, Run, Verdict, Work } from "./bench-report.ts";
import { decantWith, ownFailure, ownFigures, readProgress } from "./decant-contender.ts";
import { CommandFailed, measure } from "./measure.ts";
import type { Measurement } from "./measure.ts";
import { openMemoryGroup } from "./memory-group.ts";
import type { Contender } from "./peers.ts";
import { Samples } from "./samples.ts";
import { allocatedBelow, fileSink } from "./sink.ts";
import type { Sink } from "./sink.ts";
import { dropPageCache, warmMemory, warmPageCache } from "./warm-memory.ts";

export interface RaceOptions {
  readonly sink: Sink;
  /** An empty directory for this source only. */
  readonly scratch: string;
  /** The numbers of measured and warm-up rounds. */
  readonly runs: number;
  readonly warmup: number;
  /** Path of bin/decant. */
  readonly decant: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
  /** The digest that every disk must have; undefined uses decant's output as the reference. */
  readonly expected?: string | undefined;
  readonly say: (text: string) => void;
}

export interface BenchCase {
  /** The source as passed to the tools. It may contain a password. */
  readonly name: string;
  /** The image, if it is a file on this machine. */
  readonly file?: string;
  /** Each run reads that file from its disk. */
  readonly isUncached?: boolean;
  readonly work: Pick<Work, "source" | "wrappers" | "format" | "storedBytes" | "virtualSize">;
  readonly peers: readonly Contender[];
  readonly leftOut: readonly LeftOut[];
  /** decant is measured once per thread count. */
  readonly threads: readonly number[];
  readonly decantFlags?: string;
}

/** The longest error message that a row shows. */
const MAX_FAILURE = 200;

/** @throws Interrupted */
export async function race(benchCase: BenchCase, options: RaceOptions): Promise<Work> {
  const tallies = [
    ...benchCase.threads.map((count) => decantWith(count, options.sink.kind, "auto", benchCase.decantFlags)),
    ...benchCase.peers,
  ].map((contender) => new ContenderRuns(contender));
  const runner = new CaseRunner(benchCase, options);
  if (options.sink.kind === "null") await runner.compareInFiles(tallies);
  for (let round = -options.warmup; round < options.runs; round++) {
    for (const tally of tallies) {
      if (tally.failure !== null) continue;
      const count = round < 0 ? "warming up" : `run ${round + 1} of ${options.runs}`;
      options.say(`${benchCase.work.source}: ${tally.contender.name}, ${count}`);
      const run = await runner.run(tally);
      if (run !== undefined && round >= 0) tally.runs.push(run);
    }
  }
  const work = { ...benchCase.work, virtualSize: runner.virtualSize, leftOut: benchCase.leftOut };
  const reference = tallies[0]?.runs ?? [];
  return { ...work, entries: tallies.map((tally) => tally.entry(reference, work)) };
}

/** One contender and its results. */
class ContenderRuns {
  readonly contender: Contender;
  readonly runs: Run[] = [];
  failure: string | null = null;
  verdict: Verdict = "not-compared";

  constructor(contender: Contender) {
    this.contender = contender;
  }

  entry(reference: readonly Run[], work: Pick<Work, "storedBytes" | "virtualSize">): Entry {
    const { name, peer, line } = this.contender;
    const { runs, failure, verdict } = this;
    return { name, peer, command: line, verdict, failure, runs, figures: figuresOf(runs, reference, work) };
  }
}

class CaseRunner {
  /** Null until inspection or a run of decant reveals it. */
  virtualSize: number | null;
  readonly #benchCase: BenchCase;
  readonly #options: RaceOptions;
  #expected: string | undefined;
  /** The most that any run so far took for its process and its files. */
  #mostMemory = 0;

  constructor(benchCase: BenchCase, options: RaceOptions) {
    this.#benchCase = benchCase;
    this.#options = options;
    this.virtualSize = benchCase.work.virtualSize;
    this.#expected = options.expected;
  }

  /** The null target cannot be checked, so every contender writes a file once. */
  async compareInFiles(tallies: readonly ContenderRuns[]): Promise<void> {
    const folder = path.join(this.#options.scratch, "compared");
    fs.mkdirSync(folder);
    const sink = fileSink(path.join(folder, "disk.raw"));
    for (const tally of tallies.filter(({ contender }) => contender.writesDisk)) {
      this.#options.say(`${this.#benchCase.work.source}: ${tally.contender.name}, checking the output`);
      await this.run(tally, sink);
    }
    fs.rmdirSync(folder);
  }

  /** Returns undefined on failure, and records the reason in `tally`. @throws Interrupted */
  async run(tally: ContenderRuns, sink = this.#options.sink): Promise<Run | undefined> {
    const scratch = path.join(this.#options.scratch, "scratch");
    fs.mkdirSync(scratch);
    try {
      sink.prepare();
      const { file, isUncached } = this.#benchCase;
      if (file !== undefined) (isUncached === true ? dropPageCache : warmPageCache)(file);
      warmMemory(this.#mostMemory);
      const { run, measured } = await this.#measure(tally.contender, sink, scratch);
      const own = tally.contender.peer === "decant" ? ownFigures(measured.stdout) : null;
      this.virtualSize ??= own?.virtualSize ?? null;
      if (tally.contender.writesDisk) await this.#compare(tally, sink);
      return { ...run, own };
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      tally.failure = this.#failureText(error);
      return undefined;
    } finally {
      sink.clear();
      fs.rmSync(scratch, { recursive: true, force: true });
    }
  }

  async #measure(
    { line, fileLine }: Contender,
    sink: Sink,
    scratch: string,
  ): Promise<{ run: Omit<Run, "own">; measured: Measurement }> {
    const { env, signal, decant } = this.#options;
    const group = openMemoryGroup();
    let scratchBytes = 0;
    const watch = (): number => {
      scratchBytes = Math.max(scratchBytes, allocatedBelow(scratch));
      return sink.bytesWritten() + scratchBytes;
    };
    const variables = {
      DECANT: decant,
      SOURCE: this.#benchCase.name,
      TARGET: sink.target,
      SCRATCH: scratch,
      SIZE: String(this.virtualSize ?? 0),
    };
    const keeps = sink.kind !== "null";
    const progress = new Samples();
    const heard = keeps ? undefined : (text: string, at: number): void => readProgress(text, at, progress);
    const chosen = sink === this.#options.sink ? line : fileLine;
    try {
      const measured = await measure(chosen, variables, scratch, { env, signal, watch, heard, group });
      const { seconds, cpuSeconds, peakRssBytes, groupPeakBytes = null } = measured;
      this.#mostMemory = Math.max(this.#mostMemory, watch() + peakRssBytes);
      const [bytesWritten, samples] = keeps ? [watch(), measured.samples] : [null, progress.list];
      return { run: { seconds, cpuSeconds, peakRssBytes, groupPeakBytes, bytesWritten, samples }, measured };
    } finally {
      group?.close();
    }
  }

  /** A `different` verdict is final. */
  async #compare(tally: ContenderRuns, sink: Sink): Promise<void> {
    const digest = await sink.digest(this.virtualSize ?? Infinity);
    if (digest === undefined || tally.verdict === "different") return;
    this.#expected ??= tally.contender.peer === "decant" ? digest : undefined;
    if (this.#expected !== undefined) tally.verdict = digest === this.#expected ? "same" : "different";
  }

  /** Redacts the source name, which may contain a password. */
  #failureText({ status, stdout, stderr }: CommandFailed): string {
    const said = (ownFailure(stdout) ?? lastLine(stderr)).replaceAll(this.#benchCase.name, this.#benchCase.work.source);
    const end = status === null ? "killed" : `status ${status}`;
    return said === "" ? end : `${end}: ${said.replaceAll(/\p{Cc}/gu, " ").slice(0, MAX_FAILURE)}`;
  }
}

function lastLine(text: string): string {
  return text.trimEnd().split("\n").at(-1) ?? "";
}
