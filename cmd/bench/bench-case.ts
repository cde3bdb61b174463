/**
 * Inspects a source, and chooses the commands that are measured on it.
 */
import { FormatError } from "../../formats/errors.ts";
import { UsageError } from "../../importer/errors.ts";
import { inspect } from "../../importer/index.ts";
import { isFifo } from "../../importer/sources/file.ts";
import { sourceTypeOf } from "../../importer/sources/registry.ts";
import { absolutePath } from "../../importer/system/os-path.ts";
import { libraryOptions } from "../options/connection-options.ts";
import type { CommandIo } from "../output/command-io.ts";
import type { LeftOut, Work } from "./bench-report.ts";
import { decantGiven } from "./decant-contender.ts";
import { isOnPath } from "./machine.ts";
import { choosePeers, type Contender, type Subject } from "./peers.ts";
import type { SinkKind } from "./sink.ts";
import { curlConfig, mayHoldSecret, shellFlags, type SourceFlags } from "./source-flags.ts";
import { storageWords, type StorageFlags } from "./storage-flags.ts";
import { STEP_NAMES, type MeasuredStep } from "./throughput.ts";

export interface BenchSource {
  /** It may contain a password. */
  readonly name: string;
  /** What the report calls it. Default: its name without secrets. */
  readonly label?: string;
  /** The file behind `name`, if a server on this machine serves it. */
  readonly file?: string;
  /** Expected digest of the disk (see content-digest.ts), if known independently of decant. */
  readonly expected?: string | undefined;
  /** Names of the peer commands to run; undefined runs all. */
  readonly peerNames?: readonly string[] | undefined;
  /** Additional contenders, which run after the peers. */
  readonly more?: readonly Contender[];
  /** Extra flags for decant, each followed by a space. */
  readonly decantFlags?: string;
  /** Shell variables that the additional commands use. */
  readonly variables?: Readonly<Record<string, string>>;
}

export interface CaseOptions {
  /** decant is measured once per thread count. */
  readonly threads: readonly number[];
  /** Names of peers; undefined: all. */
  readonly peers: readonly string[] | undefined;
  readonly flags?: SourceFlags;
  readonly storage?: StorageFlags;
  /** Also measures the source alone, and decoding without the target. */
  readonly measuresSteps?: boolean;
}

export interface BenchCase extends Pick<BenchSource, "name" | "file" | "expected" | "variables"> {
  readonly work: Pick<Work, "source" | "wrappers" | "format" | "storedBytes" | "virtualSize">;
  /** decant with each thread count. */
  readonly own: readonly Contender[];
  readonly peers: readonly Contender[];
  /** Commands that do a part of the import. Their target is `null:`. */
  readonly steps: readonly (readonly [MeasuredStep, Contender])[];
  readonly leftOut: readonly LeftOut[];
}

/** @throws UsageError, FormatError, SourceError, Interrupted */
export async function prepareCase(
  source: BenchSource,
  sink: SinkKind,
  options: CaseOptions,
  io: CommandIo,
): Promise<BenchCase> {
  const { name, peerNames, more = [], decantFlags = "" } = source;
  const { flags = {}, storage = {} } = options;
  const work = await describeSource(source, flags, io);
  const place = placeOf(name);
  const isLoopback = /^docker:\/\/(?:localhost|127\.\d+\.\d+\.\d+|\[::1\])(?::\d+)?\//.test(name);
  const subject = { ...work, place, isLoopback, flags, storage, isSecret: mayHoldSecret(name) };
  const hasTool = (tool: string): boolean => isOnPath(tool, io.env["PATH"] ?? "");
  const { contenders, leftOut } = choosePeers(subject, sink, options.peers, hasTool);
  const isWanted = (peer: string): boolean => peerNames?.some((wanted) => wanted.includes(peer)) ?? true;
  return {
    ...source,
    // Some tools read a leading dash as an option, and a colon as a protocol.
    ...(place === "file" && { name: absolutePath(name), file: name }),
    variables: { ...shellFlags(flags).variables, CURL_CONFIG: curlConfig(name, flags), ...source.variables },
    work,
    own: options.threads.map((count) => decantGiven(count, sink, flags, ownStorage(sink, storage) + decantFlags)),
    peers: [...contenders.filter((one) => peerNames?.includes(one.name) ?? true), ...more],
    steps: options.measuresSteps === true ? stepsOf(name, sink, options) : [],
    leftOut: leftOut.map((one) => (isWanted(one.peer) ? one : { ...one, isIrrelevant: true })),
  };
}

async function describeSource(
  { name, label }: BenchSource,
  flags: SourceFlags,
  io: CommandIo,
): Promise<BenchCase["work"]> {
  if (name === "-" || isFifo(name))
    throw new UsageError("cannot benchmark standard input or a pipe: it can be read only once");
  const { overlay: _overlay, scratch: _scratch, checksum: _checksum, verify: _verify, ...reading } = flags;
  const inspection = await inspect(name, { ...libraryOptions(reading, io), signal: io.signal }, "command");
  const { wrappers, format, storedSize: storedBytes, virtualSize, refused } = inspection;
  const source = label ?? inspection.source;
  if (refused !== null) throw new FormatError(refused.code, `decant refuses ${source}: ${refused.message}`);
  return { source, wrappers, format: format ?? "raw", storedBytes, virtualSize };
}

function ownStorage(sink: SinkKind, storage: StorageFlags | undefined): string {
  return [...storageWords("decant", sink, storage), ""].join(" ");
}

function stepsOf(
  name: string,
  sink: SinkKind,
  { flags = {}, storage, threads: [threads = 1] }: CaseOptions,
): BenchCase["steps"] {
  const step = (key: MeasuredStep, given: SourceFlags, more = ""): readonly [MeasuredStep, Contender] => [
    key,
    {
      ...decantGiven(threads, "null", given, ownStorage("null", storage) + more),
      name: STEP_NAMES[key],
      writesDisk: false,
    },
  ];
  const decoded = { ...flags, verify: undefined };
  const stored = { ...decoded, checksum: undefined, format: undefined, member: undefined, configuration: undefined };
  return [
    ...(isOneFile(name, flags) ? [step("source", stored, "-f raw --no-unwrap ")] : []),
    ...(sink === "null" ? [] : [step("decode", decoded)]),
  ];
}

/** Whether all of the source's bytes can be read without decoding any of them. */
function isOneFile(name: string, { source, follow, followDir, overlay }: SourceFlags): boolean {
  return !["registry", "vddk"].includes(sourceTypeOf(name, source)) && (follow ?? followDir ?? overlay) === undefined;
}

export function placeOf(name: string): Subject["place"] {
  if (sourceTypeOf(name) === "http") return "http";
  if (/^docker:\/\//i.test(name)) return "registry";
  if (/^oci-archive:/i.test(name)) return "oci-archive";
  return sourceTypeOf(name) === "file" ? "file" : "elsewhere";
}
