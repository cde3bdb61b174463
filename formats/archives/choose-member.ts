/**
 * Chooses the archive member that is the disk, by one of the `member-by-` rules, and says how an OVA's manifest verifies it.
 *
 * This does no I/O and serves both random access and streams. In a stream, a member must be taken or skipped as it
 * arrives, possibly before the deciding information, so the answer is provisional until `finish`.
 */
import type { Warning } from "../disk-format.ts";
import { FormatError, isError } from "../errors.ts";
import type { MemberClass } from "./classify-member.ts";
import type { ArchiveEntry } from "./compressed-archive.ts";
import { MAX_MANIFEST_LENGTH, manifestTooLong, type DigestAlgorithm, type ManifestDigest } from "./manifest.ts";
import { MemberByContent } from "./member-by-content.ts";
import { MemberByDescriptor } from "./member-by-descriptor.ts";
import { MemberByName } from "./member-by-name.ts";
import { IndexedMember } from "./member-index.ts";
import { MemberLinks } from "./member-links.ts";
import { isDescriptor, isManifest } from "./member-names.ts";
import type { Decision, MemberRule, Verdict } from "./member-rule.ts";
import { asOciLayout, OCI_LAYOUT } from "./oci-layout.ts";
import { OvaChunks } from "./ova-chunks.ts";
import { digestDiffers, OvaPackage, type HashBytes } from "./ova-package.ts";
import { listed, quoted } from "./shown-names.ts";
import { leftOutWarnings } from "./ovf-machine.ts";
import { advise, PARSER_OPTION } from "../remedy.ts";

export interface MemberChoiceOptions {
  /** `--member`: a member's whole name, its base name or OVF reference where that is unique, or the name of an OVF descriptor. */
  readonly member: string | undefined;
  /** The `--member` that selected this archive. It selects a member of the same name too. */
  readonly usedMember?: string | undefined;
  /** The deployment option of an OVF descriptor. */
  readonly configuration?: string | undefined;
  readonly hash: HashBytes;
}

export interface ChosenMember {
  readonly name: string;
  /** Zero-based position among the members that were considered. */
  readonly index: number;
  /** A lower bound, because a zip may state it modulo 4 GiB. */
  readonly size?: number | undefined;
  /** The digest of the member's stored content according to the OVA's manifest. */
  readonly digest: ManifestDigest | undefined;
  readonly warnings: readonly Warning[];
  /** The size of the disk according to the OVF descriptor. */
  readonly capacity?: number | undefined;
}

/** A stream has passed the disk. Reading it again with `member` gets the disk, but not the doubts about that choice. */
export class PassedMember extends FormatError {
  readonly #choice: { readonly member: string; readonly doubts: readonly Warning[] };

  constructor(message: string, member: string, doubts: readonly Warning[]) {
    super("FORMAT_UNSUPPORTED", message, {
      remedy: advise`Select it with ${PARSER_OPTION.member} ${listed([member])}.`,
    });
    this.#choice = { member, doubts };
  }

  static of(error: unknown): { readonly member: string; readonly doubts: readonly Warning[] } | undefined {
    return isError(error) && #choice in error ? error.#choice : undefined;
  }
}

/** Metadata files that macOS archivers add. */
export const MACOS_METADATA = /(?:^|\/)(?:\._[^/]*|\.DS_Store)$/;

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
 * Only the digests of the disk and the descriptor are verified.
 */
export class MemberChoice {
  readonly links: MemberLinks;
  readonly #options: MemberChoiceOptions;
  readonly #ova: OvaPackage;
  readonly #rule: MemberRule;
  #chunks: OvaChunks | undefined;
  #sawDescriptor = false;
  #isOciLayout = false;
  #count = 0;
  #taken: IndexedMember | undefined;
  #isOuter = false;

  constructor(options: MemberChoiceOptions) {
    const { member, usedMember } = options;
    this.#options = options;
    this.links = new MemberLinks(member);
    this.#ova = new OvaPackage(isDescriptor(member ?? "") ? undefined : member, options.configuration);
    if (member === undefined) this.#rule = new MemberByContent(this.#ova, usedMember);
    else this.#rule = new (isDescriptor(member) ? MemberByDescriptor : MemberByName)(member, this.#ova);
  }

