/**
 * Chooses the archive member that is the disk. In order of precedence: the member that the user named, the single disk
 * of an OVA's descriptor, the only regular file, or the only file that may be a disk (unless member-doubts.ts objects).
 * Otherwise the archive is rejected with a list of names.
 *
 * This does no I/O and serves both random access and streams. In a stream, a member must be taken or skipped as it
 * arrives, possibly before the deciding information, so the answer is provisional until `finish`. If a name occurs
 * twice the later member wins, as in tar.
 */
import type { Warning } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { mayBeDisk } from "./classify-member.ts";
import type { MemberClass } from "./classify-member.ts";
import type { ArchiveEntry } from "./compressed-archive.ts";
import { MAX_MANIFEST_LENGTH, manifestTooLong } from "./manifest.ts";
import type { DigestAlgorithm, ManifestDigest } from "./manifest.ts";
import { doubtAbout, misnamedOf, refuseXvaPiece, rivalOf } from "./member-doubts.ts";
import type { ClassifiedMember } from "./member-doubts.ts";
import { cleaned, isArchiveName, isCalled, leadsInto } from "./member-names.ts";
import { OvaChunks } from "./ova-chunks.ts";
import { digestDiffers, OvaPackage } from "./ova-package.ts";
import type { HashBytes } from "./ova-package.ts";
import { MAX_OVF_LENGTH, tooLong } from "./ova.ts";
import { listed, quoted } from "./shown-names.ts";

export interface MemberChoiceOptions {
  /** `--member`: a member's whole name, its base name or OVF reference where that is unique, or the name of an OVF descriptor. */
  readonly member: string | undefined;
  readonly hash: HashBytes;
}

/**
 * - `take`: this is the disk as far as is known; it replaces any member taken earlier
 * - `maybe`: like `take`, but only because there is no better candidate yet
 * - `skip`: this is not the disk
 * - `read`: this is a descriptor or manifest; pass its whole content to `learn` before the next `consider`
 */
export type Verdict = "take" | "maybe" | "skip" | "read";

export interface ChosenMember {
  readonly name: string;
  /** Zero-based position among the members that were considered. */
  readonly index: number;
  /** The digest of the member's stored content according to the OVA's manifest. */
  readonly digest: ManifestDigest | undefined;
  readonly warnings: readonly Warning[];
  /** The size of the disk according to the OVF descriptor. */
  readonly capacity?: number | undefined;
}

/** Names are kept to the end because the descriptor may come last. This allows 65,536 names of 128 characters. */
const MAX_NAMES_LENGTH = 8 * 1024 * 1024;

/** In a stream, a `maybe` up to this size is buffered; a larger one is chosen at once, unless it is known to be no disk. */
export const MAX_KEPT_MEMBER = 8 * 1024 * 1024;

const NAME_IT = "Select one with --member NAME.";
const NO_DISK = { holdsDisk: false } as const;

/** Metadata files that macOS archivers add. */
const MACOS_METADATA = /(?:^|\/)(?:\._[^/]*|\.DS_Store)$/;

/** There may be 65,536 of these, so they are small and share one shape. */
class Remembered implements ClassifiedMember {
  readonly name: string;
  readonly kind: MemberClass["kind"];
  readonly minSize: number | undefined;
  readonly isCertain: boolean | undefined;
  readonly isCompanion: true | undefined;
  readonly extent: MemberClass["extent"];
  readonly index: number;
  /** The member itself while its size is unknown: a zip may store sizes after the data. */
  readonly #size: number | ArchiveEntry["member"];

  constructor(member: ArchiveEntry["member"], content: MemberClass, index: number) {
    this.name = member.name;
    this.#size = member.size ?? member;
    this.index = index;
    this.kind = content.kind;
    this.minSize = content.minSize;
    this.isCertain = content.isCertain;
    this.isCompanion = content.isCompanion;
    this.extent = content.extent;
  }

  get size(): number {
    return typeof this.#size === "number" ? this.#size : (this.#size.size ?? 0);
  }
}

