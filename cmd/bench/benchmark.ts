/**
 * Runs a whole benchmark: inspects the sources, finds the tools that can convert them, and measures one source at a
 * time.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { absolutePath } from "../../importer/system/os-path.ts";
import { FormatError } from "../../formats/errors.ts";
import type { Inspection } from "../../importer/api/types.ts";
import { UsageError } from "../../importer/errors.ts";
import { inspect } from "../../importer/index.ts";
import { sourceTypeOf } from "../../importer/sources/registry.ts";
import type { CommandIo } from "../output/command-io.ts";
import type { BenchReport } from "./bench-report.ts";
import { describeMachine, describeVersions, isOnPath } from "./machine.ts";
import { choosePeers, PEER_TOOLS } from "./peers.ts";
import type { Contender, Subject } from "./peers.ts";
import { race } from "./race.ts";
import type { BenchCase } from "./race.ts";
import { openSink } from "./sink.ts";
import type { Sink } from "./sink.ts";

export interface BenchmarkOptions {
  readonly sources: readonly BenchSource[];
  /** The shared target: `null:`, a new file or a device. */
  readonly to: string;
  readonly runs: number;
  readonly warmup: number;
  /** decant is measured once per thread count. */
  readonly threads: readonly number[];
  /** Names of peers; undefined: all. */
  readonly peers: readonly string[] | undefined;
  /** The command line to show in the report. */
  readonly command: string;
}

export interface BenchSource extends Pick<BenchCase, "isUncached"> {
  readonly name: string;
  /** The file behind `name`, if a server on this machine serves it. */
  readonly file?: string;
  /** Expected digest of the disk (see content-digest.ts), if known independently of decant. */
  readonly expected?: string | undefined;
  /** Names of the peer commands to run; undefined runs all. */
  readonly lines?: readonly string[] | undefined;
  /** Additional contenders, which run after the peers. */
  readonly more?: readonly Contender[];
  /** Extra flags for decant, each followed by a space. */
  readonly decantFlags?: string;
  /** Shell variables that the additional commands use. */
  readonly variables?: Readonly<Record<string, string>>;
}

/** @throws UsageError, FormatError, SourceError before the first run; Interrupted */
export async function benchmark(
  options: BenchmarkOptions,
  io: CommandIo,
  say: (text: string) => void,
): Promise<BenchReport> {
  const { signal, env } = io; // installs the signal handlers before there is anything to clean up
  const started = new Date().toISOString();
  const sink = openSink(
    options.to,
    options.sources.map(({ name }) => name).filter((name) => placeOf(name) === "file"),
  );
  const racers: (BenchCase & BenchSource)[] = [];
  for (const source of options.sources) racers.push({ ...source, ...(await prepareCase(source, sink, options, io)) });
  const folder = sink.kind === "file" ? path.dirname(sink.target) : os.tmpdir();
  const machine = describeMachine(sink.kind === "null" ? undefined : folder); // before any run adds load
  const works = [];
  const temporary = fs.mkdtempSync(path.join(folder, "decant-bench-"));
  try {
    for (const benchCase of racers) {
      const scratch = path.join(temporary, String(works.length));
      fs.mkdirSync(scratch);
      const { runs, warmup } = options;
      const { expected, variables = {} } = benchCase;
      const rules = { sink, scratch, runs, warmup, decant: launcher(), signal, expected, say };
      works.push(await race(benchCase, { ...rules, env: { ...env, ...variables } }));
    }
  } finally {
    sink.clear();
    fs.rmSync(temporary, { recursive: true, force: true });
  }
  const { command, to, runs, warmup } = options;
  const versions = { node: process.version, ...describeVersions(PEER_TOOLS, env["PATH"] ?? "") };
  return { command, started, machine, versions, sink: to, runs, warmup, works };
}

async function prepareCase(
  { name, lines, more = [] }: BenchSource,
  sink: Sink,
  options: BenchmarkOptions,
  io: CommandIo,
): Promise<BenchCase> {
  if (name === "-") throw new UsageError("cannot benchmark standard input: it can be read only once");
  const inspection = await inspect(name, { env: io.env });
  if (inspection.refused !== null) {
    const { code, message } = inspection.refused;
    throw new FormatError(code, `decant refuses ${inspection.source}: ${message}`);
  }
  const { source, wrappers, format, storedSize, virtualSize } = inspection;
  const subject = toSubject(name, inspection);
  const hasTool = (tool: string): boolean => isOnPath(tool, io.env["PATH"] ?? "");
  const { contenders, leftOut } = choosePeers(subject, sink.kind, options.peers, hasTool);
  return {
    // Some tools read a leading dash as an option, and a colon as a protocol.
    ...(subject.place === "file" ? { name: absolutePath(name), file: name } : { name }),
    work: { source, wrappers, format: format ?? "raw", storedBytes: storedSize, virtualSize },
    peers: [...contenders.filter((one) => lines?.includes(one.name) ?? true), ...more],
    leftOut,
    threads: options.threads,
  };
}

function toSubject(name: string, { wrappers, format, virtualSize }: Inspection): Subject {
  const isLoopback = /^docker:\/\/(?:localhost|127\.\d+\.\d+\.\d+|\[::1\])(?::\d+)?\//.test(name);
  return { place: placeOf(name), isLoopback, wrappers, format: format ?? "raw", virtualSize };
}

function placeOf(name: string): Subject["place"] {
  if (sourceTypeOf(name) === "http") return "http";
  if (/^docker:\/\//i.test(name)) return "registry";
  if (/^oci-archive:/i.test(name)) return "oci-archive";
  return /^[a-z][a-z0-9+.-]+:\/\//i.test(name) || sourceTypeOf(name) === "registry" ? "elsewhere" : "file";
}

/** Finds bin/decant. The bundle is one directory deep and the sources two, so the nearer path is tried first. */
function launcher(): string {
  const places = ["../bin/decant", "../../bin/decant"].map((place) => path.resolve(import.meta.dirname, place));
  const found = places.find((place) => fs.existsSync(place));
  if (found === undefined) throw new Error(`launcher not found at ${places.join(" or ")}`);
  return found;
}
