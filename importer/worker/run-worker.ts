/**
 * One run of the worker: it reads the environment, writes a disk to the volume, and produces a termination message and
 * an exit status.
 *
 * The order of the steps follows CDI. This module never exits the process, and accesses it only through its parameters.
 */
import { secretsOf, tlsProfileOf, unpacksArchive } from "../contract/config.ts";
import { diskWarningsOf } from "../contract/disk-warnings.ts";
import { refuseContentType, refuseUnknownSelectors, refuseUnusedSelector } from "../contract/validate-config.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import type { FailureSite, WorkerStep } from "../contract/failure-text.ts";
import { errorCode, EXIT_OK } from "../contract/outcome.ts";
import { blankDiskSize, requireRoom, sizeWarning, type Volume } from "../contract/target-size.ts";
import { blankEnding, keptEnding, scratchEnding, successEnding, type Ending } from "../contract/termination.ts";
import { reportableThroughput } from "../contract/throughput.ts";
import { ScratchNeeded } from "../engine/stream/spill-file.ts";
import { UsageError } from "../errors.ts";
import { systemClock } from "../http/timing/clock.ts";
import type { PhaseRecord } from "../phases.ts";
import type { Import } from "../processor/overlays/chain-import.ts";
import type { Report } from "../processor/report.ts";
import type { Usage } from "../processor/usage.ts";
import type { SourceTypeName } from "../sources/registry.ts";
import { Resources } from "../system/resources.ts";
import type { AnyTarget } from "../extract/directory-target.ts";
import { diskFirmware } from "./volume/disk-firmware.ts";
import { diskFit } from "./volume/disk-fit.ts";
import { fetchLabels, labelReader } from "./source/image-labels.ts";
import { blankInto, cleansUpAfter, importInto } from "./import-image.ts";
import type { Call } from "../api/call.ts";
import { logProgress } from "./progress-log.ts";
import { startMetricsServer, type Delays, type MetricsServer } from "./metrics-server.ts";
import { workerCall } from "./source/worker-call.ts";
import { openMountedImage } from "./source/mounted-image.ts";
import { overlayUrls } from "./source/overlay-urls.ts";
import { makeDoneFile, waitForReadyFile } from "./source/ready-file.ts";
import { unusedSettings } from "./modes/unused-settings.ts";
import { readImportRequest, requestedSourceType, type ImportRequest } from "./request.ts";
import { baseDiskOf, finishedStage, isDelta } from "./stages.ts";
import { checkVolume, dataOn, VolumeKept } from "./volume/used-volume.ts";
import { syncDisk } from "./volume/sync-disk.ts";
import { writeTerminationLog } from "./termination-log.ts";
import { probeVolume, removeLeftovers, volumeKind } from "./volume/volume.ts";
import { diskPath, openCopiedDisk, openWorkerTarget } from "./volume/worker-target.ts";
import type { Worker } from "./worker.ts";
import { WHOLE_COPY_CAUSES } from "../contract/waits.ts";

export interface WorkerEnd {
  readonly exit: number;
  /** The phases that ran; empty if none did. */
  readonly phases: readonly PhaseRecord[];
}

/** Reports failures through the exit status instead of throwing. */
export async function runWorker(worker: Worker): Promise<WorkerEnd> {
  for (const warning of worker.mode.warnings ?? []) worker.log.warn(warning);
  const run = new WorkerRun(worker);
  const metrics = serveMetrics(worker, run);
  let ending: Ending;
  try {
    ending = await run.run();
  } catch (error) {
    ending = run.failed(error);
  }
  const exit = run.reportEnding(ending);
  await (await metrics)?.close();
  return { exit, phases: run.phases };
}

/**
 * Starts the metrics server, and only logs a failure to start. The import neither waits for the server nor needs it.
 */
export async function serveMetrics(
  { env, paths, log, mode }: Worker,
  run: Pick<WorkerRun, "progress"> & Partial<Pick<WorkerRun, "usage" | "delays">>,
  { isClone = false } = {},
): Promise<MetricsServer | undefined> {
  if (mode.servesMetrics?.(env) === false) return undefined;
  try {
    return await startMetricsServer({
      port: paths.metricsPort,
      ownerUid: env["OWNER_UID"] || undefined,
      isClone,
      tlsProfile: tlsProfileOf(env),
      progress: () => run.progress,
      usage: run.usage,
      delays: run.delays,
    });
  } catch (error) {
    log.error("cannot start the metrics server", error, { port: paths.metricsPort });
    return undefined;
  }
}

class WorkerRun {
  readonly #worker: Worker;
  #stage: WorkerStep = "start-up";
  #request: ImportRequest | undefined;
  #import: Import | undefined;
  #call: Call | undefined;

  constructor(worker: Worker) {
    this.#worker = worker;
  }

  get phases(): readonly PhaseRecord[] {
    return this.#import?.phases ?? [];
  }

  get progress(): { readonly done: number; readonly total: number | undefined } {
    return this.#import?.progress ?? { done: 0, total: undefined };
  }

