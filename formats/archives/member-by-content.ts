/**
 * Finds the disk if no member was named: that of an OVF descriptor, the only regular file, or the only file that may be a
 * disk (unless member-doubts.ts objects).
 */
import { FormatError } from "../errors.ts";
import { NAME_MEMBER } from "../remedy.ts";
import { differInCounter } from "../identify/piece-names.ts";
import { mayBeDisk, type MemberClass } from "./classify-member.ts";
import { describedDisk, isPackageFile } from "./member-by-descriptor.ts";
import { doubtAbout, isBystander, isRootFilesystem, misnamedOf, rivalOf } from "./member-doubts.ts";
import { ambiguous, listedMembers, MemberIndex, type IndexedMember } from "./member-index.ts";
import { isCalled } from "./member-names.ts";
import { MAX_KEPT_MEMBER, type Decision, type MemberRule, type Verdict } from "./member-rule.ts";
import type { OvaPackage } from "./ova-package.ts";
import { quoted } from "./shown-names.ts";

const NO_DISK = { holdsDisk: false } as const;

const RANK = { other: 0, companion: 1, disk: 2, preferred: 3 } as const;

export class MemberByContent implements MemberRule {
  readonly #ova: OvaPackage;
  readonly #preferred: string | undefined;
  readonly #members = new MemberIndex();
  readonly #extentsOf = new Map<string, readonly string[]>();

  /** @param preferred a member of this name is the disk, if there is one */
  constructor(ova: OvaPackage, preferred: string | undefined) {
    this.#ova = ova;
    this.#preferred = preferred;
  }

  judge(member: IndexedMember, taken: IndexedMember | undefined): Verdict {
    this.#members.add(member);
    if (isPackageFile(member)) return "read";
    if (this.#ova.hasDescriptor) return this.#ova.refersTo(this.#ova.onlyDisk().href, member.name) ? "take" : "skip";
    const rival = taken?.name === member.name ? undefined : taken;
    // A VMDK descriptor is never the disk itself, so it must not stand in the way of its extent.
    if (member.extent !== undefined) return rival === undefined ? "maybe" : "skip";
    const rank = this.#rankOf(member);
    if (rival !== undefined && rival.extent === undefined && rank <= this.#rankOf(rival)) return "skip";
    const mayGiveWay = this.#preferred !== undefined && member.isWithin(MAX_KEPT_MEMBER);
    return rank >= (mayGiveWay ? RANK.preferred : RANK.disk) ? "take" : "maybe";
  }

  /** @throws FormatError for a descriptor without exactly one readable disk; no later member can change that */
  learn(name: string, bytes: Uint8Array): void {
    this.#ova.addDescriptor(name, bytes);
    this.#ova.onlyDisk();
  }

  addExtents(descriptor: string, extents: readonly string[]): void {
    this.#extentsOf.set(descriptor, extents);
  }

  decide(): Decision {
    if (this.#ova.hasDescriptor)
      return { member: describedDisk(this.#ova, this.#members, () => this.#undescribedDisk()) };
    const all = this.#members.all();
    if (all[0] === undefined)
      throw new FormatError("FORMAT_INVALID", "the archive contains no regular file", { context: NO_DISK });
    if (all.length === 1) return { member: all[0] };
    const ignored = new Set(
      all.flatMap(({ name, extent }) => {
        const flat = this.#flatExtent(name, extent);
        return flat?.kind === "raw" ? name : (this.#extentsOf.get(name) ?? flat?.name ?? []);
      }),
    );
    const members = all.filter(({ name }) => !ignored.has(name));
    const best = members.reduce<number>((rank, member) => Math.max(rank, this.#rankOf(member)), RANK.companion);
    const disks = members.filter((member) => this.#rankOf(member) === best);
    if (best !== RANK.preferred && isRootFilesystem(members)) throw rootFilesystem(all, disks);
    if (disks.length > 1) throw ambiguous(`the archive contains ${disks.length} disks`, disks);
    const [disk] = disks;
    if (disk === undefined)
      throw ambiguous(`none of the ${all.length} files in the archive looks like a disk image`, all, NO_DISK);
    if (best === RANK.preferred) return { member: disk };
    const rest = members.filter((member) => member !== disk);
    const doubt = doubtAbout(disk, rest);
    if (doubt !== undefined) throw ambiguous(`${doubt}; it contains`, all);
    const candidates = rest.filter((member) => !isBystander(member));
    const rival = rivalOf(disk, candidates) ?? misnamedOf(candidates);
    if (rival === undefined) return { member: disk };
    const message = `chose ${quoted(disk.name)} as the disk, and ignored the unidentified ${quoted(rival.name)}`;
    return { member: disk, warnings: [{ code: "ARCHIVE_MEMBER_IGNORED", message, advice: NAME_MEMBER }] };
  }

  /** The name of the only disk that the descriptor does not mention, if nothing casts doubt on it. */
  #undescribedDisk(): string | undefined {
    const members = this.#members.all().filter(({ name }) => !this.#ova.declares(name));
    const [disk, second] = members.filter((member) => this.#rankOf(member) >= RANK.disk);
    if (disk === undefined || second !== undefined) return undefined;
    const rest = members.filter((member) => member !== disk);
    const isPiece = rest.some(({ name }) => differInCounter(disk.name, name));
    return isPiece || doubtAbout(disk, rest) !== undefined ? undefined : disk.name;
  }

  #rankOf(member: IndexedMember): number {
    if (this.#preferred !== undefined && member.kind !== "document" && isCalled(member.name, this.#preferred))
      return RANK.preferred;
    if (!mayBeDisk(member)) return RANK.other;
    return member.isCompanion === true ? RANK.companion : RANK.disk;
  }

  /** The member that is the whole disk of the descriptor `name`. */
  #flatExtent(name: string, extent: MemberClass["extent"]): IndexedMember | undefined {
    if (extent === undefined) return undefined;
    const folder = name.slice(0, name.lastIndexOf("/") + 1);
    const found =
      this.#members.get(folder + extent.name) ?? this.#members.get(folder + (extent.otherName ?? extent.name));
    return found?.size === extent.size && (found.kind === "raw" || found.kind === "unknown") ? found : undefined;
  }
}

/** A boot loader's sectors and compressed files pass for disks, so only unmistakable disks are offered. */
function rootFilesystem(all: readonly IndexedMember[], candidates: readonly IndexedMember[]): FormatError {
  const message = "the archive is a root filesystem, not a disk image";
  const disks = candidates.filter(({ kind, isCertain }) => kind === "image" || isCertain === true);
  if (disks.length > 0) return ambiguous(`${message}; the disks among its files are`, disks);
  // NO_DISK lets a worker import the tar itself, so it is not claimed while any member may be a disk.
  const context = { members: listedMembers(all), ...(candidates.length === 0 && NO_DISK) };
  return new FormatError("FORMAT_UNSUPPORTED", message, { context });
}
