/**
 * Opens a block device exclusively, or says what prevents that.
 */
import fs from "node:fs";
import { errnoName, freeTarget, TargetError, toTargetError } from "../../errors.ts";
import { canUseDirectIo } from "../../system/direct-io.ts";
import { deviceNumber } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { BlockDeviceTarget } from "./block-device.ts";
import type { BlockDeviceOptions } from "./device-options.ts";
import { deviceUse, type DeviceUse } from "../../system/device-use.ts";
import { lockTarget } from "../target-locks.ts";
import type { BareTarget, Owned } from "../target.ts";
import { poolZeroesChunks } from "./thin-pool.ts";
import { Warnings } from "../../warnings.ts";

const { O_DIRECT, O_EXCL, O_RDWR } = fs.constants;

/** @throws TargetError TARGET_BUSY (mounted, held by another device, or open in QEMU), TARGET_DENIED, TARGET_IO */
export function openBlockDevice(name: string, options: BlockDeviceOptions): Owned<BareTarget> {
  const warnings = new Warnings();
  const { rdev } = fs.statSync(osPath(name));
  const use = deviceUse(rdev);
  if (use !== undefined) throw busy(name, use, undefined);
  const { fd, direct } = openDescriptor(name, options.direct, warnings);
  try {
    // The exclusive open does not detect QEMU, which opens devices without O_EXCL, so check its locks too.
    lockTarget(fd, name, options.kernel, warnings);
    // Stat the descriptor again, because the path may have been reassigned between the stat and the open.
    const opened = fs.fstatSync(fd).rdev;
    return new BlockDeviceTarget(
      name,
      fd,
      opened,
      { ...withPoolSetting(name, opened, options, warnings), direct },
      warnings,
    );
  } catch (error) {
    fs.closeSync(fd);
    throw toTargetError(error, "get the size of", name);
  }
}

/**
 * Sets `unwrittenIsZero` according to whether the device's thin pool zeroes new chunks, if that can be determined. This
 * overrides what the user has declared.
 */
function withPoolSetting(
  name: string,
  rdev: number,
  options: BlockDeviceOptions,
  warnings: Warnings,
): BlockDeviceOptions {
  const zeroes = poolZeroesChunks(deviceNumber(rdev));
  if (zeroes !== false) return { ...options, unwrittenIsZero: zeroes ?? options.unwrittenIsZero };
  if (options.unwrittenIsZero || options.assumeZero) {
    const message = `the thin pool of ${name} has zeroing turned off, so its holes do not stay zero; writing all of them`;
    warnings.add({ code: "TARGET_NOTE", message });
  }
  const thinAdvice = " The pool has zeroing turned off. After lvchange --zero y VG/POOL, new volumes stay thin.";
  return { ...options, unwrittenIsZero: false, assumeZero: false, thinAdvice };
}

function openDescriptor(name: string, wantsDirect: boolean, warnings: Warnings): { fd: number; direct: boolean } {
  const direct = wantsDirect && canUseDirectIo(warnings);
  try {
    // On a device, O_EXCL fails if it is mounted or another device is stacked on it.
    return { fd: fs.openSync(osPath(name), O_RDWR | O_EXCL | (direct ? O_DIRECT : 0)), direct };
  } catch (error) {
    const errno = errnoName(error);
    if (errno === "EBUSY") throw busy(name, { state: "in use by the system or another process" }, error);
    if (errno === "EINVAL" && direct) {
      const message = `${name} does not support O_DIRECT; writing through the page cache`;
      warnings.add({ code: "TARGET_NOTE", message });
      return openDescriptor(name, false, warnings);
    }
    if (errno === "EACCES" || errno === "EPERM") throw denied(name, error);
    throw toTargetError(error, "open", name);
  }
}

function busy(name: string, { state, release }: DeviceUse, cause: unknown): TargetError {
  return new TargetError("TARGET_BUSY", `${name} is ${state}`, {
    remedy: freeTarget(release),
    context: { path: name },
    cause,
  });
}

function denied(name: string, cause: unknown): TargetError {
  const { uid, gid } = fs.statSync(osPath(name));
  return new TargetError("TARGET_DENIED", `cannot write to the device ${name}: permission denied`, {
    remedy: `It is owned by user ${uid} and group ${gid}: run as that user or group, or change its owner.`,
    context: { path: name, uid, gid },
    cause,
  });
}
