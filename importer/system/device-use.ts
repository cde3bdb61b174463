/**
 * Finds what uses a block device: mounts, swap areas and stacked devices, on it or its partitions.
 */
import fs from "node:fs";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { deviceFolder, deviceNumber, loadKernel } from "./kernel.ts";
import { listOrEmpty, readOrEmpty } from "./kernel-files.ts";

export interface DeviceUse {
  /** A phrase such as `mounted at /data`. */
  readonly state: string;
  /** How to end a use by the kernel, which fuser does not show. */
  readonly release?: string;
}

const { O_EXCL, O_NONBLOCK, O_RDONLY } = fs.constants;

const LOOP_GET_STATUS64 = 0x4c05;
const LOOP_INFO_LENGTH = 232;

const RELEASE_HOLDER =
  "stop that, after whatever lsblk shows on top of it: mdadm --stop for an array, vgchange -an for a volume group, or cryptsetup close";

/**
 * Names the use that has made an exclusive open fail. Returns undefined if none is found.
 * @param rdev from fs.Stats
 */
export function deviceUse(rdev: number): DeviceUse | undefined {
  const folder = deviceFolder(rdev);
  const partitions = partitionFolders(folder);
  const mounted = mountPointOf([deviceNumber(rdev), ...[folder, ...partitions].flatMap(namesOf)]);
  if (mounted !== undefined) return { state: `mounted at ${mounted}` };
  const disk = fs.existsSync(`${folder}/partition`) ? [`${folder}/..`] : [];
  const holders = new Set([folder, ...partitions, ...disk].flatMap(holdersOf));
  if (holders.size > 0) return { state: `part of ${[...holders].join(" and ")}`, release: RELEASE_HOLDER };
  const swap = swapAmong([folder, ...partitions]);
  return swap === undefined ? undefined : { state: "in use as swap space", release: `run swapoff ${swap}` };
}

/** A use that may change this device or file, and keep a part of its data only in memory. A phrase as in `DeviceUse`. */
export function writingUseOf(fd: number): string | undefined {
  const stat = fs.fstatSync(fd);
  const devices = stat.isBlockDevice() ? [deviceFolder(stat.rdev)] : loopsOn(fd);
  if (devices.length === 0) return undefined;
  const mount = mountPointOf(devices.flatMap(withAllAbove).flatMap(namesOf), "rw");
  if (mount !== undefined) return `mounted for writing at ${mount}`;
  // A container may have the device under any name.
  const isClaimed = (folder: string): boolean =>
    !isFree(stat.isBlockDevice() ? `/proc/self/fd/${fd}` : pathOf(folder), true);
  return devices.some((folder) => isClaimed(folder) && mayBeWritten(folder))
    ? "in use, as by a mount that this process cannot see"
    : undefined;
}

/** For a device that is claimed. A read-only mount claims it too, and so does an idle volume group or array. */
function mayBeWritten(folder: string): boolean {
  if (readOrEmpty(`${folder}/ro`) === "1\n" || mountPointOf(namesOf(folder)) !== undefined) return false;
  const holders = holderFolders(folder);
  const above = holders.length > 0 ? holders : partitionFolders(folder);
  const claimed = above.filter((one) => !isFree(pathOf(one), false));
  // Without a holder or a claimed partition, the claim is on the device itself.
  return holders.length + claimed.length === 0 || claimed.some(mayBeWritten);
}

/** The kernel refuses an exclusive open of a device that is mounted in any namespace. @param otherwise if it cannot be asked */
function isFree(device: string, otherwise: boolean): boolean {
  try {
    fs.closeSync(fs.openSync(device, O_RDONLY | O_EXCL | O_NONBLOCK));
    return true;
  } catch (error) {
    return otherwise && (error as NodeJS.ErrnoException).code !== "EBUSY";
  }
}

/** Paths are compared, because `stat` on another loop device's file waits forever if that has lost its server. */
function loopsOn(fd: number): string[] {
  const name = orUndefined(() => fs.readlinkSync(`/proc/self/fd/${fd}`));
  return listOrEmpty("/sys/block")
    .map((device) => `/sys/block/${device}`)
    .filter((folder) => readOrEmpty(`${folder}/loop/backing_file`) === `${name}\n` && mayBeOn(folder, fd));
}

/** In another mount namespace, the same path may lead to another file. */
function mayBeOn(loop: string, fd: number): boolean {
  const device = orUndefined(() => fs.openSync(pathOf(loop), O_RDONLY | O_NONBLOCK));
  if (device === undefined) return true;
  const status = new BigUint64Array(LOOP_INFO_LENGTH / 8);
  loadKernel()?.control(device, LOOP_GET_STATUS64, new Uint8Array(status.buffer));
  fs.closeSync(device);
  const [itsDevice, itsInode] = status;
  const { dev, ino } = fs.fstatSync(fd, { bigint: true });
  return itsInode === 0n || (itsDevice === dev && itsInode === ino);
}

function withAllAbove(folder: string): string[] {
  return [folder, ...[...partitionFolders(folder), ...holderFolders(folder)].flatMap(withAllAbove)];
}

function holderFolders(folder: string): string[] {
  return listOrEmpty(`${folder}/holders`).map((holder) => `/sys/block/${holder}`);
}

/** The `major:minor` of each partition that the kernel knows. @param folder the device's directory in sysfs */
export function partitionsOf(folder: string): string[] {
  return partitionFolders(folder).map(numberOf);
}

function partitionFolders(folder: string): string[] {
  return listOrEmpty(folder)
    .map((name) => `${folder}/${name}`)
    .filter((entry) => fs.existsSync(`${entry}/partition`));
}

function numberOf(folder: string): string {
  return readOrEmpty(`${folder}/dev`).trim();
}

/** What mountinfo may call a device. Btrfs has a number of its own, so only its path is there. */
function namesOf(folder: string): string[] {
  return [numberOf(folder), pathOf(folder), `/dev/mapper/${readOrEmpty(`${folder}/dm/name`).trim()}`];
}

function pathOf(folder: string): string {
  return `/dev/${/^DEVNAME=(.*)$/m.exec(readOrEmpty(`${folder}/uevent`))?.[1]}`;
}

/** The devices that are stacked on this one. lsblk shows a mapped device only by the name in parentheses. */
function holdersOf(folder: string): string[] {
  return listOrEmpty(`${folder}/holders`).map((holder) => {
    const mapped = readOrEmpty(`${folder}/holders/${holder}/dm/name`).trim();
    return mapped === "" ? holder : `${holder} (${mapped})`;
  });
}

/** The path of a swap area on one of these devices. Each line of /proc/swaps starts with such a path. */
function swapAmong(folders: readonly string[]): string | undefined {
  const paths = folders.map(pathOf);
  return readOrEmpty("/proc/swaps")
    .match(/^\S+/gm)
    ?.find((area) => paths.includes(area));
}

/** From /proc/self/mountinfo (proc(5)). A line ends with the device's path and the filesystem's options. */
function mountPointOf(names: readonly string[], mode: "rw" | "" = ""): string | undefined {
  for (const line of readOrEmpty("/proc/self/mountinfo").split("\n")) {
    const fields = line.split(" ");
    const [[, , number, , point = ""], [source, options = ""]] = [fields, fields.slice(-2)];
    if (names.some((name) => name !== "" && (name === number || name === source)) && options.startsWith(mode))
      return unescaped(point);
  }
  return undefined;
}

/** mountinfo escapes spaces and backslashes in octal, as in `\040`. */
function unescaped(text: string): string {
  return text.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