/**
 * A driver uses this class as follows:
 *
 * 1. For each Member in archive order call `consider` with the class of its content.
 * 2. On `read`, read the whole content (`consider` has checked its length against a limit) and call `learn`.
 * 3. At the end of the archive call `finish`. It throws if no member, or more than one, may be the disk.
 *
 * With random access, walk the whole archive first, ignoring `take`, `maybe` and `skip` and keeping no extents. Then
 * walk again up to member `index` and read it. If `digest` is set, read the member as a stream and hash it.
 *
 * With a stream, deliver the first member that is taken, and hash it with `digestsWanted`. The target must not become
 * bootable before `finish`. If that names another member, throw `tooLate`.
 *
 * In both cases, check every member with `checkMemberEnd` once the file's length is known, and call `checkDigest` last.
 * Only the digests of the disk and the descriptor are verified. With `member` the descriptor counts only for a disk in
 * chunks, so errors in it do not matter.
 */
export class MemberChoice {
  readonly #options: MemberChoiceOptions;
  /** The descriptor that was named in place of a member. The others are skipped. */
  readonly #descriptor: string | undefined;
  readonly #ova: OvaPackage;
  readonly #members = new Map<string, Remembered>();
  readonly #others: string[] = []; // the first few names that do not match `member`, for the error message
  /** The first two members that may be archives with `member` in them. */
  readonly #inner: Remembered[] = [];
  readonly #doubts: Warning[] = [];
  readonly #extentsOf = new Map<string, readonly string[]>();
  #chunks: OvaChunks | undefined;
  #namesLength = 0;
  #sawDescriptor = false;
  #count = 0;
  #taken: { readonly name: string; readonly index: number } | undefined;

  constructor(options: MemberChoiceOptions) {
    this.#descriptor = isDescriptor(options.member ?? "") ? options.member : undefined;
    this.#options = this.#descriptor === undefined ? options : { ...options, member: undefined };
    this.#ova = new OvaPackage(this.#options.member);
  }

