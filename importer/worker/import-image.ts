/**
 * Runs an import with the worker's policy for disk size, spill location and logging.
 */
import { quoted } from "../../formats/archives/shown-names.ts";
import { diskFormats } from "../../formats/registry.ts";
import { advise, OPTION, wordWarnings } from "../../formats/remedy.ts";
import { requireChecksum, unpacksArchive } from "../contract/config.ts";
import type { WorkerConfig } from "../contract/config.ts";
import { UsageError } from "../errors.ts";
import { importOf } from "../processor/overlays/chain-import.ts";
import type { Chain, Import } from "../processor/overlays/chain-import.ts";
import type { Report } from "../processor/report.ts";
import type { RunOptions } from "../processor/run-options.ts";
import { blankSource } from "../sources/blank.ts";
import type { Source } from "../sources/source.ts";
import { finalDiskSize, requireRoom } from "../contract/target-size.ts";
import type { Volume } from "../contract/target-size.ts";
import type { Target } from "../targets/target.ts";
import { CopyFit } from "./volume/copy-fit.ts";
import { contractLines } from "./log.ts";
import type { Worker } from "./worker.ts";
import { openSpill } from "./volume/spill-location.ts";

export interface ImportSettings extends Worker {
  readonly config: WorkerConfig;
  readonly volume: Volume;
}

/** Prepares the import. Running it closes the source and the target. */
export function importInto(
  openTarget: (aborted?: Target) => Target,
  source: Source,
  settings: ImportSettings,
  signal: AbortSignal,
  chain?: Chain,
): Import {
  const target = openTargetOrClose(openTarget, source);
  // An OCI artifact's layer holds a volume that KubeVirt has exported, and the PVC for it requests exactly that
  // volume's size. So the disk gets the laxer size check of a copied volume, which ignores the filesystem overhead.
  const isCopy = settings.config.layer !== undefined && !settings.config.preallocation;
  const fit = new CopyFit();
  const options = runOptions(source, settings, isCopy ? fit.require : requireRoom);
  const attempts = importOf({ source, target, reopenTarget: openTarget }, options, signal, chain);
  const run = attempts.run.bind(attempts);
  return Object.assign(attempts, { run: async () => await run().catch(fit.explain) });
}

export function blankInto(
  openTarget: () => Target,
  size: number,
  { config, engine, log, mode }: ImportSettings,
  signal: AbortSignal,
): Import {
  const options: RunOptions = {
    ...readingOptions({ ...config, format: "raw", member: undefined }, { ...engine, threads: 1 }, mode),
    finalSize: () => size,
    checksum: undefined,
    spillFolder: undefined,
    onPhase: (phase) => log.info("phase started", { phase }),
  };
  return importOf({ source: blankSource(size), target: openTarget(), reopenTarget: openTarget }, options, signal);
}

function openTargetOrClose(openTarget: () => Target, source: Source): Target {
  try {
    return openTarget();
  } catch (error) {
    source.close();
    throw error;
  }
}

function runOptions(
  source: Source,
  { config, volume, paths, engine, log, mode }: ImportSettings,
  requireFit: typeof requireRoom,
): RunOptions {
  let diskSize: number | undefined;
  return {
    ...readingOptions(config, engine, mode),
    finalSize(virtualSize) {
      requireFit(virtualSize, volume);
      diskSize = finalDiskSize(virtualSize, volume);
      return diskSize;
    },
    checkRoom: (leastSize, known) => requireFit(leastSize, volume, known ?? "at least"),
    checksum: requireChecksum(config),
    onPhase: (phase) => log.info("phase started", { phase }),
    unpackInto: unpacksArchive(config) ? paths.data : undefined,
    spillFolder: () => openSpill({ paths, kind: volume.kind, diskSize: () => diskSize, storedSize: source.size, log }),
  };
}

/** The options that decide which disk is read, and how. */
export function readingOptions(
  config: WorkerConfig,
  engine: Worker["engine"],
  { keepsTar = false }: Worker["mode"],
): Omit<RunOptions, "finalSize" | "checksum" | "spillFolder"> {
  return {
    ...engine,
    format: namedFormat(config),
    member: config.member,
    keepsTar: keepsTar && config.member === undefined,
    archives: !keepsTar || config.member !== undefined || config.format !== "raw",
    verify: false,
    digest: false,
    strict: false,
  };
}

/** @throws UsageError */
export function namedFormat({ format }: WorkerConfig): RunOptions["format"] {
  const names = diskFormats.map(({ name }) => name);
  const known = names.find((name) => name === format);
  if (format === undefined || known !== undefined) return known;
  throw new UsageError(`unknown disk format ${quoted(format)}`, {
    remedy: advise`Set ${OPTION.format} to one of ${names.join(", ")}.`,
  });
}

export function logFindings(
  { warnings, notes }: Pick<Report, "warnings" | "notes">,
  { mode: { audience: to }, log }: Worker,
): void {
  for (const { code, message } of wordWarnings(warnings, to)) log.warn("warning", { code, text: message });
  for (const { code, message } of wordWarnings(notes, to)) log.info("note", { code, text: message });
}

/** Logs the result of a finished import. */
export function logReport(report: Report, source: Source, config: WorkerConfig, worker: Worker): void {
  const { log } = worker;
  logFindings(report, worker);
  if (report.resumes > 0) log.info("the connection was interrupted and resumed", { times: report.resumes });
  const checksum = requireChecksum(config);
  if (checksum !== undefined) log.info(contractLines.checksumPassed(checksum.algorithm, checksum.hex));
  const { wrappers, format, virtualSize, bytesRead, bytesWritten, bytesZeroed, spilledBytes, phases } = report;
  for (const { phase, outcome, seconds } of phases) log.detail(2, "phase finished", { phase, outcome, seconds });
  log.info(unpacksArchive(config) ? "archive unpacked" : "disk written", {
    source: source.name,
    wrappers,
    format,
    virtualSize,
    size: report.size,
    bytesRead,
    bytesWritten,
    bytesZeroed,
    spilledBytes,
  });
}
