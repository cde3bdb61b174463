/**
 * Opens a target in its output format: `null:`, a pipe, a block device, or a new or existing file.
 *
 * Symbolic links such as /dev/disk/by-id/… are followed. A linked file is replaced at its real path, so the link stays.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { errnoName, toTargetError, UsageError } from "../errors.ts";
import { loadKernel } from "../system/kernel.ts";
import { absolutePath, osPath, realPath } from "../system/os-path.ts";
import { reportUnmet, type FileAttributes } from "./file/attributes.ts";
import { refuseMissingDevice } from "./file/file-path-checks.ts";
import { openFileTarget } from "./file/open-file.ts";
import { isPlaceholder, targetExists } from "./file/publisher.ts";
import type { RecordOptions } from "./file/record.ts";
import type { LayoutOptions } from "./output/formatted-target.ts";
import { NULL_TARGET, openNullTarget } from "./null.ts";
import { openBlockDevice } from "./device/open-device.ts";
import { refuseUsedDevice } from "./device/used-device.ts";
import { modeOfNewFiles, withinSourceMode } from "./file/file-access.ts";
import { inFormat } from "./output/in-format.ts";
import { chooseOutput, type OutputRequest } from "./output/output.ts";
import { STDOUT_TARGET, type Pipe } from "./pipe.ts";
import type { BareTarget, BaseTarget, Owned, Preallocation, Target } from "./target.ts";
import type { FileSpec } from "./writer/file-storage.ts";
import { isBareDisk } from "../../formats/output/registry.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";

/** Only a flat format can be combined with `preallocate`, and `resume` applies only to a bare disk. */
export interface TargetOptions extends OutputRequest, FileAttributes, Pick<FileSpec, "unflushedBytes"> {
  /** A `scratch` that is undefined stands for the target's directory. */
  readonly layout?: Omit<LayoutOptions, "scratch"> & { readonly scratch?: string | undefined };
  /** Replace a file that has data once the new one is complete, or overwrite a used device. Default: refuse. */
  readonly force?: boolean;
  /** Keep a record with a file. */
  readonly record?: RecordOptions | undefined;
  /** The permission bits of a local source, which limit those of a new file. Asked at the commit. */
  readonly sourceMode?: ((gid: number) => number) | undefined;
  /** Default `off`. On a device `falloc` and `full` both mean that zeros are written and nothing is unmapped. */
  readonly preallocate?: Preallocation;
  /** Bypass the page cache if the target supports it. Default: false. */
  readonly direct?: boolean;
  /** Trust that a device already reads as zeros. Default: false. */
  readonly assumeZero?: boolean;
  /** Trust that a device's storage keeps unwritten ranges zero. Default: false. */
  readonly unwrittenIsZero?: boolean;
  /** The aborted target of the previous attempt, if the import is restarting. */
  readonly aborted?: BaseTarget;
  /** Keep a checkpoint, and resume from an existing checkpoint. */
  readonly resume?: boolean;
  /** The directory for a block device's checkpoint. If unset, an import to a device keeps no checkpoint. */
  readonly stateFolder?: string | undefined;
  /**
   * If false, use only writes and truncation, as when koffi (the FFI package for system calls) is not installed.
   * Default: true.
   */
  readonly kernelCalls?: boolean;
}

const PERMISSION_BITS = 0o777;

/**
 * @throws UsageError if the target exists, is a directory, is in a missing directory or is a missing device;
 *   TargetError TARGET_DENIED, TARGET_BUSY, TARGET_IO
 */
export function openTarget(place: string | Pipe, options: TargetOptions = {}): Owned<Target> {
  const output = chooseOutput(options);
  const { layout = { hasOverlays: false, threads: 1, libraries: "auto" } } = options;
  if (typeof place !== "string" || place === NULL_TARGET) {
    const bare = typeof place === "string" ? openNullTarget() : place.open(options.unflushedBytes === undefined);
    reportUnmet(bare, options);
    return place === NULL_TARGET ? bare : inFormat(bare, output, { ...layout, scratch: layout.scratch ?? os.tmpdir() });
  }
  if (isBareDisk(output.format)) return openRaw(place, options);
  const stat = statTarget(place);
  if (stat?.isBlockDevice() === true) {
    throw new UsageError(`a ${output.format.title} can only be written to a file, and ${place} is a block device`, {
      remedy: "Write a raw disk to the device.",
    });
  }
  const scratch = layout.scratch ?? path.dirname(stat?.isFile() === true ? realPath(place) : absolutePath(place));
  // Other formats have no checkpoints, because their metadata is written last.
  return inFormat(openRaw(place, { ...options, resume: false }), output, { ...layout, scratch });
}

