/**
 * Runs a whole benchmark: inspects the sources, finds the tools that can convert them, and measures one source at a
 * time.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { isRemote } from "../../importer/api/convert-one.ts";
import type { CommandIo } from "../output/command-io.ts";
import { showBytes } from "../output/units.ts";
import { placeOf, prepareCase, type BenchCase, type BenchSource, type CaseOptions } from "./bench-case.ts";
import type { BenchReport } from "./bench-report.ts";
import { describeMachine, describeVersions } from "./machine.ts";
import { PEER_TOOLS } from "./peers.ts";
import { countRuns, race } from "./race.ts";
import { shown } from "./result-table.ts";
import { sampleSources } from "./sample-sources.ts";
import { openSink } from "./sink.ts";

export type { BenchSource };

export interface BenchmarkOptions extends CaseOptions {
  /** If there is none, a sample is generated. */
  readonly sources: readonly BenchSource[];
  /** The shared target: `null:`, a new file or a device. */
  readonly to: string;
  /** Overwrite a device that holds data. */
  readonly force?: boolean | undefined;
  readonly runs: number;
  readonly warmup: number;
  /** The command line to show in the report. */
  readonly command: string;
}

/** @throws UsageError, FormatError, SourceError before the first run; TargetError, Interrupted */
export async function benchmark(
  options: BenchmarkOptions,
  io: CommandIo,
  say: (text: string) => void,
): Promise<BenchReport> {
  const { signal, env } = io; // installs the signal handlers before there is anything to clean up
  const { command, to, runs, warmup } = options;
  const started = new Date().toISOString();
  const sink = openSink(
    to,
    options.sources.map(({ name }) => name).filter((name) => placeOf(name) === "file"),
    options.force,
    options.storage?.output?.request,
  );
  const folder = sink.kind === "file" ? path.dirname(sink.target) : os.tmpdir();
  const scratch = options.flags?.scratch ?? folder;
  const machine = describeMachine(sink.kind === "null" ? undefined : folder); // before any run adds load
  using cleanup = new DisposableStack();
  const sources =
    options.sources.length > 0
      ? options.sources
      : await sampleSources(scratch, options.peers !== undefined, cleanup, io);
  const cases = await Array.fromAsync(sources, (source) => prepareCase(source, sink.kind, options, io));
  // This Node.js may have been found beside the command's link, which the runs do not use.
  const PATH = [env["PATH"] ?? "/usr/bin:/bin", path.dirname(process.execPath)].join(":");
  const rules = { sink, scratch, runs, warmup, decant: launcher(), env: { ...env, PATH }, signal, say };
  for (const benchCase of cases.filter(isDownloaded))
    io.stderr.write(downloadNotice(benchCase, countRuns(benchCase, rules)));
  const works = await Array.fromAsync(cases, (benchCase) => race(benchCase, rules));
  const versions = { node: process.version, ...describeVersions(PEER_TOOLS, env["PATH"] ?? "") };
  return { command, started, machine, versions, sink: to, runs, warmup, works };
}

function isDownloaded({ name, file }: BenchCase): boolean {
  return file === undefined && isRemote(name) && placeOf(name) !== "oci-archive";
}

function downloadNotice({ work: { source, storedBytes } }: BenchCase, count: number): string {
  const total = storedBytes === null ? "" : `, ${showBytes(count * storedBytes)} in all`;
  const advice = count > 3 ? " For fewer downloads, use --runs 1 --warmup 0 --peers none." : "";
  return `${shown(source)} will be downloaded ${count === 1 ? "once" : `${count} times`}${total}.${advice}\n`;
}

/** Finds bin/decant. The bundle is one directory deep and the sources two, so the nearer path is tried first. */
function launcher(): string {
  const places = ["../bin/decant", "../../bin/decant"].map((place) => path.resolve(import.meta.dirname, place));
  const found = places.find((place) => fs.existsSync(place));
  if (found === undefined) throw new Error(`launcher not found at ${places.join(" or ")}`);
  return found;
}
