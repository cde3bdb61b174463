/**
 * The attributes that decide how a filesystem lays out a disk's file: XFS's extent size hint, and Btrfs's nocow. Both can
 * be changed only while the file is empty.
 */
import fs from "node:fs";
import path from "node:path";
import { orUndefined } from "../../../formats/helpers/or-undefined.ts";
import { filesystemAt } from "../../system/filesystem.ts";
import { readAttributes, setExtentSizeHint, setNocow, type InodeAttributes } from "../../system/inode-attributes.ts";
import { deviceNumber, type Kernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { trace } from "../../system/trace.ts";
import type { Warnings } from "../../warnings.ts";
import { chooseHint } from "./extent-size-hint.ts";

/** What the user has asked for. As in qemu-img, a hint of 0 removes an inherited hint, but false leaves an inherited nocow. */
export interface FileAttributes {
  readonly extentSizeHint?: number | undefined;
  readonly nocow?: boolean | undefined;
  /** The file then gets no attribute by default: a hint would waste space, and nocow would prevent the sharing. */
  readonly reflink?: boolean | undefined;
  /** The user has allowed replacing a disk, and so is likely to replace this one too. */
  readonly mayRepeat?: boolean | undefined;
  /** An earlier attempt ran out of space, so the file gets no optional hint. */
  readonly savesSpace?: boolean | undefined;
  /** The bytes to leave for later disks. */
  readonly reservedSpace?: number | undefined;
}

interface NewFile {
  readonly name: string;
  readonly fd: number;
  /** A file at this path is going to be replaced. */
  readonly finalPath: string;
  readonly kernel: Kernel | undefined;
  readonly warnings: Warnings;
}

/** asm-generic/fcntl.h; Node.js lacks the constant. */
const O_TMPFILE = 0o2000_0000 | fs.constants.O_DIRECTORY;

/**
 * Gives an empty file the attributes that were asked for, or else those of the file that it replaces, or else those of
 * any new file.
 * @param needed the `mostSpace` of the `WritePlan`
 * @throws errors of node:fs
 */
export function chooseAttributes(file: NewFile, asked: FileAttributes, needed: number): void {
  const { name, fd, finalPath, kernel, warnings } = file;
  const mostSpace = asked.savesSpace === true ? Infinity : needed + (asked.reservedSpace ?? 0);
  if (kernel === undefined) return;
  const { kind, free } = orUndefined(() => filesystemAt(path.dirname(finalPath))) ?? { kind: "other", free: 0 };
  const isAsked = asked.extentSizeHint !== undefined || asked.nocow === true;
  if (kind !== "xfs" && kind !== "btrfs" && !isAsked) return;
  const old = attributesAt(finalPath, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK, kernel);
  const inherited = inheritedAttributes(file, kernel);
  const reflinks = asked.reflink === true;
  const hint = chooseHint({
    asked: asked.extentSizeHint,
    inherited: inherited.extentSizeHint,
    old: old && { hint: old.extentSizeHint, space: old.space },
    isXfs: kind === "xfs",
    reflinks,
    hasQuota: hasQuota(fd, kernel),
    free,
    mostSpace,
    mayRepeat: asked.mayRepeat === true,
  });
  const nocow = (asked.nocow ?? (old?.nocow === true && !reflinks)) || inherited.nocow;
  // Both are set in any case, since an emptied partial file still has an earlier run's attributes.
  setExtentSizeHint(fd, hint, kernel);
  setNocow(fd, nocow, kernel);
  if (kind === "xfs") trace(`extent size hint: ${hint}, with ${free} bytes free for at most ${mostSpace}`);
  const note = (text: string): void =>
    warnings.add({ code: "TARGET_NOTE", severity: "note", message: `${name} ${text}` });
  const why = reflinks ? "since it is to share blocks with the image" : "with which it or its replacement may not fit";
  if (asked.extentSizeHint === undefined && old?.extentSizeHint && old.extentSizeHint !== hint)
    note(`does not keep its extent size hint of ${old.extentSizeHint} bytes, ${why}`);
  if (!nocow && asked.nocow === undefined && old?.nocow === true) note(`does not keep its nocow attribute, ${why}`);
  if (nocow && asked.nocow === false) note("has nocow, which its directory or mount gives to every new file");
}

/** Whether the file has an extent size hint that neither the user nor the directory asks for. */
export function hasOptionalHint(file: NewFile, asked: FileAttributes): boolean {
  const { fd, kernel } = file;
  if (kernel === undefined) return false;
  const hint = readAttributes(fd, kernel).extentSizeHint;
  return hint !== 0 && hint !== asked.extentSizeHint && hint !== inheritedAttributes(file, kernel).extentSizeHint;
}

/** Only a new file shows them: its directory does not show the mount's options, and the partial file may be an old one. */
function inheritedAttributes({ fd, finalPath }: NewFile, kernel: Kernel): InodeAttributes {
  return attributesAt(path.dirname(finalPath), O_TMPFILE | fs.constants.O_RDWR, kernel) ?? readAttributes(fd, kernel);
}

/** Warns of requested attributes that the target did not get. Only a file has an `fd`. */
export function reportUnmet(
  { name, warnings, fd, kernel }: Pick<NewFile, "name" | "warnings"> & Partial<NewFile>,
  { extentSizeHint = 0, nocow = false }: FileAttributes,
): void {
  if (extentSizeHint === 0 && !nocow) return;
  const actual = fd === undefined ? undefined : kernel && readAttributes(fd, kernel);
  if (extentSizeHint > 0 && extentSizeHint !== actual?.extentSizeHint) {
    warnings.add({
      code: "TARGET_NOTE",
      message: `${name} did not get the extent size hint, which needs a new file on XFS, and whole blocks up to half an allocation group`,
    });
  }
  if (nocow && actual?.nocow !== true)
    warnings.add({ code: "TARGET_NOTE", message: `${name} did not get nocow, which needs a new file on Btrfs` });
}

/** statfs ignores the limits of users and groups, and may report a project's limit even if the filesystem has less left. */
function hasQuota(fd: number, kernel: Kernel): boolean {
  if (readAttributes(fd, kernel).project !== 0) return true;
  const device = deviceNumber(fs.fstatSync(fd).dev);
  const mounts = orUndefined(() => fs.readFileSync("/proc/self/mountinfo", "latin1")) ?? "";
  return mounts.split("\n").some((line) => line.split(" ")[2] === device && /,(?:usr|grp)quota\b/.test(line));
}

function attributesAt(
  name: string,
  flags: number,
  kernel: Kernel,
): (InodeAttributes & { readonly space: number }) | undefined {
  const fd = orUndefined(() => fs.openSync(osPath(name), flags, 0o600));
  if (fd === undefined) return undefined;
  try {
    return { ...readAttributes(fd, kernel), space: fs.fstatSync(fd).blocks * 512 };
  } finally {
    fs.closeSync(fd);
  }
}
