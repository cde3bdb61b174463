/**
 * Reasons not to trust the one member of an archive that looks like a disk.
 */
import { FormatError } from "../errors.ts";
import type { MemberClass } from "./classify-member.ts";
import { quoted } from "./shown-names.ts";

export interface ClassifiedMember extends MemberClass {
  readonly name: string;
  readonly size: number;
}

/** The counter that `split`, 7-Zip and others put in the names of pieces. */
const PIECE_COUNTER = /\d+|(?<=^x|\/x|[._-]|part)[a-z]{2}$/g;

/** Returns a reason to doubt that `disk` is the whole disk, or undefined. */
export function doubtAbout(disk: ClassifiedMember, others: readonly ClassifiedMember[]): string | undefined {
  const name = quoted(disk.name);
  const unknown = others.filter(({ kind, size }) => kind === "unknown" && size > 0);
  if (isRootFilesystem([disk, ...others])) return "the archive is a root filesystem, not a disk image";
  const rival = unknown.find(({ size }) => size >= disk.size && size % 512 === 0);
  // An image needs no such checks: its tables reveal missing parts.
  if (disk.kind !== "image") {
    const stem = disk.name.replace(PIECE_COUNTER, "#");
    const hasSibling = others.some((other) => other.name.replace(PIECE_COUNTER, "#") === stem);
    const isShort = (disk.minSize ?? 0) > disk.size && unknown.length > 0;
    if (hasSibling || isShort) return `${name} may be only one piece of a disk`;
    const rest = disk.kind === "wrapped" ? others : unknown;
    if (rest.reduce((sum, { size }) => sum + size, 0) > disk.size) return `${name} is only a small part of the archive`;
  }
  return rival && `either ${name} or ${quoted(rival.name)} may be the disk`;
}

function isRootFilesystem(members: readonly ClassifiedMember[]): boolean {
  return [/^(?:[^/]+\/)?etc\//, /^(?:[^/]+\/)?(?:usr|s?bin)\//].every((folder) =>
    members.some(({ name }) => folder.test(name)),
  );
}

/** @throws FormatError for a piece of a XenServer export, which stores a disk as files of 1 MiB */
export function refuseXvaPiece(name: string): void {
  if (!/^Ref:\d+\/\d{8,}$/.test(name)) return;
  throw new FormatError("FORMAT_UNSUPPORTED", "the archive is an XVA (XenServer export), which decant cannot read", {
    remedy:
      "Extract it and join the pieces: xva-img -p disk-export Ref:N/ disk.raw. Or export the disk alone: xe vdi-export.",
  });
}
