/**
 * The files of bench/results, which a run is compared with and the manual is written from.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import type { RowResult } from "./row.ts";

export interface Results {
  /** ISO 8601. */
  readonly started: string;
  readonly revision: string;
  /** What a ratio depends on besides decant: the processor, the cores, the corpus and the peers' versions. */
  readonly setup: Readonly<Record<string, string>>;
  /** By the row's id. */
  readonly rows: Readonly<Record<string, RowResult>>;
}

export function resultFile(name: string): string {
  return path.join(import.meta.dirname, "results", `${name}.json`);
}

export function readResults(file: string): Results | undefined {
  return fs.existsSync(file) ? (JSON.parse(fs.readFileSync(file, "utf8")) as Results) : undefined;
}

export function writeResults(file: string, results: object): void {
  fs.writeFileSync(file, `${JSON.stringify(results, undefined, 2)}\n`);
}

/** Empty if the ratios of the two runs can be compared. */
export function setupChanges({ setup: before }: Results, { setup: now }: Results): string[] {
  return Object.keys({ ...before, ...now })
    .filter((key) => before[key] !== now[key])
    .map((key) => `${key} was ${before[key] ?? "missing"}, and is ${now[key] ?? "missing"}`);
}

/** Keeps the saved rows that `run` lacks, unless the file would then mix revisions or setups. */
export function mergeResults(saved: Results | undefined, run: Results): Results {
  if (saved?.revision !== run.revision || setupChanges(saved, run).length > 0) return run;
  return { ...run, rows: { ...saved.rows, ...run.rows } };
}

/** The git revision of this checkout. Results and pages do not make it dirty, since a run writes them. */
export function revision(): string {
  const cwd = path.dirname(import.meta.dirname);
  const git = (...args: string[]): string => execFileSync("git", args, { cwd, encoding: "utf8" }).trim();
  const changes = git("diff", "--name-only", "HEAD", "--", ":!bench/results", ":!docs", ":!*.md");
  return git("describe", "--always") + (changes === "" ? "" : "-dirty");
}