function openRaw(name: string, options: TargetOptions): Owned<BareTarget> {
  if (name === STDOUT_TARGET) {
    // qemu-img would create a file of that name, which is never what the user intends.
    throw new UsageError("this command cannot write to standard output", {
      remedy: "Specify a file or a block device.",
    });
  }
  const kernel = options.kernelCalls === false ? undefined : loadKernel();
  const { preallocate = "off", direct = false, assumeZero = false, force = false, resume = false } = options;
  const stateFolder = resume ? options.stateFolder : undefined;
  const stat = statTarget(name);
  if (stat?.isBlockDevice() === true) {
    if (options.unflushedBytes !== undefined) {
      throw new UsageError(advise`${OPTION.noFlush} applies only to a file, and ${name} is a block device`, {
        remedy: "Omit it: a device is flushed before it becomes bootable.",
      });
    }
    const zeros = { assumeZero, unwrittenIsZero: options.unwrittenIsZero ?? false, aborted: options.aborted };
    const device = openBlockDevice(name, {
      ...zeros,
      preallocate,
      direct,
      stateFolder,
      kernel,
      rereadsPartitions: true,
      force,
    });
    using unused = new DisposableStack();
    unused.defer(() => device.abort());
    if (!force && options.aborted === undefined) refuseUsedDevice(device);
    unused.move();
    reportUnmet(device, options);
    return device;
  }
  const { extentSizeHint, nocow, reflink, savesSpace, reservedSpace, unflushedBytes } = options;
  const attributes = { extentSizeHint, nocow, reflink, savesSpace, reservedSpace, mayRepeat: force };
  const file = { ...attributes, preallocate, force, direct, resume, kernel, unflushedBytes, record: options.record };
  if (stat === undefined) {
    checkFolder(name);
    // `missing/../disk` fails to stat but resolves to `disk`, which may exist, so check the resolved path too.
    const resolved = absolutePath(name);
    const existing = statTarget(resolved);
    if (force && existing?.isFile() === true) return openRaw(resolved, options);
    if (existing !== undefined) throw noFolder(name, undefined);
    refuseMissingDevice(name);
    const usual = modeOfNewFiles(path.dirname(resolved));
    const mode = (gid: number): number => withinSourceMode(usual, options.sourceMode?.(gid));
    return openFileTarget(name, resolved, { ...file, mode, owner: undefined });
  }
  if (stat.isDirectory()) throw new UsageError(`${name} is a directory`, { remedy: "Specify a file in it." });
  if (!stat.isFile()) {
    throw new UsageError(`${name} is neither a file nor a block device`, {
      remedy: `For a pipe, use ${STDOUT_TARGET} and redirect standard output. To discard the output, use ${NULL_TARGET}`,
    });
  }
  if (!force && !isPlaceholder(name)) throw targetExists(name);
  return openFileTarget(name, realPath(name), {
    ...file,
    mode: stat.mode & PERMISSION_BITS,
    owner: { uid: stat.uid, gid: stat.gid },
  });
}

function statTarget(name: string): fs.Stats | undefined {
  try {
    return fs.statSync(osPath(name));
  } catch (error) {
    if (errnoName(error) === "ENOENT") return undefined;
    if (errnoName(error) === "ENOTDIR") throw noFolder(name, error);
    throw toTargetError(error, "stat", name);
  }
}

function checkFolder(name: string): void {
  if (/(?:^|\/)\.{0,2}$/.test(name)) throw new UsageError(`"${name}" is not a file name`);
  // Refuse a dangling symlink anywhere in the path: a `..` after it would resolve to the wrong directory.
  const prefixes = Array.from(name.matchAll(/[^/]+/g), (segment) => name.slice(0, segment.index) + segment[0]);
  const link = prefixes.find(isDangling);
  if (link !== undefined) {
    throw new UsageError(`${link} is a dangling symbolic link`, {
      remedy: "Remove the link, or specify the file directly.",
    });
  }
  if (!fs.existsSync(osPath(path.dirname(absolutePath(name))))) throw noFolder(name, undefined);
}

function isDangling(name: string): boolean {
  const file = absolutePath(name);
  return statTarget(file) === undefined && fs.lstatSync(osPath(file), { throwIfNoEntry: false }) !== undefined;
}

function noFolder(name: string, cause: unknown): UsageError {
  return new UsageError(`the directory ${path.dirname(name)} does not exist`, {
    context: { path: name },
    cause,
  });
}
