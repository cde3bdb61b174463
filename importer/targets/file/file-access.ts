/**
 * Gives a finished file its mode, or the whole access rights of the file that it replaces.
 */
import fs from "node:fs";
import type { Warning } from "../../../formats/disk-format.ts";
import type { Kernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { temporaryPath } from "../temporary-file.ts";
import { aclForOwner, aclOfMode, POSIX_ACL, type Owner } from "./posix-acl.ts";
import { refusalOf } from "./refused-attributes.ts";

/** The extended attributes, besides the POSIX ACL, that decide who may open a file. */
const COPIED_ATTRIBUTES = ["system.nfs4_acl", "security.selinux"];

const GROUP_BITS = 0o070;
const NEW_FILE_MODE = 0o666;
const PRIVATE_MODE = 0o600;

interface NewFile {
  readonly name: string;
  readonly fd: number;
}

/**
 * The mode of any new file in `folder`, which follows its default ACL or else the umask. An empty file is created to
 * find out. With this mode, a file that was created as private gets the ACL that it would have inherited.
 */
export function modeOfNewFiles(folder: string): number {
  const probe = osPath(`${temporaryPath(folder)}.mode`);
  try {
    fs.closeSync(fs.openSync(probe, "wx", NEW_FILE_MODE));
    const { mode } = fs.lstatSync(probe);
    fs.unlinkSync(probe);
    // setfacl -d copies the directory's entry for others, which is rarely meant for disks, so the umask still limits them.
    return mode & NEW_FILE_MODE & ~(process.umask() & fs.constants.S_IRWXO);
  } catch {
    return PRIVATE_MODE; // creating the disk reports what is wrong
  }
}

/** The group and others get nothing if they cannot read the source. The owner keeps the right to write. */
export function withinSourceMode(mode: number, sourceMode = NEW_FILE_MODE): number {
  const { S_IRGRP, S_IROTH, S_IRWXO } = fs.constants;
  return mode & ~(sourceMode & S_IRGRP ? 0 : GROUP_BITS) & ~(sourceMode & S_IROTH ? 0 : S_IRWXO);
}

export function setMode({ name, fd }: NewFile, mode: number): Warning[] {
  const errno = refusalOf(() => fs.fchmodSync(fd, mode));
  if (errno === undefined) return [];
  return [{ code: "MODE_NOT_SET", message: `cannot set the mode of ${name} to ${mode.toString(8)} (${errno})` }];
}

/** Gives `file` the owner and access rights of `old`. A right that cannot be copied is dropped, with a warning. */
export function keepAccess(
  file: NewFile,
  old: Owner & { readonly path: string; readonly mode: number },
  kernel: Kernel | undefined,
): Warning[] {
  const { name, fd } = file;
  const attributeOf = (attribute: string): Buffer | undefined =>
    kernel?.readAttribute(Buffer.from(osPath(old.path)), attribute);
  const owner = changeOwner(fd, old);
  const keepsOwner = owner.uid === old.uid && owner.gid === old.gid;
  const stored = attributeOf(POSIX_ACL);
  const acl = stored ?? aclOfMode(old.mode);
  const warnings: Warning[] = [];
  const lost: string[] = [];
  // Writing the ACL also sets the mode, and replaces the entries that the file has inherited from its directory.
  if (
    kernel === undefined ||
    kernel.writeAttribute(fd, POSIX_ACL, keepsOwner ? acl : aclForOwner(acl, old, owner)) !== undefined
  ) {
    // Keep the mode's group bits only for the same group, and only if the old file has no ACL. With an ACL, those bits
    // are the ACL's mask, and may grant more than the group had.
    const keepsGroup = owner.gid === old.gid && stored === undefined;
    warnings.push(...setMode(file, keepsGroup ? old.mode : old.mode & (~GROUP_BITS | (old.mode << 3))));
    if (!keepsOwner) lost.push(`owner ${old.uid}:${old.gid}`);
    if (stored !== undefined) lost.push("ACL");
  } else if (keepsOwner) {
    // A FUSE filesystem may store an ACL without deriving the mode from it.
    warnings.push(...setMode(file, old.mode));
  }
  for (const attribute of COPIED_ATTRIBUTES) {
    const value = attributeOf(attribute);
    // Skip an NFSv4 ACL if the group has changed: its entries for the owning group would apply to the new group.
    if (value === undefined || (attribute === "system.nfs4_acl" && owner.gid !== old.gid)) continue;
    const errno = kernel?.writeAttribute(fd, attribute, value);
    // If the filesystem does not support the attribute, do not warn: its mount options then decide the access rights.
    if (errno !== undefined && errno !== "ENOTSUP" && errno !== "EOPNOTSUPP") lost.push(attribute);
  }
  if (lost.length === 0) return warnings;
  return [...warnings, { code: "MODE_NOT_SET", message: `cannot give ${name} the old file's ${lost.join(" and ")}` }];
}

/**
 * Tries to set owner and group, then only the group: changing the owner needs root, but any user can choose one of
 * their own groups.
 */
function changeOwner(fd: number, { uid, gid }: Owner): Owner {
  for (const user of [uid, -1]) {
    try {
      fs.fchownSync(fd, user, gid);
      break;
    } catch {
      // The caller learns of the failure from the returned owner.
    }
  }
  return fs.fstatSync(fd);
}
