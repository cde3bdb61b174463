/**
 * One run of the worker: it reads the environment, writes a disk to the volume, and produces a termination message and
 * an exit status.
 *
 * The order of the steps follows CDI. This module never exits the process, and accesses it only through its parameters.
 */
import {
  audienceOf,
  controllerKnowsChecksums,
  hasOwnController,
  refuseContentType,
  refuseUnknownSelectors,
  reportsTerminalErrors,
  requireSource,
  secretsOf,
  unpacksArchive,
  tlsProfileOf,
} from "../contract/config.ts";
import type { Environment, Standalone, WorkerConfig } from "../contract/config.ts";
import type { FailureSite, Stage } from "../contract/failure-text.ts";
import { errorCode, EXIT_OK } from "../contract/outcome.ts";
import { blankDiskSize, requireRoom, sizeWarning } from "../contract/target-size.ts";
import type { Volume } from "../contract/target-size.ts";
import { blankEnding, failureEnding, scratchEnding, standaloneEnding, successEnding } from "../contract/termination.ts";
import type { Ending } from "../contract/termination.ts";
import { reportableThroughput } from "../contract/throughput.ts";
import { ScratchNeeded } from "../engine/stream/spill-file.ts";
import { systemClock } from "../http/timing/clock.ts";
import type { PhaseRecord } from "../phases.ts";
import type { Chain, Import } from "../processor/overlays/chain-import.ts";
import type { Usage } from "../processor/usage.ts";
import type { Source } from "../sources/source.ts";
import { orInterrupted } from "../system/or-interrupted.ts";
import { Resources } from "../system/resources.ts";
import type { Target } from "../targets/target.ts";
import { diskFirmware } from "./volume/disk-firmware.ts";
import { diskFit } from "./volume/disk-fit.ts";
import { fillDirectory } from "./volume/fill-directory.ts";
import { fetchLabels } from "./source/image-labels.ts";
import { blankInto, importInto, logReport } from "./import-image.ts";
import type { EngineChoice } from "./import-image.ts";
import type { Log } from "./log.ts";
import { startMetricsServer } from "./metrics-server.ts";
import type { MetricsServer } from "./metrics-server.ts";
import { openWorkerSource, probeWorkerOverlays } from "./source/open-worker-source.ts";
import type { ImageSourceKind, WorkerSource } from "./source/open-worker-source.ts";
import { overlayUrls } from "./source/overlay-urls.ts";
import type { WorkerPaths } from "./paths.ts";
import { makeDoneFile, waitForReadyFile } from "./source/ready-file.ts";
import { readSourceConfig } from "./source/source-secret.ts";
import { checkVolume, standaloneEnvironment, standaloneError, standaloneSource } from "./standalone.ts";
import { syncDisk } from "./volume/sync-disk.ts";
import { writeTerminationLog } from "./termination-log.ts";
import { runMeasured } from "./throughput-log.ts";
import type { MeasuredReport } from "./throughput-log.ts";
import { probeVolume, removeLeftovers, volumeKind } from "./volume/volume.ts";
import { diskPath, openWorkerTarget } from "./volume/worker-target.ts";
import { fillStaged } from "./volume/staged-directory.ts";

export interface Worker {
  readonly env: Environment;
  readonly paths: WorkerPaths;
  readonly log: Log;
  /** Aborted by a termination signal. */
  readonly signal: AbortSignal;
  readonly engine: EngineChoice;
  readonly standalone?: Standalone | undefined;
}

/** Used if the termination message cannot be written, so that its absence is not taken for success. */
const EXIT_NO_MESSAGE = 1;

const NO_CONTROLLER =
  "no controller seems to run this worker: without --standalone it deletes an existing disk, and may exit with 0 without a new one";

export interface WorkerEnd {
  readonly exit: number;
  /** The phases that ran; empty if none did. */
  readonly phases: readonly PhaseRecord[];
}

/** Reports failures through the exit status instead of throwing. */
export async function runWorker(worker: Worker): Promise<WorkerEnd> {
  // Both controllers set OWNER_UID, and a standalone worker has a default.
  if (!worker.env["OWNER_UID"] && !hasOwnController(worker.env)) worker.log.warn(NO_CONTROLLER);
  const attempt = new Attempt(worker);
  const metrics = serveMetrics(worker, attempt);
  let ending: Ending;
  try {
    ending = await attempt.run();
  } catch (error) {
    ending = attempt.failed(error);
  }
  const exit = attempt.reportEnding(ending);
  // Wait for the metrics server even if it is still starting: Node.js aborts if it exits while the server's certificate
  // thread is generating the key.
  await (await metrics)?.close();
  return { exit, phases: attempt.phases };
}

/**
 * Starts the metrics server, and only logs a failure to start. The import neither waits for the server nor needs it.
 */
