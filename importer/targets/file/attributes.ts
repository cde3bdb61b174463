/**
 * The attributes that decide how a filesystem lays out a disk's file: XFS's extent size hint, and Btrfs's nocow. Both can
 * be changed only while the file is empty.
 *
 * With a hint of 1 MiB, a write of 4 KiB allocates a whole MiB. So a hint that the user has not asked for is set only
 * if the disk would also fit without any holes.
 */
import fs from "node:fs";
import path from "node:path";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { filesystemAt } from "../../system/filesystem.ts";
import { readAttributes, setExtentSizeHint, setNocow } from "../../system/inode-attributes.ts";
import type { InodeAttributes } from "../../system/inode-attributes.ts";
import { deviceNumber } from "../../system/kernel.ts";
import type { Kernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { trace } from "../../system/trace.ts";
import type { Findings } from "../findings.ts";

/** What the user has asked for. As in qemu-img, 0 and false still let the file inherit from its directory. */
export interface FileAttributes {
  readonly extentSizeHint?: number | undefined;
  readonly nocow?: boolean | undefined;
  /** The file then gets no attribute by default: a hint would waste space, and nocow would prevent the sharing. */
  readonly reflink?: boolean | undefined;
}

interface NewFile {
  readonly name: string;
  readonly fd: number;
  /** A file at this path is going to be replaced. */
  readonly finalPath: string;
  readonly kernel: Kernel | undefined;
  readonly findings: Findings;
}

/** qemu-img's default. */
const DEFAULT_HINT = MIB;

/** For the extent tree of a fragmented file, and for what XFS reserves during a write. */
const MARGIN = { share: 0.01, bytes: 16 * MIB };

// linux/magic.h
const XFS = 0x58465342;
const BTRFS = 0x9123683e;

/**
 * Gives an empty file the attributes that were asked for, or else those of the file that it replaces, or else its directory's.
 * @param mostSpace as for `Target.begin`
 * @returns whether the file got a hint that neither the user nor the directory asks for
 * @throws errors of node:fs
 */
export function chooseAttributes(file: NewFile, asked: FileAttributes, mostSpace: number): boolean {
  const { name, fd, finalPath, kernel, findings } = file;
  if (kernel === undefined) return false;
  const { type, free } = orUndefined(() => filesystemAt(path.dirname(finalPath))) ?? { type: 0, free: 0 };
  const isAsked = Boolean(asked.extentSizeHint) || asked.nocow === true;
  if (type !== XFS && type !== BTRFS && !isAsked) return false;
  const old = attributesAt(finalPath, kernel);
  // What an unreadable directory passes on shows in the new file.
  const folder = attributesAt(path.dirname(finalPath), kernel) ?? readAttributes(fd, kernel);
  const inherited = folder.extentSizeHint;
  const wanted = asked.extentSizeHint ?? (old?.extentSizeHint || inherited || DEFAULT_HINT);
  const isOptional = asked.extentSizeHint === undefined && wanted !== inherited;
  const needed = mostSpace * (1 + MARGIN.share) + MARGIN.bytes + wanted;
  const shares = asked.reflink === true;
  const isLeftOut = isOptional && (shares || type !== XFS || needed > free || hasQuota(fd, kernel));
  const hint = (isLeftOut ? 0 : wanted) || inherited;
  const nocow = (asked.nocow ?? (old?.nocow === true && !shares)) || folder.nocow;
  // Both are set in any case, since an emptied partial file still has an earlier run's attributes.
  setExtentSizeHint(fd, hint, kernel);
  setNocow(fd, nocow, kernel);
  if (type === XFS)
    trace(`extent size hint: ${hint}${isLeftOut && !shares ? ", since room for another is not certain" : ""}`);
  const noteLost = (what: string): void => {
    const why = shares ? "since it is to share blocks with the image" : "with which the disk may not fit";
    findings.add("note", { code: "TARGET_NOTE", message: `${name} does not keep its ${what}, ${why}` });
  };
  if (isLeftOut && wanted === old?.extentSizeHint) noteLost(`extent size hint of ${wanted} bytes`);
  if (!nocow && asked.nocow === undefined && old?.nocow === true) noteLost("nocow attribute");
  return isOptional && !isLeftOut;
}

/** What `chooseAttributes` returns, for the partial file of an earlier run. */
export function hasOptionalHint({ fd, finalPath, kernel }: NewFile, asked: FileAttributes): boolean {
  if (kernel === undefined) return false;
  const inherited = attributesAt(path.dirname(finalPath), kernel)?.extentSizeHint;
  return ![0, inherited, asked.extentSizeHint].includes(readAttributes(fd, kernel).extentSizeHint);
}

/** Reports what was asked for in vain. A target that is no file has no `fd`. */
export function reportUnmet(
  { name, findings, fd, kernel }: Pick<NewFile, "name" | "findings"> & Partial<NewFile>,
  { extentSizeHint = 0, nocow = false }: FileAttributes,
): void {
  if (extentSizeHint === 0 && !nocow) return;
  const actual = fd === undefined ? undefined : kernel && readAttributes(fd, kernel);
  if (extentSizeHint > 0 && extentSizeHint !== actual?.extentSizeHint) {
    findings.unmetOption(
      `${name} did not get the extent size hint, which needs a new file on XFS, and whole blocks up to half an allocation group`,
    );
  }
  if (nocow && actual?.nocow !== true)
    findings.unmetOption(`${name} did not get nocow, which needs a new file on Btrfs`);
}

/**
 * Under a quota, the free space proves nothing. statfs ignores the limits of users and groups, and may report a
 * project's limit even if the filesystem has less left.
 */
function hasQuota(fd: number, kernel: Kernel): boolean {
  if (readAttributes(fd, kernel).project !== 0) return true;
  const device = deviceNumber(fs.fstatSync(fd).dev);
  const mounts = orUndefined(() => fs.readFileSync("/proc/self/mountinfo", "latin1")) ?? "";
  return mounts.split("\n").some((line) => line.split(" ")[2] === device && /,(?:usr|grp)quota\b/.test(line));
}

function attributesAt(name: string, kernel: Kernel): InodeAttributes | undefined {
  const fd = orUndefined(() => fs.openSync(osPath(name), fs.constants.O_RDONLY | fs.constants.O_NONBLOCK));
  if (fd === undefined) return undefined;
  try {
    return readAttributes(fd, kernel);
  } finally {
    fs.closeSync(fd);
  }
}

/** No import fails because its attributes cannot be chosen. */
function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
