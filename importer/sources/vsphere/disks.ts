/**
 * The virtual disks in a device list, of a VM or of a snapshot.
 */
import { children, childText, type XmlNode } from "../../../formats/archives/xml.ts";
import { child, childCount, referenceOf, typeOf, type Reference } from "./soap.ts";

export interface VirtualDisk {
  /** The device key. It is reused if another disk is later attached at the same controller and unit. */
  readonly key: string;
  /** Such as `Hard disk 1`. */
  readonly label: string;
  /** In bytes. */
  readonly capacity: number;
  /** `[datastore] folder/disk.vmdk` */
  readonly file: string;
  /** The files that `file` is a delta of, nearest first. */
  readonly parents: readonly string[];
  readonly datastore: Reference | undefined;
  /** Controller type, bus and unit as an export lease names them: `ParaVirtualSCSIController0:1`. */
  readonly slot: string;
  /** Identifies the disk's content for changed block tracking; undefined if that is off. */
  readonly changeId: string | undefined;
  /** The disk is in independent mode, so snapshots do not freeze it. */
  readonly isIndependent: boolean;
  /**
   * The reason why the disk's data is not in a flat file that only this VM writes; undefined if it is in such a file.
   */
  readonly whyNotFlat: string | undefined;
}

/** @returns undefined if a disk lacks its key or capacity */
export function parseDisks(deviceList: XmlNode): VirtualDisk[] | undefined {
  const devices = children(deviceList, "VirtualDevice");
  const byKey = new Map(devices.map((device) => [childText(device, "key"), device]));
  const disks = devices
    .filter((device) => typeOf(device) === "VirtualDisk")
    .map((device) => parseDisk(device, byKey.get(childText(device, "controllerKey")) ?? {}));
  return disks.every((disk) => disk !== undefined) ? disks : undefined;
}

function parseDisk(device: XmlNode, controller: XmlNode): VirtualDisk | undefined {
  const key = childText(device, "key");
  const capacity = childCount(device, "capacityInBytes");
  if (key === undefined || capacity === undefined) return undefined;
  const backing = child(device, "backing") ?? {};
  const changeId = childText(backing, "changeId") ?? "";
  const parents: string[] = [];
  // This loop is bounded, because the XML parser limits the nesting depth.
  for (let parent = child(backing, "parent"); parent !== undefined; parent = child(parent, "parent")) {
    parents.push(childText(parent, "fileName") ?? "");
  }
  return {
    key,
    label: childText(child(device, "deviceInfo") ?? {}, "label") ?? `disk ${key}`,
    capacity,
    file: childText(backing, "fileName") ?? "",
    parents,
    datastore: referenceOf(child(backing, "datastore")),
    slot: `${typeOf(controller)}${childText(controller, "busNumber") ?? ""}:${childText(device, "unitNumber") ?? ""}`,
    changeId: isChangeId(changeId) ? changeId : undefined,
    isIndependent: childText(backing, "diskMode")?.startsWith("independent") === true,
    whyNotFlat: whyNotFlat(backing),
  };
}

/** Such as `52 de c0 d9 b9 43 9d 10-61 d5 4c 1b e9 7b 65 63/81`. */
export function isChangeId(text: string): boolean {
  return /^[\da-f ]{16,32}-[\da-f ]{16,32}\/[\da-f]{1,20}$/i.test(text);
}

function whyNotFlat(backing: XmlNode): string | undefined {
  if (child(backing, "parent") !== undefined) return "the disk has a parent, so its flat file is stale";
  if (typeOf(backing) !== "VirtualDiskFlatVer2BackingInfo") return "this type of disk has no flat file";
  if (child(backing, "keyId") !== undefined) return "the disk is encrypted";
  return childText(backing, "sharing") === "sharingMultiWriter" ? "other VMs may be writing to the disk" : undefined;
}

/**
 * The disks whose label or file is `name`; if there are none, the disks with a parent file of that name. A file may be
 * named without its folder.
 */
export function disksNamed(disks: readonly VirtualDisk[], name: string): VirtualDisk[] {
  const isNamed = (file: string): boolean => file === name || file.replace(/^\[.*?\] (?:.*\/)?/s, "") === name;
  const direct = disks.filter(({ label, file }) => label === name || isNamed(file));
  return direct.length > 0 ? direct : disks.filter(({ parents }) => parents.some(isNamed));
}

/** Whether `a` and `b` are the same disk at different times, such as in a VM and in its snapshot. */
export function isSameDisk(a: VirtualDisk, b: VirtualDisk): boolean {
  return a.key === b.key && (a.parents.at(-1) ?? a.file) === (b.parents.at(-1) ?? b.file);
}