export async function serveMetrics(
  { env, paths, log }: Worker,
  attempt: Pick<Attempt, "progress"> & Partial<Pick<Attempt, "usage">>,
  { isClone = false } = {},
): Promise<MetricsServer | undefined> {
  try {
    return await startMetricsServer({
      port: paths.metricsPort,
      ownerUid: env["OWNER_UID"] || undefined,
      isClone,
      tlsProfile: tlsProfileOf(env),
      progress: () => attempt.progress,
      usage: attempt.usage,
    });
  } catch (error) {
    log.error("cannot start the metrics server", error, { port: paths.metricsPort });
    return undefined;
  }
}

/**
 * Whether a failed import keeps its partial disk for resuming. It does not under other controllers, which may expect an
 * empty volume after a failure, nor with overlays, because a checkpoint covers only one image.
 */
function resumes(config: WorkerConfig): boolean {
  return config.ownController && config.source !== "none" && !unpacksArchive(config) && config.overlays === undefined;
}

class Attempt {
  readonly #worker: Worker;
  #stage: Stage = "start-up";
  #config: WorkerConfig | undefined;
  #attempts: Import | undefined;

  constructor(worker: Worker) {
    this.#worker = worker;
  }

  get phases(): readonly PhaseRecord[] {
    return this.#attempts?.phases ?? [];
  }

  get progress(): { readonly done: number; readonly total: number | undefined } {
    return this.#attempts?.progress ?? { done: 0, total: undefined };
  }

  readonly usage = (): Usage | undefined => this.#attempts?.usage();

  async run(): Promise<Ending> {
    const { paths, log, standalone } = this.#worker;
    const env = standalone ? standaloneEnvironment(this.#worker.env) : this.#worker.env;
    const config = { ...readSourceConfig({ env, paths, log }), standalone };
    this.#config = config;
    log.hide(secretsOf(config));
    const kind = volumeKind(paths);
    refuseContentType(config);
    refuseUnknownSelectors(env);
    if (standalone) checkVolume(kind, paths, config);
    this.#removeLeftovers(config);
    const volume = probeVolume(kind, paths, config);
    const warning = sizeWarning(volume, config.source === "none");
    if (warning !== undefined) log.warn(warning);
    this.#stage = "choice";
    const source = standalone ? standaloneSource(config) : requireSource(config);
    const overlays = overlayUrls(config);
    log.info("import started", { source, volume: kind });
    return source === "none"
      ? await this.#makeBlank(volume, config)
      : await this.#import(source, overlays, volume, config);
  }

  /** Logs an error and maps it to an ending. */
  failed(caught: unknown): Ending {
    const { env, paths, log, standalone } = this.#worker;
    const error = standalone ? standaloneError(caught, paths) : caught;
    if (error instanceof ScratchNeeded) {
      log.info("scratch space is required, but none is mounted", { reason: error.message });
      return scratchEnding();
    }
    const secrets = this.#config === undefined ? [] : secretsOf(this.#config);
    // A rejected login is reported as terminal even if DECANT_RESTART_ERRORS asks for a restart after every error. Each
    // restart would repeat the wrong password, which could lock the account.
    const ownController = errorCode(error) === "SOURCE_LOGIN" ? hasOwnController(env) : reportsTerminalErrors(env);
    const knowsChecksums = controllerKnowsChecksums(env);
    const ending = standalone
      ? standaloneEnding(error, secrets)
      : failureEnding(error, this.#site(), { ownController, knowsChecksums, secrets });
    if (errorCode(error) === "INTERRUPTED") log.warn("interrupted by a signal; cleaned up");
    else log.error("the import failed", error, { stage: this.#stage });
    return ending;
  }

  /** Writes the done file and the termination message. @returns the exit status */
  reportEnding({ exit, message, droppedLabels }: Ending): number {
    const { log, paths, standalone } = this.#worker;
    if (exit === EXIT_OK) this.#writeDoneFile();
    if (droppedLabels.length > 0)
      log.warn("dropped labels that do not fit in the termination message", { keys: droppedLabels });
    if (message !== undefined) log.info("termination message", { text: message });
    try {
      writeTerminationLog(paths.terminationLog, message);
      return exit;
    } catch (error) {
      log.error("cannot write the termination message", error, { path: paths.terminationLog });
      return exit === EXIT_OK && !standalone ? EXIT_NO_MESSAGE : exit;
    }
  }

  #removeLeftovers(config: WorkerConfig): void {
    const { paths, log } = this.#worker;
    const keepsDisk =
      config.standalone !== undefined || unpacksArchive(config) || config.checkpoint.previous !== undefined;
    for (const path of removeLeftovers(paths, { keepsDisk, resumes: resumes(config), needed: config.imageSize }))
      log.info("removed a leftover of an earlier attempt", { path });
  }

  async #makeBlank(volume: Volume, config: WorkerConfig): Promise<Ending> {
    const { paths, engine, log, signal } = this.#worker;
    this.#stage = "blank";
    // Under a controller a block volume is new, so only preallocation zeroes it.
    const size = blankDiskSize(volume, config.preallocation || config.standalone !== undefined, config.imageSize);
    if (volume.kind === "block" && size === 0) return blankEnding("block", false);
    if (size === 0) requireRoom(config.imageSize ?? 0, volume);
    const settings = { config, volume, paths, engine, log };
    this.#attempts = blankInto(() => this.#openTarget(volume, config), size, settings, signal);
    await this.#attempts.run();
    this.#sync(volume, config);
    return blankEnding(volume.kind, config.preallocation, diskFit(paths, config, "grown"));
  }

  async #import(kind: ImageSourceKind, urls: readonly string[], volume: Volume, config: WorkerConfig): Promise<Ending> {
    const { env, paths, engine: decoding, log, signal } = this.#worker;
    const { readyFile, ownController } = config;
    if (readyFile !== undefined) log.info("waiting for the node to pull and serve the image", { readyFile });
    const servedName =
      readyFile === undefined ? undefined : await waitForReadyFile(readyFile, systemClock, signal, ownController);
    await using resources = new Resources();
    const options = { config, servedName, env, decoding, signal, log, resources };
    // Check the overlays before the stage becomes "connect". Errors in that stage get CDI's wording, which would not
    // say which file is missing.
    const overlays = await probeWorkerOverlays(kind, urls, options, decoding);
    this.#stage = "connect";
    const open = (): Promise<WorkerSource> =>
      orInterrupted(openWorkerSource(kind, options), signal, ({ source }) => source.close());
    const opened = await open();
    const transfer = (directory = paths.data): Promise<MeasuredReport> =>
      this.#transfer(
        opened.source,
        { overlays, reopenBase: async () => (await open()).source },
        volume,
        config,
        directory,
      );
    // If unpacking an archive fails, its files are removed. Otherwise they would mix with those of the next
    // archive, which is unpacked onto the same volume once the user has corrected the source.
    const fillsDirectory = audienceOf(config) !== "worker" && unpacksArchive(config) && volume.kind === "filesystem";
    const fill = config.standalone ? fillStaged : fillDirectory;
    const { notes, throughput } = await (fillsDirectory ? fill(paths.data, transfer) : transfer());
    this.#sync(volume, config);
    const labels = await fetchLabels(opened.labels, log, signal);
    const disk = { ...diskFit(paths, config, "grown", notes), firmware: diskFirmware(paths, config) };
    return successEnding({
      preallocationApplied: config.preallocation && !unpacksArchive(config),
      labels,
      ...disk,
      throughput: ownController ? reportableThroughput(throughput) : undefined,
    });
  }

