/**
 * Detects a disk that is smaller than requested because its filesystem had less room, so that the controller can say so.
 */
import fs from "node:fs";
import { unpacksArchive } from "../contract/config.ts";
import type { WorkerConfig } from "../contract/config.ts";
import { usableSpace } from "../contract/target-size.ts";
import type { Volume } from "../contract/target-size.ts";
import type { WorkerPaths } from "./paths.ts";
import { diskPath } from "./worker-target.ts";

/** @returns the disk's size in that case */
export function shortDiskSize(volume: Volume, paths: WorkerPaths, config: WorkerConfig): number | undefined {
  if (!config.ownController || unpacksArchive(config) || volume.kind === "block" || volume.requested === undefined)
    return undefined;
  const { size } = fs.statSync(diskPath(volume.kind, paths, config));
  return size < usableSpace(volume.overhead, volume.requested) ? size : undefined;
}
