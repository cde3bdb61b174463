/**
 * Looks up a VM's snapshots and disks. It only reads, and refuses every ambiguous name.
 */
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { children, childText, textOf, type XmlNode } from "../../../formats/archives/xml.ts";
import { advise } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { SourceError, UsageError } from "../../errors.ts";
import { disksNamed, isSameDisk, parseDisks, type VirtualDisk } from "./disks.ts";
import { shownName } from "./object-names.ts";
import type { CallOptions, Session } from "./session.ts";
import { child, referenceOf, type Reference } from "./soap.ts";

/** vSphere allows a VM at most 496 snapshots. */
const MAX_SNAPSHOTS = 512;

/** The limit on parents that are followed from a datastore up to the root folder. */
const MAX_FOLDER_DEPTH = 32;

const DEVICES = "config.hardware.device";

export interface Snapshot {
  readonly reference: Reference;
  /** The snapshot names from the root of the snapshot tree down to this snapshot. */
  readonly path: readonly string[];
}

export interface VirtualMachine {
  readonly reference: Reference;
  readonly name: string;
  /** `poweredOff`, `poweredOn` or `suspended`. */
  readonly powerState: string;
  /** Changes whenever the VM's configuration changes. */
  readonly revision: string;
  readonly disks: readonly VirtualDisk[];
  readonly snapshots: readonly Snapshot[];
  /** The ID of the snapshot that the VM's present state follows. */
  readonly currentSnapshot: string | undefined;
}

/** A VM as it is now, or as of a snapshot. */
export interface VmState {
  readonly vm: VirtualMachine;
  readonly snapshot: Snapshot | undefined;
  readonly disks: readonly VirtualDisk[];
}

/** Identifies the state of a snapshot, or of a VM that is powered off. */
export function revisionOf({ vm, snapshot }: VmState): string {
  return snapshot?.reference.id ?? vm.revision;
}

export class Inventory {
  readonly #session: Session;
  readonly #options: CallOptions;

  constructor(session: Session, options: CallOptions) {
    this.#session = session;
    this.#options = options;
  }

