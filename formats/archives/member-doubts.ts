/**
 * Reasons not to trust the one member of an archive that looks like a disk.
 */
import { FormatError } from "../errors.ts";
import { isBystanderName } from "../identify/companion-file.ts";
import { differInCounter } from "../identify/piece-names.ts";
import { isDiskName, mayBeDisk, type MemberClass } from "./classify-member.ts";
import { quoted } from "./shown-names.ts";

export interface ClassifiedMember extends MemberClass {
  readonly name: string;
  readonly size: number;
}

/** Returns a reason to doubt that `disk` is the whole disk, or undefined. */
export function doubtAbout(disk: ClassifiedMember, others: readonly ClassifiedMember[]): string | undefined {
  const misnamed = disk.isCompanion === true ? misnamedOf(others) : undefined;
  if (misnamed !== undefined) return `${quoted(misnamed.name)} is named like a disk, but does not look like one`;
  // An image needs no such check: its tables reveal missing parts.
  if (disk.kind !== "image") {
    const hasSibling = others.some((other) => differInCounter(disk.name, other.name));
    const isShort = (disk.minSize ?? 0) > disk.size && others.some(({ kind, size }) => kind === "unknown" && size > 0);
    if (hasSibling || isShort) return `${quoted(disk.name)} may be only one piece of a disk`;
  }
  const rival = disk.isCertain === true ? undefined : rivalOf(disk, others);
  return rival && `either ${quoted(disk.name)} or ${quoted(rival.name)} may be the disk`;
}

/** A boot loader, firmware or memory file, which casts no doubt on a certain disk. An error page is none, whatever its name. */
export function isBystander({ name, kind, isFirmware }: ClassifiedMember): boolean {
  return isFirmware === true || (kind === "unknown" && isBystanderName(name));
}

/** The largest other member, if what is unidentified is large enough to be the real disk. */
export function rivalOf(disk: ClassifiedMember, others: readonly ClassifiedMember[]): ClassifiedMember | undefined {
  const rest = others
    .filter(({ kind }) => kind === "unknown" || disk.kind === "wrapped")
    .sort((a, b) => b.size - a.size);
  if (disk.kind !== "image" && rest.reduce((sum, { size }) => sum + size, 0) > disk.size) return rest[0];
  return rest.find(({ kind, size }) => kind === "unknown" && size > 0 && size >= disk.size && size % 512 === 0);
}

/** A member that was probably meant to be the disk, but holds something else, such as an error page. */
export function misnamedOf(others: readonly ClassifiedMember[]): ClassifiedMember | undefined {
  return others.find((other) => isDiskName(other.name) && !mayBeDisk(other));
}

export function isRootFilesystem(members: readonly ClassifiedMember[]): boolean {
  return [/^(?:[^/]+\/)?etc\//, /^(?:[^/]+\/)?(?:usr|s?bin)\//].every((folder) =>
    members.some(({ name }) => folder.test(name)),
  );
}

/** @throws FormatError for a piece of a XenServer export, which stores a disk as files of 1 MiB */
export function refuseXvaPiece(name: string): void {
  if (!/^Ref:\d+\/\d{8,}$/.test(name)) return;
  throw new FormatError("FORMAT_UNSUPPORTED", "the archive is an XVA (XenServer export), which decant cannot read", {
    remedy:
      "Extract it and join the pieces: xva-img -p disk-export Ref:N/ NEW. Or export the disk alone: xe vdi-export.",
  });
}
