/**
 * The worker's target: disk.img on a filesystem volume, or the whole block volume. An archive needs no target.
 */
import path from "node:path";
import { unpacksArchive } from "../../contract/config.ts";
import type { WorkerConfig } from "../../contract/config.ts";
import { UsageError } from "../../errors.ts";
import { loadKernel } from "../../system/kernel.ts";
import type { Volume } from "../../contract/target-size.ts";
import { openFileTarget } from "../../targets/file/file.ts";
import { openNullTarget } from "../../targets/null.ts";
import { openBlockDevice } from "../../targets/device/open-device.ts";
import type { Target } from "../../targets/target.ts";
import { DISK_NAME } from "../paths.ts";
import type { WorkerPaths } from "../paths.ts";
import type { Worker } from "../worker.ts";

/** The disk is group-writable, because the virtual machine runs as another user in the same group. */
const DISK_MODE = 0o660;

/** The path to show and to sync. For an archive it is the data directory. */
export function diskPath(kind: Volume["kind"], paths: WorkerPaths, config: WorkerConfig): string {
  if (unpacksArchive(config)) return paths.data;
  return kind === "block" ? paths.device : path.join(paths.data, DISK_NAME);
}

/** @throws TargetError */
export function openWorkerTarget(
  kind: Volume["kind"],
  { paths, mode }: Worker,
  config: WorkerConfig,
  resume = false,
  aborted?: Target,
): Target {
  if (unpacksArchive(config)) return openForTree(kind);
  const target = diskPath(kind, paths, config);
  const kernel = loadKernel();
  const common = { preallocate: config.preallocation ? "falloc" : "off", direct: config.directIo, kernel } as const;
  if (kind === "block") {
    const zeros = { assumeZero: false, unwrittenIsZero: config.unwrittenIsZero, aborted };
    return openBlockDevice(target, { ...common, ...zeros, stateFolder: resume ? paths.state : undefined });
  }
  return openFileTarget(target, target, {
    ...common,
    force: mode.existingDisk !== "refuse",
    resume,
    mode: DISK_MODE,
    owner: undefined,
  });
}

/** An archive is unpacked straight into the directory, so it gets a placeholder target that discards all writes. */
function openForTree(kind: Volume["kind"]): Target {
  if (kind === "filesystem") return openNullTarget();
  throw new UsageError("cannot unpack an archive to a block volume", {
    remedy: "Use a PVC with volumeMode Filesystem.",
  });
}
