/**
 * The worker's target: disk.img on a filesystem volume, the whole block volume, or the volume's directory for an archive.
 */
import path from "node:path";
import { unpacksArchive, type WorkerConfig } from "../../contract/config.ts";
import { UsageError } from "../../errors.ts";
import { openDirectoryTarget, type AnyTarget } from "../../extract/directory-target.ts";
import { loadKernel } from "../../system/kernel.ts";
import type { Volume } from "../../contract/target-size.ts";
import { openExistingDisk } from "../../targets/existing-disk.ts";
import { reportUnmet } from "../../targets/file/attributes.ts";
import { openFileTarget } from "../../targets/file/open-file.ts";
import { openBlockDevice } from "../../targets/device/open-device.ts";
import { pathsBeside, type ProgressPaths } from "../../targets/progress-paths.ts";
import type { BaseTarget, Owned, Target } from "../../targets/target.ts";
import { DISK_NAME, type WorkerPaths } from "../paths.ts";
import type { Worker } from "../worker.ts";

/** The disk is group-writable, because the virtual machine runs as another user in the same group. */
const DISK_MODE = 0o660;

/** The path to show and to sync. For an archive it is the data directory. */
export function diskPath(kind: Volume["kind"], paths: WorkerPaths, config: WorkerConfig): string {
  if (unpacksArchive(config)) return paths.data;
  return kind === "block" ? paths.device : path.join(paths.data, DISK_NAME);
}

/** The next pod may see the same block volume under another device number, so the names do not contain that. */
export function workerProgressPaths(kind: Volume["kind"], paths: WorkerPaths): ProgressPaths | undefined {
  const folder = kind === "block" ? paths.state : paths.data;
  return folder === undefined ? undefined : pathsBeside(path.join(folder, DISK_NAME));
}

/** @throws TargetError */
export function openWorkerTarget(
  kind: Volume["kind"],
  worker: Worker,
  config: WorkerConfig,
  resume = false,
  aborted?: BaseTarget,
  savesSpace = false,
): AnyTarget {
  if (!unpacksArchive(config)) return openWorkerDisk(kind, worker, config, resume, aborted, savesSpace);
  const { paths, mode, log } = worker;
  if (kind === "filesystem") return openDirectoryTarget(paths.data, mode.volumePolicy.isNew, (text) => log.warn(text));
  throw new UsageError("cannot unpack an archive to a block volume", {
    remedy: "Use a PVC with volumeMode Filesystem.",
  });
}

/** The disk that earlier stages have left, for a delta. @throws TargetError */
export function openCopiedDisk(kind: Volume["kind"], { paths }: Worker, config: WorkerConfig): Owned<Target> {
  const options = { preallocate: config.preallocation, direct: config.directIo, kernel: loadKernel() };
  return openExistingDisk(diskPath(kind, paths, config), options);
}

/** @throws TargetError */
export function openWorkerDisk(
  kind: Volume["kind"],
  { paths, mode, args }: Worker,
  config: WorkerConfig,
  resume = false,
  aborted?: BaseTarget,
  savesSpace = false,
): Owned<Target> {
  const target = diskPath(kind, paths, config);
  const kernel = loadKernel();
  const { isNew, overwrites } = mode.volumePolicy;
  const common = { preallocate: config.preallocation ? "falloc" : "off", direct: config.directIo, kernel } as const;
  const attributes = { extentSizeHint: args?.options.extentSizeHint, nocow: args?.options.nocow };
  if (kind === "block") {
    const zeros = { assumeZero: false, unwrittenIsZero: config.unwrittenIsZero, aborted };
    // A controller's state directory ends with its pod, so the default name suffices there.
    const checkpointFile = args?.options.resume ? workerProgressPaths(kind, paths)?.checkpoint : undefined;
    const device = openBlockDevice(target, {
      ...common,
      ...zeros,
      checkpointFile,
      isOwnVolume: isNew,
      force: overwrites && !isNew,
      stateFolder: resume ? paths.state : undefined,
    });
    reportUnmet(device, attributes);
    return device;
  }
  return openFileTarget(target, target, {
    ...common,
    ...attributes,
    savesSpace,
    force: overwrites,
    mayRepeat: overwrites && !isNew,
    resume,
    mode: DISK_MODE,
    owner: undefined,
  });
}