  /**
   * @throws FormatError FORMAT_OUT_OF_BOUNDS for a descriptor or manifest beyond its limit, or too many names
   */
  consider(member: ArchiveEntry["member"], content: MemberClass): Verdict {
    const { name, size = 0 } = member;
    const index = this.#count++;
    if (MACOS_METADATA.test(name) && content.kind === "document") return "skip";
    if (this.#isOtherDescriptor(name)) return "skip";
    this.#sawDescriptor ||= isDescriptor(name);
    this.#remember(name, new Remembered(member, content, index));
    const verdict =
      this.#options.member === undefined ? this.#judge(name, size, content) : this.#judgeNamed(name, size);
    if (verdict === "take" || verdict === "maybe") this.#taken = { name, index };
    // A stream keeps a small member, but could not take back a large one.
    const isKept =
      this.#taken === undefined && this.#inner[0]?.index === index && (member.size ?? Infinity) <= MAX_KEPT_MEMBER;
    return isKept ? "maybe" : verdict;
  }

  /**
   * @param name the member for which `consider` returned `read`
   * @param bytes its whole content, which is copied if it is kept
   * @throws FormatError for an OVF descriptor without exactly one readable disk; no later member can change that
   */
  learn(name: string, bytes: Uint8Array): void {
    if (isManifest(name)) {
      this.#ova.addManifest(name, bytes);
    } else if (this.#options.member === undefined) {
      this.#ova.addDescriptor(name, bytes);
      this.#ova.onlyDisk();
    } else if (isInChunks(this.#options.member, bytes)) {
      this.#ova.addDescriptor(name, bytes);
    }
  }

  /** Lets a VMDK descriptor stand for its extents. Only for a driver that can join them. */
  addExtents(descriptor: string, extents: readonly string[]): void {
    this.#extentsOf.set(descriptor, extents);
  }

  /**
   * If `name` is a chunk of the OVA's disk, the driver must join the chunks and pass them to `consider` as one member.
   * @throws FormatError FORMAT_INVALID if the chunks have already ended
   */
  beginChunks(name: string): OvaChunks | undefined {
    const chunks = OvaChunks.of(name, this.#ova);
    if (chunks === undefined) return undefined;
    if (this.#chunks !== undefined) throw chunks.outOfOrder(name);
    this.#chunks = chunks;
    return chunks;
  }

  /** The archive looks like an OVF package so far. */
  get sawPackageFiles(): boolean {
    return this.#sawDescriptor || this.#ova.hasManifest || /\.vmdk$/i.test(this.#taken?.name ?? "");
  }

  /**
   * The algorithms with which a streaming driver must hash the member it is taking. If the manifest has been read, that
   * is the algorithm it lists, if any. Otherwise it is SHA-1 and SHA-256, in case a manifest follows. SHA-512 is too
   * rare to compute speculatively; `checkDigest` reports it as unsupported.
   */
  get digestsWanted(): readonly DigestAlgorithm[] {
    if (!this.#sawDescriptor || !this.#ova.hasManifest || this.#taken === undefined) return ["sha1", "sha256"];
    const digest = this.#ova.digestOf(this.#taken.name);
    return digest === undefined ? [] : [digest.algorithm];
  }

  /**
   * @throws FormatError FORMAT_UNSUPPORTED (several candidates), FORMAT_UNRECOGNISED (no member has that name),
   *         FORMAT_INVALID (the archive is empty, or the OVA's disk is missing), FORMAT_CORRUPT (the descriptor's digest)
   */
  finish(): ChosenMember {
    if (this.#descriptor !== undefined && !this.#sawDescriptor) throw this.#noSuchFile(this.#descriptor);
    const [inner, second] = this.#inner;
    if (this.#members.size === 0 && inner !== undefined && second === undefined)
      return { name: inner.name, index: inner.index, digest: undefined, warnings: [] };
    const name = this.#options.member === undefined ? this.#decide() : this.#decideNamed(this.#options.member);
    const { index = 0, size = 0 } = this.#members.get(name) ?? {};
    if (!this.#sawDescriptor) return { name, index, digest: undefined, warnings: this.#doubts };
    this.#ova.checkDescriptor(this.#options.hash);
    const digest = this.#ova.digestOf(name);
    const isListed = this.#chunks?.verify() === true || digest !== undefined;
    return {
      name,
      index,
      digest,
      warnings: [...this.#doubts, ...this.#warnings(name, this.#chunks?.size ?? size, isListed)],
      capacity: this.#ova.hasDescriptor ? this.#ova.onlyDisk().capacity : undefined,
    };
  }

  /** The error for a stream whose provisional choice was wrong and whose source cannot be read again. */
  tooLate(chosen: ChosenMember): FormatError {
    const message = `the disk ${quoted(chosen.name)} was identified only after the stream had passed it`;
    const isInner = this.#inner[0]?.index === chosen.index;
    const name = isInner ? `${chosen.name}/${this.#options.member}` : chosen.name;
    return new FormatError("FORMAT_UNSUPPORTED", message, {
      remedy: `Select it with --member ${listed([name])}.`,
    });
  }

  #isOtherDescriptor(name: string): boolean {
    if (this.#descriptor === undefined || !isDescriptor(name)) return false;
    if (isCalled(name, this.#descriptor)) return false;
    if (this.#others.length < MAX_OTHERS) this.#others.push(name);
    return true;
  }

  /** A path is a member's whole name, unless it may be the reference of a descriptor in some folder. */
  #isCalled(name: string, wanted: string): boolean {
    const path = cleaned(wanted);
    return path.includes("/") && !this.#sawDescriptor ? name === path : isCalled(name, wanted);
  }

  #remember(name: string, member: Remembered): void {
    const { member: wanted } = this.#options;
    if (wanted !== undefined && !this.#isCalled(name, wanted) && !leadsInto(name, wanted)) {
      if (isArchiveName(name) && this.#inner.length < 2) this.#inner.push(member);
      if (this.#others.length < MAX_OTHERS) this.#others.push(name);
      return;
    }
    if (!this.#members.has(name)) this.#namesLength += name.length;
    if (this.#namesLength > MAX_NAMES_LENGTH) {
      const message = `the file names in the archive exceed the limit of ${MAX_NAMES_LENGTH} characters in total`;
      throw new FormatError("FORMAT_OUT_OF_BOUNDS", message, { remedy: NAME_IT });
    }
    this.#members.set(name, member);
  }

  #judge(name: string, size: number, content: MemberClass): Verdict {
    refuseXvaPiece(name);
    if (isDescriptor(name)) {
      if (size > MAX_OVF_LENGTH) throw tooLong(size);
      return "read";
    }
    if (isManifest(name)) return readManifest(size);
    if (this.#ova.hasDescriptor) return this.#ova.refersTo(this.#ova.onlyDisk().href, name) ? "take" : "skip";
    if (this.#descriptor !== undefined) return "skip";
    const taken = this.#taken;
    const rival = taken === undefined || taken.name === name ? undefined : this.#members.get(taken.name);
    // A VMDK descriptor is never the disk itself, so it must not stand in the way of its extent.
    if (content.extent !== undefined) return rival === undefined ? "maybe" : "skip";
    if (rival !== undefined && rival.extent === undefined && rankOf(content) <= rankOf(rival)) return "skip";
    return rankOf(content) === RANK.disk ? "take" : "maybe";
  }

  #judgeNamed(name: string, size: number): Verdict {
    const wanted = cleaned(this.#options.member ?? "");
    if (name === wanted || leadsInto(name, wanted)) return "take";
    if (isDescriptor(name) && size <= MAX_OVF_LENGTH && !this.#ova.hasDescriptor) return "read";
    if (isManifest(name)) return readManifest(size);
    const isFirst = this.#taken === undefined || this.#taken.name === name;
    return this.#isCalled(name, wanted) && isFirst ? "maybe" : "skip";
  }

  #decide(): string {
    const names = [...this.#members.keys()];
    if (this.#ova.hasDescriptor) {
      const { href, chunkSize } = this.#ova.onlyDisk();
      const found = names.find((name) => this.#ova.refersTo(href, name));
      if (found !== undefined) return found;
      if (chunkSize !== undefined) {
        const message = `the chunks of the OVA's disk ${quoted(href)} are missing, or precede the descriptor`;
        throw new FormatError("FORMAT_UNSUPPORTED", message, {
          remedy: "Extract the OVA and concatenate the chunks first.",
        });
      }
      throw new FormatError("FORMAT_INVALID", `the OVA's disk ${quoted(href)} is not in the archive`, {
        remedy: "Download or export the OVA again; its descriptor refers to a missing file.",
      });
    }
    const [first, ...others] = names;
    if (first === undefined)
      throw new FormatError("FORMAT_INVALID", "the archive contains no regular file", { context: NO_DISK });
    if (others.length === 0) return first;
    const ignored = new Set<string>();
    for (const { name, extent } of this.#members.values()) {
      for (const other of this.#hasExtent(name, extent) ? [name] : (this.#extentsOf.get(name) ?? []))
        ignored.add(other);
    }
    const members = [...this.#members.values()].filter(({ name }) => !ignored.has(name));
    const best = members.some((member) => rankOf(member) === RANK.disk) ? RANK.disk : RANK.companion;
    const disks = members.filter((member) => rankOf(member) === best);
    if (disks.length > 1)
      throw ambiguous(
        `the archive contains ${disks.length} disks`,
        disks.map(({ name }) => name),
      );
    const [disk] = disks;
    if (disk === undefined)
      throw ambiguous(`none of the ${names.length} files in the archive looks like a disk image`, names, NO_DISK);
    const rest = members.filter((member) => member !== disk);
    const doubt = doubtAbout(disk, rest);
    if (doubt !== undefined) throw ambiguous(`${doubt}; it contains`, names);
    const rival = rivalOf(disk, rest) ?? misnamedOf(rest);
    if (rival !== undefined) {
      const message = `took ${quoted(disk.name)} for the disk, and ignored the unidentified ${quoted(rival.name)}`;
      this.#doubts.push({ code: "ARCHIVE_MEMBER_IGNORED", message });
    }
    return disk.name;
  }

  /** True if the extent of the descriptor `name` is a member that can be copied as it is. */
  #hasExtent(name: string, extent: MemberClass["extent"]): boolean {
    if (extent === undefined) return false;
    const folder = name.slice(0, name.lastIndexOf("/") + 1);
    const found =
      this.#members.get(folder + extent.name) ?? this.#members.get(folder + (extent.otherName ?? extent.name));
    return found?.kind === "raw" && found.size === extent.size;
  }

  #decideNamed(member: string): string {
    const wanted = cleaned(member);
    if (this.#members.has(wanted)) return wanted;
    const [first, ...others] = this.#members.keys();
    if (first === undefined) throw this.#noSuchFile(member);
    if (others.length > 0)
      throw ambiguous(`${others.length + 1} files are named ${quoted(member)}`, [first, ...others]);
    return first;
  }

  #noSuchFile(member: string): FormatError {
    const more = this.#count > this.#others.length ? " and more" : "";
    const message = `the archive has no file ${quoted(member)}; it contains ${listed(this.#others) || "no files"}${more}`;
    return new FormatError("FORMAT_UNRECOGNISED", message, { context: { members: this.#others } });
  }

  #warnings(name: string, size: number, isListed: boolean): Warning[] {
    const warnings: Warning[] = [];
    if (this.#ova.hasManifest && !isListed) {
      const message = `the OVA's manifest does not list ${quoted(name)}, so its checksum is not verified`;
      warnings.push({ code: "OVA_DISK_NOT_IN_MANIFEST", message });
    }
    if (this.#ova.hasOnlyOtherManifests) {
      const message = `no manifest has the name of the OVF descriptor, so ${quoted(name)} is not verified`;
      warnings.push({ code: "OVA_MANIFEST_UNCHECKED", message });
    }
    const declared = this.#options.member === undefined ? this.#ova.onlyDisk().fileSize : undefined;
    if (declared !== undefined && declared !== size) {
      const message = `${quoted(name)} is ${size} bytes, but the OVF descriptor says ${declared}`;
      warnings.push({ code: "OVA_SIZE_DIFFERS", message });
    }
    return warnings;
  }
}

/**
 * Compares the digests of the chosen member's content with the manifest's.
 * @param digests lower-case hex
 * @throws FormatError FORMAT_CORRUPT if it differs, FORMAT_UNSUPPORTED if that digest was not computed in time
 */
export function checkDigest(chosen: ChosenMember, digests: ReadonlyMap<DigestAlgorithm, string>): void {
  if (chosen.digest === undefined) return;
  const { algorithm, hex } = chosen.digest;
  const actual = digests.get(algorithm);
  if (actual === undefined) {
    const message = `the OVA's manifest follows the disk and uses ${algorithm}, which is not computed while streaming`;
    throw new FormatError("FORMAT_UNSUPPORTED", message, { remedy: "Download the OVA and convert the local file." });
  }
  if (actual !== hex) throw digestDiffers(chosen.name, algorithm);
}

/** The maximum number of member names kept for an error message. */
const MAX_OTHERS = 20;

const RANK = { other: 0, companion: 1, disk: 2 } as const;

function rankOf(content: MemberClass): number {
  if (!mayBeDisk(content)) return RANK.other;
  return content.isCompanion === true ? RANK.companion : RANK.disk;
}

function ambiguous(what: string, names: readonly string[], context: object = {}): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", `${what}: ${listed(names)}`, {
    remedy: NAME_IT,
    context: { members: names.slice(0, MAX_OTHERS), ...context },
  });
}

/** False too for a descriptor that cannot be read. */
function isInChunks(member: string, descriptor: Uint8Array): boolean {
  try {
    const ova = new OvaPackage(member);
    ova.addDescriptor("", descriptor);
    return ova.onlyDisk().chunkSize !== undefined;
  } catch (error) {
    if (error instanceof FormatError) return false;
    throw error;
  }
}

function readManifest(size: number): Verdict {
  if (size > MAX_MANIFEST_LENGTH) throw manifestTooLong(size);
  return "read";
}

function isDescriptor(name: string): boolean {
  return /\.ovf$/i.test(name);
}

function isManifest(name: string): boolean {
  return /\.mf$/i.test(name);
}
