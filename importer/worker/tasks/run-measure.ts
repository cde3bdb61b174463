/**
 * Measures an import's disk. It runs the real import code without a target, so that it selects the same disk as the
 * import will, and stops as soon as the size is known. IMPORTER_IMAGE_SIZE is a limit: a larger result may be only a
 * lower bound.
 */
import { importSource, type Policy } from "../../api/import-source.ts";
import { requireSource } from "../../contract/validate-config.ts";
import { EXIT_OK, errorCode, workerExit } from "../../contract/outcome.ts";
import type { TerminationMessage } from "../../contract/termination.ts";
import { UsageError } from "../../errors.ts";
import { systemClock } from "../../http/timing/clock.ts";
import { probeOverlay } from "../../processor/overlays/overlay.ts";
import type { Source } from "../../sources/source.ts";
import { Resources } from "../../system/resources.ts";
import { NULL_TARGET, openNullTarget } from "../../targets/null.ts";
import { workerCall } from "../source/worker-call.ts";
import { makeDoneFile, waitForReadyFile } from "../source/ready-file.ts";
import type { Worker } from "../worker.ts";
import { readImportRequest, type ImportRequest } from "../request.ts";

/** The length of the first range request. This much of an image contains the headers of most formats. */
const START_LENGTH = 256 * 1024;

class SizeFound extends Error {
  readonly size: number;

  constructor(size: number) {
    super("the size is known");
    this.size = size;
  }
}

export async function runMeasure(worker: Worker): Promise<TerminationMessage> {
  const config = readImportRequest(worker);
  let restarts = false;
  try {
    const size = await measure(worker, config);
    worker.log.info("measured the disk", { size });
    return { message: String(size) };
  } catch (error) {
    restarts = workerExit(errorCode(error), true) !== EXIT_OK;
    throw error;
  } finally {
    if (config.doneFile !== undefined && !restarts) makeDoneFile(config.doneFile);
  }
}

async function measure(worker: Worker, config: ImportRequest): Promise<number> {
  const { engine, signal, mode } = worker;
  const kind = requireSource(config);
  if (kind === "none") throw new UsageError("a blank disk cannot be measured");
  const { readyFile, imageSize: limit = Infinity } = config;
  const servedName = readyFile === undefined ? undefined : await waitForReadyFile(readyFile, systemClock, signal, true);
  await using resources = new Resources();
  const { call, source, options } = workerCall(worker, config, {
    kind,
    resources,
    servedName,
    firstLength: START_LENGTH,
  });
  const newest = options.overlays?.at(-1);
  if (newest !== undefined)
    return (await probeOverlay(() => call.open(String(newest)), engine, signal, call.warnings)).virtualSize;

  // A volume of a cut disk's size would be too small for the corrected image.
  const found = (size: number): SizeFound => {
    call.warnings.check(options);
    return new SizeFound(size);
  };
  const policy = ({ size }: Source): Policy => ({
    keepsTar: mode.keepsTar === true,
    spillFolder: undefined,
    finalSize(virtualSize) {
      // A stream of unknown size is asked how far it grows at least.
      if (virtualSize === 0) return 0;
      throw found(virtualSize);
    },
    checkRoom(leastSize, known) {
      if (known === "exactly") throw found(size ?? leastSize);
      if (leastSize > limit) throw new SizeFound(leastSize);
    },
  });
  try {
    const { report } = await importSource(call, {
      source,
      options: { ...options, checksum: undefined },
      targetName: NULL_TARGET,
      openTarget: () => openNullTarget(),
      policy,
      run: (running) => running.run(),
    });
    return report.virtualSize;
  } catch (error) {
    if (error instanceof SizeFound) return error.size;
    throw error;
  }
}