  /**
   * @param snapshotName the snapshot's ID, name or path in the snapshot tree
   * @throws SourceError, UsageError
   */
  async readState(reference: Reference, snapshotName: string | undefined): Promise<VmState> {
    const paths = ["name", "runtime.powerState", "config.changeVersion", DEVICES, "snapshot"];
    const values = await this.#session.properties(reference, paths, this.#options);
    const text = (path: string): string => textOf(values.get(path) ?? {}) ?? "";
    const vm = {
      reference,
      name: shownName(text("name")),
      powerState: text("runtime.powerState"),
      revision: text("config.changeVersion"),
      disks: this.#disksIn(values),
      snapshots: snapshotsIn(children(values.get("snapshot") ?? {}, "rootSnapshotList"), []),
      currentSnapshot: referenceOf(child(values.get("snapshot"), "currentSnapshot"))?.id,
    };
    if (vm.snapshots.length > MAX_SNAPSHOTS) throw this.#session.invalid("RetrievePropertiesEx");
    if (snapshotName === undefined) return { vm, snapshot: undefined, disks: vm.disks };
    const snapshot = chooseSnapshot(vm, snapshotName);
    return { vm, snapshot, disks: await this.#disksOf(snapshot) };
  }

  /**
   * Selects a disk of `state`. Taking a snapshot changes a disk's file name, so the name that the disk has in the VM or
   * in any of its snapshots is accepted.
   * @param name if undefined, the VM must have only one disk
   * @throws SourceError SOURCE_NOT_FOUND; UsageError if several disks match
   */
  async chooseDisk(state: VmState, name: string | undefined): Promise<VirtualDisk> {
    const { vm, snapshot, disks } = state;
    const found = name === undefined ? disks : await this.#named(state, name);
    const [disk] = found;
    if (disk !== undefined && found.length === 1) return disk;
    const owner = `${snapshot === undefined ? "" : "this snapshot of "}the VM ${quoted(vm.name)}`;
    const named = name === undefined ? "" : ` named ${quoted(name)}`;
    const files = (some: readonly VirtualDisk[]): string => listed(some.map(({ file }) => file));
    if (disk !== undefined) {
      throw new UsageError(`${owner} has ${found.length} disks${named}: ${files(found)}`, {
        remedy:
          name === undefined
            ? advise`Choose one with ${{ local: OPTION.member, pod: "backingFile", job: "IMPORTER_BACKING_FILE" }}.`
            : "Specify the full name of one.",
      });
    }
    const remedy = disks.length === 0 ? {} : { remedy: `Its disks are ${files(disks)}.` };
    throw new SourceError("SOURCE_NOT_FOUND", `${owner} has no disk${named}`, remedy);
  }

  /** A datastore's name and the inventory path of its datacenter, as the API spells them. @throws SourceError */
  async locateDatastore(datastore: Reference): Promise<{ readonly name: string; readonly datacenter: string }> {
    const ancestry: { readonly type: string; readonly name: string }[] = [];
    for (let at: Reference | undefined = datastore; at !== undefined && ancestry.length < MAX_FOLDER_DEPTH;) {
      const values = await this.#session.properties(at, ["name", "parent"], this.#options);
      ancestry.push({ type: at.type, name: textOf(values.get("name") ?? {}) ?? "" });
      at = referenceOf(values.get("parent"));
    }
    const start = ancestry.findIndex(({ type }) => type === "Datacenter");
    if (start === -1 || ancestry.length === MAX_FOLDER_DEPTH) throw this.#session.invalid("RetrievePropertiesEx");
    // The root folder is not part of a path.
    const names = ancestry.slice(start, -1).map(({ name }) => name);
    return { name: ancestry[0]?.name ?? "", datacenter: names.reverse().join("/") };
  }

  async #named({ vm, disks }: VmState, name: string): Promise<VirtualDisk[]> {
    const own = disksNamed(disks, name);
    if (own.length > 0) return own;
    for (const other of [undefined, ...vm.snapshots]) {
      const named = disksNamed(other === undefined ? vm.disks : await this.#disksOf(other), name);
      if (named.length > 0) return disks.filter((disk) => named.some((one) => isSameDisk(one, disk)));
    }
    return [];
  }

  async #disksOf({ reference }: Snapshot): Promise<VirtualDisk[]> {
    return this.#disksIn(await this.#session.properties(reference, [DEVICES], this.#options));
  }

  #disksIn(values: ReadonlyMap<string, XmlNode>): VirtualDisk[] {
    const disks = parseDisks(values.get(DEVICES) ?? {});
    if (disks === undefined) throw this.#session.invalid("RetrievePropertiesEx");
    return disks;
  }
}

function snapshotsIn(trees: readonly XmlNode[], above: readonly string[]): Snapshot[] {
  return trees.flatMap((tree) => {
    const reference = referenceOf(child(tree, "snapshot"));
    const path = [...above, shownName(childText(tree, "name") ?? "")];
    return [...(reference ? [{ reference, path }] : []), ...snapshotsIn(children(tree, "childSnapshotList"), path)];
  });
}

function chooseSnapshot({ name: vmName, snapshots }: VirtualMachine, name: string): Snapshot {
  const byId = snapshots.filter(({ reference }) => reference.id === name);
  const found = byId.length > 0 ? byId : snapshots.filter(({ path }) => [path.at(-1), path.join("/")].includes(name));
  const [snapshot] = found;
  if (snapshot !== undefined && found.length === 1) return snapshot;
  if (snapshot !== undefined) {
    throw new UsageError(`the VM ${quoted(vmName)} has ${found.length} snapshots named ${quoted(name)}`, {
      remedy: `Specify the ID of one: ${listed(found.map(({ reference }) => reference.id))}.`,
    });
  }
  const names = snapshots.map(({ path }) => path.at(-1) ?? "");
  throw new SourceError("SOURCE_NOT_FOUND", `the VM ${quoted(vmName)} has no snapshot ${quoted(name)}`, {
    remedy: names.length === 0 ? "It has no snapshots." : `Its snapshots are ${listed(names)}.`,
  });
}