  async #transfer(
    source: Source,
    chain: Chain,
    volume: Volume,
    config: WorkerConfig,
    data: string,
  ): Promise<MeasuredReport> {
    const { paths, engine, log, signal } = this.#worker;
    this.#stage = "Transfer";
    const settings = { config, volume, paths: { ...paths, data }, engine, log };
    this.#attempts = importInto(
      (aborted) => this.#openTarget(volume, config, aborted),
      source,
      settings,
      signal,
      chain,
    );
    try {
      const report = await runMeasured(this.#attempts, config, log);
      logReport(report, source, config, log);
      return report;
    } finally {
      this.#stage = this.#attempts.progress.phase;
    }
  }

  #openTarget({ kind }: Volume, config: WorkerConfig, aborted?: Target): Target {
    const { paths } = this.#worker;
    const target = openWorkerTarget(kind, paths, config, resumes(config), aborted);
    try {
      // Check again now that the target is locked: another pod may have finished while this one was connecting.
      if (config.standalone) checkVolume(kind, paths, config);
      return target;
    } catch (error) {
      target.abort();
      throw error;
    }
  }

  /** The sidecar serves the image until the done file appears. */
  #writeDoneFile(): void {
    const { doneFile } = this.#config ?? {};
    if (doneFile === undefined) return;
    const failure = makeDoneFile(doneFile);
    if (failure !== undefined) this.#worker.log.error("cannot create the done file", failure, { path: doneFile });
  }

  #sync({ kind }: Volume, config: WorkerConfig): void {
    const { paths, log } = this.#worker;
    this.#stage = "Complete";
    syncDisk(diskPath(kind, paths, config), log);
  }

  #site(): FailureSite {
    const { source = "", endpoint = "" } = this.#config ?? {};
    const contentType = this.#config !== undefined && unpacksArchive(this.#config) ? "archive" : "kubevirt";
    return { stage: this.#stage, source, contentType, endpoint, leadsWithCause: hasOwnController(this.#worker.env) };
  }
}
