/**
 * Saves the results after each workload, so that an interrupted run keeps them.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import type { BenchReport, Work } from "../cmd/bench/bench-report.ts";
import type { CorpusSize } from "./corpus.ts";
import type { StartUp } from "./start-up.ts";
import type { Verdict } from "./verdict.ts";

/** The settings of a run, which are saved with its results. */
export interface RunSettings {
  readonly size: CorpusSize;
  /** Rounds that count. */
  readonly runs: number;
  /** The folder that is written to. */
  readonly to: string;
  /** The number of decant's threads. */
  readonly threads: number;
  /** As it is shown. */
  readonly command: string;
}

export class Results {
  readonly verdicts: Verdict[] = [];
  readonly #folder: string;
  readonly #settings: RunSettings;
  readonly #startUp: StartUp;
  readonly #works: Work[] = [];
  readonly #started = new Date().toISOString();
  readonly #revision = revision();
  #first: BenchReport | undefined;

  constructor(folder: string, settings: RunSettings, startUp: StartUp) {
    this.#folder = folder;
    this.#settings = settings;
    this.#startUp = startUp;
  }

  /** @param report the workload's measurements; undefined if it could not start */
  add(verdict: Verdict, work?: Work, report?: BenchReport): void {
    this.verdicts.push(verdict);
    if (work !== undefined) this.#works.push(work);
    this.#first ??= report; // its machine, load and versions are those of before the first work
    this.save();
  }

  /** @returns the file's path */
  save(): string {
    const { size, to, runs, command, threads } = this.#settings;
    const { name, ...corpus } = size;
    const header = { command, started: this.#started, revision: this.#revision, corpus, threads, runs };
    const found = { startUp: this.#startUp, verdicts: this.verdicts, works: this.#works };
    const results = { ...this.#first, ...header, sink: to, ...found };
    return writeResults(this.#folder, name, results);
  }
}

/**
 * Progress over time is left out: it is for a page's charts (`decant bench --html`), and four fifths of the file.
 *
 * @param what    was measured
 * @param results whose `started` is in ISO 8601
 * @returns the file's path
 */
export function writeResults(folder: string, what: string, results: { readonly started: string }): string {
  const file = path.join(folder, `${results.started.replaceAll(":", "").slice(0, 17)}-${what}.json`);
  fs.mkdirSync(folder, { recursive: true });
  const text = JSON.stringify(results, (key, value: unknown) => (key === "samples" ? undefined : value), 2);
  fs.writeFileSync(file, `${text}\n`);
  return file;
}

/** The git revision of this checkout. */
export function revision(): string {
  const args = ["-C", import.meta.dirname, "describe", "--always", "--dirty"];
  return execFileSync("git", args, { encoding: "utf8" }).trim();
}