  /**
   * @throws FormatError FORMAT_OUT_OF_BOUNDS for a descriptor or manifest beyond its limit, or too many names
   */
  consider(entry: ArchiveEntry["member"], content: MemberClass): Verdict {
    const member = new IndexedMember(entry, content, this.#count++);
    const { name, size } = member;
    if (MACOS_METADATA.test(name) && content.kind === "document") return "skip";
    this.#sawDescriptor ||= isDescriptor(name);
    this.#isOciLayout ||= name === OCI_LAYOUT;
    const verdict = this.#rule.judge(member, this.#taken);
    if (verdict === "read" && isManifest(name) && size > MAX_MANIFEST_LENGTH) throw manifestTooLong(size);
    if (verdict === "take" || verdict === "maybe") this.#taken = member;
    return verdict;
  }

  /**
   * @param name the member for which `consider` returned `read`
   * @param bytes its whole content, which is copied if it is kept
   * @throws FormatError for an OVF descriptor without exactly one readable disk; no later member can change that
   */
  learn(name: string, bytes: Uint8Array): void {
    if (isManifest(name)) this.#ova.addManifest(name, bytes);
    else this.#rule.learn(name, bytes);
  }

  /** Lets a VMDK descriptor stand for its extents. Only for a driver that can join them. */
  addExtents(descriptor: string, extents: readonly string[]): void {
    if (this.#rule instanceof MemberByContent) this.#rule.addExtents(descriptor, extents);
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

  /** Why `finish` chose its member. */
  get reason(): string {
    if (this.#rule instanceof MemberByName) return "it was asked for by name";
    if (this.#ova.hasDescriptor) return "the OVF descriptor names it";
    return this.#count === 1 ? "it is the only file" : `of ${this.#count} files, its content looks most like a disk`;
  }

  /** The archive looks like an OVF package so far. */
  get sawPackageFiles(): boolean {
    return this.#sawDescriptor || this.#ova.hasManifest || /\.vmdk$/i.test(this.#taken?.name ?? "");
  }

  /** Whether the manifest has been read, so that `digestsWanted` is no guess. */
  get knowsDigest(): boolean {
    return this.#sawDescriptor && this.#ova.hasManifest;
  }

  /**
   * The algorithms with which a streaming driver must hash the member it is taking. If the manifest has been read, that
   * is the algorithm it lists, if any. Otherwise it is SHA-1 and SHA-256, in case a manifest follows. SHA-512 is too
   * rare to compute speculatively; `checkDigest` reports it as unsupported.
   */
  get digestsWanted(): readonly DigestAlgorithm[] {
    if (!this.knowsDigest || this.#taken === undefined) return ["sha1", "sha256"];
    const digest = this.#ova.digestOf(this.#taken.name);
    return digest === undefined ? [] : [digest.algorithm];
  }

  /**
   * @throws FormatError FORMAT_UNSUPPORTED (several candidates), FORMAT_UNRECOGNISED (no member has that name),
   *         FORMAT_INVALID (the archive is empty, or the OVA's disk is missing), FORMAT_CORRUPT (the descriptor's digest)
   */
  finish(): ChosenMember {
    const { member, warnings: doubts = [], isOuter = false } = this.#decide();
    const warnings = [...doubts, ...this.links.check(member)];
    const { name, index, size } = member;
    this.#isOuter = isOuter;
    if (isOuter || !this.#sawDescriptor) return { name, index, size, digest: undefined, warnings };
    this.#ova.checkDescriptor(this.#options.hash);
    const chunks = this.#chunks?.name === name ? this.#chunks : undefined;
    const digest = this.#ova.digestOf(name);
    const isListed = chunks?.verify() === true || digest !== undefined;
    const disk = this.#rule instanceof MemberByName ? undefined : this.#ova.onlyDisk();
    const declared = disk?.fileSize;
    const { machines } = this.#ova;
    if (disk !== undefined) warnings.push(...leftOutWarnings(machines, [disk, ...machines.cdroms]));
    return {
      name,
      index,
      size,
      digest,
      warnings: [...warnings, ...this.#ova.warningsFor(name, chunks?.size ?? size, isListed, declared)],
      capacity: this.#ova.hasDescriptor ? this.#ova.onlyDisk().capacity : undefined,
    };
  }

  /** The error for a stream whose provisional choice was wrong. */
  tooLate(chosen: ChosenMember): FormatError {
    const { member, usedMember } = this.#options;
    const message = `the disk ${quoted(chosen.name)} was identified only after the stream had passed it`;
    const path = [usedMember, chosen.name, this.#isOuter ? member : undefined].filter((part) => part !== undefined);
    return new PassedMember(message, path.join("/"), chosen.warnings);
  }

  #decide(): Decision {
    try {
      return this.#rule.decide(this.#count);
    } catch (error) {
      throw this.#isOciLayout && error instanceof FormatError ? asOciLayout(error) : error;
    }
  }
}

/**
 * Compares the digests of the chosen member's content with the manifest's.
 * @param digests lower-case hex
 * @throws FormatError FORMAT_CORRUPT if it differs, FORMAT_UNSUPPORTED if that digest was not computed in time
 */
export function checkDigest(
  chosen: Pick<ChosenMember, "name" | "digest">,
  digests: ReadonlyMap<DigestAlgorithm, string>,
): void {
  if (chosen.digest === undefined) return;
  const { algorithm, hex } = chosen.digest;
  const actual = digests.get(algorithm);
  if (actual === undefined) {
    const message = `the OVA's manifest follows the disk and uses ${algorithm}, which is not computed while streaming`;
    throw new FormatError("FORMAT_UNSUPPORTED", message, {
      remedy: {
        local: advise`Extract the OVA, and name its .ovf file with ${PARSER_OPTION.follow}.`,
        pod: "Extract the OVA, and import its disk.",
      },
    });
  }
  if (actual !== hex) throw digestDiffers(chosen.name, algorithm);
}
