/**
 * Combines an OVA's descriptor and manifest to find the disk member and its expected digest.
 *
 * Both may come in any order, before or after the disk. References are relative to the descriptor's directory and may
 * be percent-encoded. A manifest is used only if there is a descriptor, so an unrelated `.mf` file in a plain tar
 * causes no error.
 */
import type { Warning } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { parseManifest, type DigestAlgorithm, type ManifestDigest } from "./manifest.ts";
import { isCalled, isManifestOf, spellingsOf } from "./member-names.ts";
import type { OvfDisk } from "./ova.ts";
import { NO_MACHINES, readMachines, type OvfMachines } from "./ovf-machine.ts";
import { listed, quoted } from "./shown-names.ts";
import { advise, PARSER_OPTION, orUnderCdi, SELECT_MEMBER } from "../remedy.ts";

/** Returns the digest in lower-case hex. It is injected because formats/ may not import node:crypto. */
export type HashBytes = (algorithm: DigestAlgorithm, bytes: Uint8Array) => string;

const OR_ALL = {
  command: " To get them all, use convert --all-disks.",
  library: " To get them all, use convertAllDisks().",
  pod: "",
};

/** How many manifests, of up to 1 MiB each, are kept until the descriptor shows which one applies. */
const MAX_MANIFESTS = 4;

export class OvaPackage {
  #descriptor: { readonly name: string; readonly bytes: Uint8Array; readonly machines: OvfMachines } | undefined;
  /** A disk in chunks needs a lookup for each of them. */
  #parsed: { readonly bytes: Uint8Array; readonly digests: Map<string, ManifestDigest> } | undefined;
  readonly #manifests = new Map<string, Uint8Array>();
  readonly #wanted: string | undefined;
  readonly #configuration: string | undefined;
  #hasDroppedManifest = false;

  /** @param wanted only the disk whose file has this name counts @param configuration the deployment option */
  constructor(wanted?: string, configuration?: string) {
    this.#wanted = wanted;
    this.#configuration = configuration;
  }

  get machines(): OvfMachines {
    return this.#descriptor?.machines ?? NO_MACHINES;
  }

  get hasDescriptor(): boolean {
    return this.#descriptor !== undefined;
  }

