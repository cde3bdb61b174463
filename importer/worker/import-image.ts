/**
 * Runs an import with the worker's policy for disk size, spill location and logging.
 */
import { FormatError } from "../../formats/errors.ts";
import { unpacksArchive } from "../contract/config.ts";
import { consequences, errorCode } from "../contract/outcome.ts";
import type { PendingSource } from "../api/call.ts";
import { importSource, type Imported, type Policy } from "../api/import-source.ts";
import { SHARED_OPTIONS } from "../contract/shared-options.ts";
import type { Throughput } from "../contract/throughput.ts";
import { plainText } from "../network/redact.ts";
import { importOf, type Import } from "../processor/overlays/chain-import.ts";
import type { RunOptions } from "../processor/run-options.ts";
import { blankSource } from "../sources/blank.ts";
import type { BaseDisk } from "../sources/delta.ts";
import type { Source } from "../sources/source.ts";
import { finalDiskSize, requireRoom, type Volume } from "../contract/target-size.ts";
import type { AnyTarget } from "../extract/directory-target.ts";
import { CopyFit } from "./volume/copy-fit.ts";
import { contractLines } from "./log.ts";
import type { Worker } from "./worker.ts";
import type { WorkerCall } from "./source/worker-call.ts";
import { logProgress } from "./progress-log.ts";
import { runMeasured } from "./throughput-log.ts";
import { diskPath, workerProgressPaths } from "./volume/worker-target.ts";
import { WorkerSpill } from "./volume/spill-location.ts";
import type { ImportRequest } from "./request.ts";
import { unquotedWarnings } from "../contract/disk-warnings.ts";
import { Warnings } from "../warnings.ts";
import type { ShownWarning } from "../../formats/remedy.ts";

export interface ImportSettings extends Worker {
  readonly config: ImportRequest;
  readonly volume: Volume;
  /** Set for a delta. */
  readonly base?: BaseDisk | undefined;
}

/** @param onStart gets the import just before it runs */
export async function importInto(
  openTarget: (aborted?: AnyTarget, savesSpace?: boolean) => AnyTarget,
  { call, ...request }: WorkerCall<PendingSource>,
  settings: ImportSettings,
  onStart?: (running: Import) => void,
): Promise<Imported & { readonly throughput: Throughput | undefined }> {
  const { config, volume, paths } = settings;
  // An OCI artifact's layer holds a volume that KubeVirt has exported, and the PVC for it requests exactly that
  // volume's size. So the disk gets the laxer size check of a copied volume, which ignores the filesystem overhead.
  const isCopy = config.layer !== undefined && !config.preallocation;
  const fit = new CopyFit();
  const spill = new WorkerSpill(settings, volume.kind);
  let throughput: Throughput | undefined;
  const logRest = logWarnings(call.warnings, settings);
  const imported = await importSource(call, {
    ...request,
    targetName: diskPath(volume.kind, paths, config),
    openTarget,
    unnoted: unnotedOptions(settings),
    // A registry starts to write the copy as it is opened, which needs the target's lock.
    opensTargetFirst: request.options.resume === true,
    saving: {
      paths: workerProgressPaths(volume.kind, paths),
      preallocates: config.preallocation,
      cleansUpAfter: (error) => cleansUpAfter(error, settings.mode, config),
    },
    policy(source) {
      logSource(source, settings);
      return policyOf(source, settings, spill, isCopy ? fit.require : requireRoom);
    },
    async run(running) {
      onStart?.(running);
      using _ = logProgress(running, settings);
      const report = await runMeasured(running, settings, call.rateLimit).catch(spill.explain).catch(fit.explain);
      ({ throughput } = report);
      return report;
    },
  }).catch((error: unknown) => {
    logRest({ error });
    throw error;
  });
  logRest();
  logReport(imported, settings);
  return { ...imported, throughput };
}

/** A note names a flag, so a variable gets none, except for the member. unused-settings.ts reports the first three in either form. */
function unnotedOptions({ args }: Worker): string[] {
  const ofVariables = SHARED_OPTIONS.map(({ option }) => option).filter(
    (option) => option !== "member" && args?.options[option] === undefined,
  );
  return ["service", "architecture", "thumbprint", ...ofVariables];
}

