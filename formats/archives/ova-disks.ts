/**
 * Matches an OVA's members with all the disks of its descriptor, and verifies them at the end of the archive.
 */
import type { Warning } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { checkDigest } from "./choose-member.ts";
import type { DigestAlgorithm } from "./manifest.ts";
import { isManifest } from "./member-names.ts";
import { OvaChunks } from "./ova-chunks.ts";
import { hasFile, missingDisk, OvaPackage, refuseDelta } from "./ova-package.ts";
import type { HashBytes } from "./ova-package.ts";
import type { OvfDisk } from "./ova.ts";
import { machineDisks } from "./ovf-machine.ts";
import { quoted } from "./shown-names.ts";

export interface ReadMember {
  readonly name: string;
  readonly size: number;
  readonly digests: ReadonlyMap<DigestAlgorithm, string>;
}

export class OvaDisks {
  /** In the VM's order; empty until the descriptor is known. */
  disks: readonly OvfDisk[] = [];
  readonly #ova = new OvaPackage();
  readonly #chunks = new Map<string, OvaChunks>();
  readonly #read = new Map<OvfDisk, ReadMember>();

  /** Takes a descriptor or a manifest. @throws FormatError if a disk cannot be converted */
  learn(name: string, bytes: Uint8Array): void {
    if (isManifest(name)) return this.#ova.addManifest(name, bytes);
    if (this.#ova.hasDescriptor) throw unsupported("the archive has several OVF descriptors");
    this.#ova.addDescriptor(name, bytes);
    this.disks = machineDisks(bytes);
    if (this.disks.length === 0) throw new FormatError("FORMAT_UNSUPPORTED", "the OVF descriptor lists no disk");
    for (const disk of this.disks) {
      refuseDelta(disk);
      if (!hasFile(disk) && !disk.capacity) throw unsupported(`the blank disk ${quoted(disk.id)} has no known size`);
    }
  }

  /** The disk that a member holds. @throws FormatError unless members and disks match one to one */
  diskIn(name: string): OvfDisk | undefined {
    const [disk, other] = this.disks.filter((one) => hasFile(one) && this.#ova.refersTo(one.href, name));
    if (other !== undefined) throw unsupported(`several disks share the file ${quoted(name)}`);
    if (disk !== undefined && this.#read.has(disk)) throw unsupported(`the archive contains ${quoted(name)} twice`);
    return disk;
  }

  /** As in `MemberChoice`. */
  beginChunks(name: string): OvaChunks | undefined {
    const chunks = OvaChunks.of(name, this.#ova, this.disks);
    if (chunks !== undefined) this.#chunks.set(chunks.name, chunks);
    return chunks;
  }

  /** @param mayFollow a manifest may still come */
  digestsWanted(name: string, mayFollow: boolean): readonly DigestAlgorithm[] {
    if (!this.#ova.hasManifest) return mayFollow ? ["sha1", "sha256"] : [];
    return [this.#ova.digestOf(name)?.algorithm ?? []].flat();
  }

  markRead(disk: OvfDisk, member: ReadMember): void {
    this.#read.set(disk, member);
  }

  /** @throws FormatError if a disk is missing, or differs from the manifest */
  finish(hash: HashBytes): Warning[] {
    this.#ova.checkDescriptor(hash);
    return this.disks.filter(hasFile).flatMap((disk) => {
      const member = this.#read.get(disk);
      if (member === undefined) throw missingDisk(disk.href);
      const { name, size, digests } = member;
      const digest = this.#ova.digestOf(name);
      checkDigest({ name, digest }, digests);
      const isListed = this.#chunks.get(name)?.verify() === true || digest !== undefined;
      return this.#ova.warningsFor(name, size, isListed, disk.fileSize);
    });
  }
}

function unsupported(message: string): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", message, { remedy: "Convert its disks one by one." });
}