  /** @throws FormatError as `readMachines`, FORMAT_UNSUPPORTED for a second descriptor */
  addDescriptor(name: string, bytes: Uint8Array): void {
    if (this.#descriptor !== undefined && this.#descriptor.name !== name) {
      const names = listed([this.#descriptor.name, name]);
      throw new FormatError("FORMAT_UNSUPPORTED", `the archive has two OVF descriptors: ${names}`, {
        remedy: SELECT_MEMBER,
      });
    }
    this.#descriptor = { name, bytes: Uint8Array.from(bytes), machines: readMachines(bytes, this.#configuration) };
  }

  /**
   * Accepts a further descriptor if it has the same drives, as when an appliance has one for each hardware version.
   * @throws FormatError as `readMachines`, FORMAT_UNSUPPORTED if the drives differ
   */
  checkAlternative(name: string, bytes: Uint8Array): void {
    const first = this.#descriptor?.name ?? "";
    const isSame = mediaOf(readMachines(bytes, this.#configuration)) === mediaOf(this.machines);
    if (isSame && folderOf(name) === folderOf(first)) return;
    const message = `the archive has several OVF descriptors with different drives: ${listed([first, name])}`;
    throw new FormatError("FORMAT_UNSUPPORTED", message, {
      remedy: "Extract the archive, and give one of its .ovf files as the source.",
    });
  }

  addManifest(name: string, bytes: Uint8Array): void {
    if (this.#manifests.size < MAX_MANIFESTS) this.#manifests.set(name, Uint8Array.from(bytes));
    else this.#hasDroppedManifest = true;
  }

  forgetDescriptor(): void {
    this.#descriptor = undefined;
  }

  forgetManifests(isUnwanted: (name: string) => boolean): void {
    for (const name of this.#manifests.keys()) if (isUnwanted(name)) this.#manifests.delete(name);
  }

  /**
   * Returns the only disk that has a file. Requires a descriptor.
   * @throws FormatError FORMAT_UNSUPPORTED if there are several or none, or if it cannot be read on its own
   */
  onlyDisk(): OvfDisk & { readonly href: string } {
    const disks = this.#disks();
    const [disk, ...others] = disks;
    if (disk === undefined) {
      throw new FormatError("FORMAT_UNSUPPORTED", "the OVF descriptor lists no disk file", { remedy: SELECT_MEMBER });
    }
    if (others.some((other) => other.href !== disk.href)) {
      const names = [...new Set(disks.map((each) => each.href))];
      throw new FormatError("FORMAT_UNSUPPORTED", `the OVA has ${names.length} disks: ${listed(names)}`, {
        remedy: [SELECT_MEMBER, OR_ALL],
        context: { members: names.slice(0, 20) },
      });
    }
    refuseDelta(disk);
    return disk;
  }

  /** False if the descriptor has no disk of the wanted name. */
  get hasDisk(): boolean {
    return this.#disks().length > 0;
  }

  /** True if there are manifests, but none that was kept is the descriptor's. */
  get hasOnlyOtherManifests(): boolean {
    return (this.#manifests.size > 0 || this.#hasDroppedManifest) && !this.hasManifest;
  }

  /** True if the descriptor's `href` means the member `name`. */
  refersTo(href: string, name: string): boolean {
    const folder = folderOf(this.#descriptor?.name ?? "");
    // An oVirt appliance has the layout of an export domain.
    const images = folder.replace(/(?<=^|\/)master\/vms\/[^/]+\/$/, "images/");
    return spellingsOf(href).some((path) => folder + path === name || images + path === name);
  }

  /** Whether the descriptor has a Disk or a drive for the member. */
  declares(name: string): boolean {
    const { declared, declined, disks, cdroms } = this.machines;
    return [...declared, ...declined, ...disks, ...cdroms].some(
      (disk) => hasFile(disk) && this.refersTo(disk.href, name),
    );
  }

  /** True if a manifest has been read that applies, or may apply once the descriptor arrives. */
  get hasManifest(): boolean {
    return this.#manifestBytes() !== undefined;
  }

  /**
   * Returns the manifest's digest of a member, or undefined if no manifest applies or it does not list the member.
   * @throws FormatError as `parseManifest`
   */
  digestOf(name: string): ManifestDigest | undefined {
    const manifest = this.#manifestBytes();
    if (manifest === undefined) return undefined;
    if (this.#parsed?.bytes !== manifest.bytes)
      this.#parsed = { bytes: manifest.bytes, digests: parseManifest(manifest.bytes) };
    const { digests } = this.#parsed;
    const folder = folderOf(manifest.name);
    return digests.get(name) ?? (name.startsWith(folder) ? digests.get(name.slice(folder.length)) : undefined);
  }

  /** @throws FormatError FORMAT_CORRUPT if the descriptor's digest is not the manifest's */
  checkDescriptor(hash: HashBytes): void {
    if (this.#descriptor === undefined) return;
    const { name, bytes } = this.#descriptor;
    const digest = this.digestOf(name);
    if (digest !== undefined && hash(digest.algorithm, bytes) !== digest.hex)
      throw digestDiffers(name, digest.algorithm);
  }

  /** @param declared the size that the descriptor gives the file */
  warningsFor(name: string, size: number, isListed: boolean, declared: number | undefined): Warning[] {
    const warnings: Warning[] = [];
    if (this.hasManifest && !isListed) {
      const message = `the OVA's manifest does not list ${quoted(name)}, so its checksum is not verified`;
      warnings.push({ code: "OVA_DISK_NOT_IN_MANIFEST", message });
    }
    if (this.hasOnlyOtherManifests) {
      const message = `found no manifest with the name of the OVF descriptor, so ${quoted(name)} is not verified`;
      warnings.push({ code: "OVA_MANIFEST_UNCHECKED", message });
    }
    if (declared !== undefined && declared !== size) {
      const message = `${quoted(name)} is ${size} bytes, but the OVF descriptor says ${declared}`;
      warnings.push({ code: "OVA_SIZE_DIFFERS", message, ...(isListed && { severity: "note" }) });
    }
    return warnings;
  }

  /** The candidates for a conversion of one disk. */
  #disks(): (OvfDisk & { readonly href: string })[] {
    const wanted = this.#wanted;
    const [disks, declared] = [this.machines.disks.filter(hasFile), this.machines.declared.filter(hasFile)];
    if (wanted !== undefined)
      return [...declared, ...disks].filter(({ href }) => spellingsOf(href).some((name) => isCalled(name, wanted)));
    // A single Disk with a file is what is meant, whichever drive has it.
    return disks.length === 0 || new Set(declared.map(({ href }) => href)).size === 1 ? declared : disks;
  }

  /** Returns the only manifest, or the one with the same base name as the descriptor. */
  #manifestBytes(): { readonly name: string; readonly bytes: Uint8Array } | undefined {
    const [first, ...others] = [...this.#manifests].map(([name, bytes]) => ({ name, bytes }));
    if (first === undefined || others.length === 0) return first;
    const descriptor = this.#descriptor;
    return descriptor && [first, ...others].find(({ name }) => isManifestOf(name, descriptor.name));
  }
}

export function digestDiffers(name: string, algorithm: DigestAlgorithm): FormatError {
  return new FormatError(
    "FORMAT_CORRUPT",
    `the ${algorithm} checksum of ${quoted(name)} does not match the OVA's manifest`,
    {
      remedy: "Download the OVA again; it was modified or corrupted after its export.",
    },
  );
}

export function refuseDelta(disk: OvfDisk): void {
  if (disk.parent !== undefined) {
    const message = `the OVA's disk ${quoted(disk.href ?? disk.id)} is a delta disk that needs its parent ${quoted(disk.parent)}`;
    throw new FormatError("FORMAT_UNSUPPORTED", message, {
      remedy: "Export a full clone of the virtual machine, which has no snapshots.",
    });
  }
}

/** @param other the archive's only disk, which the descriptor does not mention */
export function missingDisk(href: string, other?: string): FormatError {
  const message = `the OVA's disk ${quoted(href)} is not in the archive`;
  if (other === undefined) return new FormatError("FORMAT_INVALID", message);
  return new FormatError("FORMAT_INVALID", `${message}, whose only disk is ${quoted(other)}`, {
    remedy: orUnderCdi(advise`Select it with ${PARSER_OPTION.member}.`, "Extract the OVA, and import its disk."),
  });
}

export function hasFile<Disk extends OvfDisk>(disk: Disk): disk is Disk & { readonly href: string } {
  return disk.href !== undefined;
}

/** What decides the content of each drive, as text that can be compared. */
function mediaOf({ disks, cdroms }: OvfMachines): string {
  return JSON.stringify(
    [disks, cdroms].map((drives) => drives.map(({ href, capacity, parent }) => [href ?? capacity, parent])),
  );
}

function folderOf(name: string): string {
  return name.slice(0, name.lastIndexOf("/") + 1);
}