/** Whether the worker removes its unfinished disk, because no retry can succeed. */
export function cleansUpAfter(error: unknown, mode: Worker["mode"], request: ImportRequest | undefined): boolean {
  // A web page may be a network's sign-in page, which a later run gets past.
  const isWebPage = error instanceof FormatError && error.context.isWebPage === true;
  const isFinal = consequences[errorCode(error)].retry === "terminal" && !isWebPage;
  return isFinal && mode.cleansUp === true && request?.options.resume !== true;
}

export function blankInto(openTarget: () => AnyTarget, size: number, worker: Worker): Import {
  const { engine, log, signal } = worker;
  const warnings = new Warnings(worker.mode.audience);
  logWarnings(warnings, worker);
  const options: RunOptions = {
    ...engine,
    threads: 1,
    format: "raw",
    member: undefined,
    archives: false,
    verify: false,
    digest: false,
    strict: false,
    finalSize: () => size,
    checksum: undefined,
    spillFolder: undefined,
    warnings,
    onPhase: (phase) => log.info("phase started", { phase }),
  };
  return importOf({ source: blankSource(size), target: openTarget(), reopenTarget: openTarget }, options, signal);
}

function policyOf(
  source: Source,
  { volume, base, config, log, mode }: ImportSettings,
  spill: WorkerSpill,
  requireFit: typeof requireRoom,
): Policy {
  let diskSize = Infinity;
  return {
    // CDI too refuses a selected layer that is a tar.
    keepsTar: mode.keepsTar === true && config.layer === undefined,
    finalSize(virtualSize) {
      if (base !== undefined) {
        base.requireSize(virtualSize);
        return (diskSize = virtualSize);
      }
      requireFit(virtualSize, volume);
      diskSize = finalDiskSize(virtualSize, volume);
      return diskSize;
    },
    // The source's last sector may turn out to be part of the disk.
    checkRoom: (leastSize, known) => requireFit(leastSize, volume, known === "exactly" ? "at least" : known),
    onPhase: (phase) => log.info("phase started", { phase }),
    spillFolder() {
      // A restart, with scratch space or with range requests, wastes least at the start of the download. So a worker
      // that can restart assumes the worst: a full disk, and the whole image spilled.
      const canGetScratch = mode.refuseScratch === undefined && config.source !== "upload";
      const canRestart = canGetScratch || source.download?.mayHaveRanges === true;
      return spill.folder(diskSize + (source.size ?? diskSize), canRestart);
    },
  };
}

function logSource({ transport, download }: Source, { config, log }: ImportSettings): void {
  if (transport !== undefined) log.info("transport chosen", { transport });
  const contentType = download?.file.representation.contentType ?? "";
  if (config.source === "http" && config.contentType === "kubevirt" && /^\s*text\//i.test(contentType))
    log.warn(contractLines.contentType(plainText(contentType)));
}

/** Logs each note that is announced. @returns logs the other items; notes describe a finished disk */
export function logWarnings(collector: Warnings, { log }: Worker): (failure?: { readonly error: unknown }) => void {
  const logged = new Set<string>();
  const logNote = ({ code, message }: ShownWarning): void => {
    if (!logged.has(message)) log.info("note", { code, text: message });
    logged.add(message);
  };
  collector.onNote = logNote;
  return (failure) => {
    const { warnings, notes } = collector.shown();
    const quoted = failure?.error instanceof Error ? failure.error.message : "";
    for (const { code, message } of unquotedWarnings(warnings, quoted)) log.warn("warning", { code, text: message });
    if (failure === undefined) notes.forEach(logNote);
  };
}

/** Logs the result of a finished import. */
function logReport({ report, source, checksum }: Imported, settings: ImportSettings): void {
  const { config, log } = settings;
  if (report.resumes > 0) log.info("the connection was interrupted and resumed", { times: report.resumes });
  if (checksum !== undefined) log.info(contractLines.checksumPassed(checksum.algorithm, checksum.hex));
  const { wrappers, format, virtualSize, bytesRead, bytesWritten, bytesZeroed, spilledBytes, phases } = report;
  for (const { phase, outcome, seconds } of phases) log.detail(2, "phase finished", { phase, outcome, seconds });
  log.info(unpacksArchive(config) ? "archive unpacked" : "disk written", {
    source: source.name,
    sourceVersion: report.sourceVersion,
    wrappers,
    format,
    virtualSize,
    size: report.size,
    verified: config.options.verify,
    digest: report.digest,
    bytesRead,
    bytesWritten,
    bytesZeroed,
    spilledBytes,
  });
}
