/**
 * Where an import saves its progress: beside a file, or in the state directory for a device.
 */
import fs from "node:fs";
import path from "node:path";
import { absolutePath, osPath, realPath } from "../system/os-path.ts";
import { checkpointPath, copyPath, partialPath } from "./file/partial-file.ts";
import { NULL_TARGET } from "./null.ts";

export interface ProgressPaths {
  /** The unfinished disk, unless it is a device. */
  readonly partial?: string;
  readonly checkpoint: string;
  /** The copy of the download. */
  readonly copy: string;
}

/** @returns undefined if the target has no place for them */
export function progressPaths(target: string, stateFolder: string | undefined): ProgressPaths | undefined {
  if (target === NULL_TARGET) return undefined;
  try {
    const stat = fs.statSync(osPath(target), { throwIfNoEntry: false });
    if (stat?.isBlockDevice() !== true) return pathsBeside(stat ? realPath(target) : absolutePath(target));
    return stateFolder === undefined ? undefined : pathsOfDevice(stateFolder, stat.rdev);
  } catch {
    return undefined; // opening the target reports what is wrong
  }
}

export function pathsBeside(disk: string): ProgressPaths {
  return { partial: partialPath(disk), checkpoint: checkpointPath(disk), copy: copyPath(disk) };
}

export function pathsOfDevice(stateFolder: string, rdev: number): ProgressPaths {
  const name = path.join(stateFolder, `device-${rdev}`);
  return { checkpoint: `${name}.decant-resume`, copy: copyPath(name) };
}