  readonly usage = (): Usage | undefined => this.#import?.usage();

  readonly delays = (): Delays => ({
    serverPause: this.#call?.serverPause,
    wait: this.#call?.wait,
    wholeCopyCause: this.#call?.warnings.all.find(({ code }) => code in WHOLE_COPY_CAUSES)?.code,
  });

  async run(): Promise<Ending> {
    const { env, paths, log, mode } = this.#worker;
    const request = readImportRequest(this.#worker);
    this.#request = request;
    log.hide(secretsOf(request));
    const kind = volumeKind(paths);
    refuseContentType(request);
    refuseUnknownSelectors(env);
    refuseUnusedSelector(env, request);
    if (mode.warnsOfUnusedSettings)
      for (const text of unusedSettings(this.#worker, { ...request, volume: kind })) this.#warn(text);
    if (!isDelta(request)) checkVolume(kind, this.#worker, request);
    this.#removeLeftovers(kind, request);
    const volume = probeVolume(kind, paths, request, mode.volumePolicy.overwrites && !mode.volumePolicy.isNew);
    const warning =
      unpacksArchive(request) || isDelta(request) ? undefined : sizeWarning(volume, request.source === "none");
    if (warning !== undefined) this.#warn(warning);
    this.#stage = "choice";
    const source = requestedSourceType(request, mode);
    // A malformed list of overlays is refused before any wait, and also for a blank disk.
    const overlays = overlayUrls(request);
    log.info("import started", { source, volume: kind });
    return source === "none"
      ? await this.#makeBlank(volume, request)
      : await this.#importImage(source, volume, request, overlays);
  }

  /** Logs what ended the run early, and maps it to an ending. */
  failed(caught: unknown): Ending {
    const { paths, log, mode } = this.#worker;
    if (caught instanceof VolumeKept) {
      log.info("kept what the volume holds, and imported nothing", { text: caught.message });
      return keptEnding();
    }
    const error = (caught instanceof ScratchNeeded && mode.refuseScratch?.(caught, paths.scratch)) || caught;
    if (error instanceof ScratchNeeded) {
      log.info("scratch space is required, but none is mounted", { reason: error.message });
      return scratchEnding();
    }
    if (errorCode(error) === "INTERRUPTED") log.warn("interrupted by a signal; cleaned up");
    else log.error("the import failed", error, { stage: this.#stage });
    if (this.#stage !== "start-up" && cleansUpAfter(error, mode, this.#request)) this.#removePartialDisk();
    return mode.failure(error, this.#site(), this.#secrets);
  }

  /** Writes the done file and the termination message. @returns the exit status */
  reportEnding({ exit, message, droppedLabels }: Ending): number {
    const { log, paths, mode } = this.#worker;
    if (exit === EXIT_OK) this.#writeDoneFile();
    if (droppedLabels.length > 0)
      log.warn("dropped labels that do not fit in the termination message", { keys: droppedLabels });
    if (message !== undefined) log.info("termination message", { text: message });
    try {
      writeTerminationLog(paths.terminationLog, message);
      return exit;
    } catch (error) {
      log.error("cannot write the termination message", error, { path: paths.terminationLog });
      return exit === EXIT_OK ? mode.exitWithoutMessage : exit;
    }
  }

  /** Whether a failed import keeps its partial disk. A checkpoint covers one image, so overlays exclude that. */
  #resumes(kind: Volume["kind"], request: ImportRequest): boolean {
    const isOneImage =
      request.source !== "none" &&
      !unpacksArchive(request) &&
      (request.overlays ?? request.options.overlays) === undefined;
    return isOneImage && (request.options.resume === true || this.#worker.mode.resumesOn.includes(kind));
  }

  #removeLeftovers(kind: Volume["kind"], request: ImportRequest): void {
    const { paths, log, mode } = this.#worker;
    const keepsDisk = !mode.volumePolicy.isNew || unpacksArchive(request) || request.checkpoint.previous !== undefined;
    for (const path of removeLeftovers(paths, {
      keepsDisk,
      resumes: this.#resumes(kind, request),
      keepsCopy: request.source === "none" ? false : request.options.resume,
      needed: request.imageSize,
    }))
      log.info("removed a leftover of an earlier attempt", { path });
  }

  /** For a setting that cannot be honoured. @throws UsageError in strict mode, if the user and not a controller chose it */
  #warn(message: string): void {
    if (this.#request?.options.strict === true && this.#worker.mode.warnsOfUnusedSettings === true)
      throw new UsageError(message, { remedy: advise`Without ${OPTION.strict} this is a warning.` });
    this.#worker.log.warn(message);
  }

  #removePartialDisk(): void {
    try {
      removeLeftovers(this.#worker.paths, { keepsDisk: true, needed: 0 });
    } catch (error) {
      this.#worker.log.error("cannot remove the partial disk", error);
    }
  }

  async #makeBlank(volume: Volume, request: ImportRequest): Promise<Ending> {
    const { mode } = this.#worker;
    this.#stage = "blank";
    // Under a controller a block volume is new, so only preallocation zeroes it.
    const size = blankDiskSize(volume, request.preallocation || !mode.volumePolicy.isNew, request.imageSize);
    if (volume.kind === "block" && size === 0) return blankEnding("block", false);
    if (size === 0) requireRoom(request.imageSize ?? 0, volume);
    this.#import = blankInto(() => this.#openTarget(volume, request), size, this.#worker);
    using _ = logProgress(this.#import, this.#worker);
    this.#finish(volume, request, await this.#import.run());
    return blankEnding(volume.kind, request.preallocation, diskFit(this.#worker, request, "grown"));
  }

  async #importImage(
    sourceType: SourceTypeName,
    volume: Volume,
    request: ImportRequest,
    overlays: readonly string[],
  ): Promise<Ending> {
    const { paths, log, signal, mode } = this.#worker;
    const { readyFile, imageRoot } = request;
    const base = baseDiskOf(volume, paths, request);
    if (readyFile !== undefined) log.info("waiting for the node to pull and serve the image", { readyFile });
    const servedName =
      readyFile === undefined
        ? undefined
        : await waitForReadyFile(readyFile, systemClock, signal, mode.waitsForSidecar);
    await using resources = new Resources();
    this.#stage = "connect";
    const call = workerCall(this.#worker, request, {
      kind: sourceType,
      resources,
      servedName,
      overlays,
      base,
      targetName: diskPath(volume.kind, paths, request),
      // Errors in the stage "connect" get CDI's wording, which would not say which overlay is missing.
      onOpen: (isEndpoint) => (this.#stage = isEndpoint ? "connect" : "choice"),
    });
    this.#call = call.call;
    const openTarget = (aborted?: AnyTarget, savesSpace?: boolean): AnyTarget => {
      this.#stage = "Transfer";
      if (base !== undefined) return openCopiedDisk(volume.kind, this.#worker, request);
      return this.#openTarget(volume, request, aborted, savesSpace);
    };
    const settings = { ...this.#worker, config: request, volume, base };
    // As in CDI, a fault of the mounted image is not one of connecting.
    if (imageRoot !== undefined) this.#stage = "Transfer";
    const input = imageRoot === undefined ? call : { ...call, source: resources.use(openMountedImage(imageRoot)) };
    const { report, source, throughput } = await importInto(openTarget, input, settings, (running) => {
      this.#import = running;
    }).finally(() => (this.#stage = this.#import?.progress.phase ?? this.#stage));
    this.#finish(volume, request, report);
    const labels = await fetchLabels(labelReader(source, request), log, signal);
    const disk = {
      ...diskFit(this.#worker, request, "grown", call.call.warnings.all),
      firmware: diskFirmware(this.#worker, request),
    };
    return (mode.success ?? successEnding)({
      warnings: diskWarningsOf(call.call.warnings.all, mode.audience, this.#secrets),
      preallocationApplied: request.preallocation && !unpacksArchive(request),
      labels,
      ...disk,
      stage: mode.reportsDetails ? finishedStage(request, source, report) : undefined,
      throughput: mode.reportsDetails && throughput ? reportableThroughput(throughput) : undefined,
    });
  }

  #openTarget({ kind }: Volume, request: ImportRequest, aborted?: AnyTarget, savesSpace?: boolean): AnyTarget {
    const target = openWorkerTarget(kind, this.#worker, request, this.#resumes(kind, request), aborted, savesSpace);
    try {
      // Check again now that the target is locked: another pod may have finished while this one was connecting.
      checkVolume(kind, this.#worker, request);
      return target;
    } catch (error) {
      target.abort();
      throw error;
    }
  }

  /** The sidecar serves the image until the done file appears. */
  #writeDoneFile(): void {
    const { doneFile } = this.#request ?? {};
    if (doneFile === undefined) return;
    const failure = makeDoneFile(doneFile);
    if (failure !== undefined) this.#worker.log.error("cannot create the done file", failure, { path: doneFile });
  }

  #finish({ kind }: Volume, request: ImportRequest, { size }: Report): void {
    const { paths, log, mode } = this.#worker;
    this.#stage = "Complete";
    syncDisk(diskPath(kind, paths, request), log);
    const advice = kind === "filesystem" && !unpacksArchive(request) ? mode.sizeAdvice?.(size) : undefined;
    if (advice !== undefined) log.warn(advice, { size });
    if (kind === "block" && mode.volumePolicy.acceptsExisting && dataOn(paths.device) === undefined)
      log.warn("the disk's first MiB is all zeros; until a VM writes there, every start overwrites the volume");
  }

  get #secrets(): readonly string[] {
    return [...(this.#worker.args?.secrets ?? []), ...(this.#request ? secretsOf(this.#request) : [])];
  }

  #site(): FailureSite {
    const { source = "", endpoint = "" } = this.#request ?? {};
    const contentType = this.#request !== undefined && unpacksArchive(this.#request) ? "archive" : "kubevirt";
    return { stage: this.#stage, source, contentType, endpoint };
  }
}
