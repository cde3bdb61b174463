/**
 * The disks of an OVF descriptor as its virtual machine has them (DMTF DSP0243, "VirtualHardwareSection").
 */
import type { Warning } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { parseEnvelope, readDisks } from "./ova.ts";
import type { OvfDisk } from "./ova.ts";
import { listed } from "./shown-names.ts";
import { attribute, children, childText } from "./xml.ts";
import type { XmlNode } from "./xml.ts";

/** CIM's resource type. */
const DISK_DRIVE = "17";

/** In the order of the hardware items; disks that no item names come last. @throws FormatError as `parseOvf` */
export function machineDisks(xml: Uint8Array): OvfDisk[] {
  const envelope = parseEnvelope(xml);
  const drives = descendants(envelope, ["Item", "StorageItem"])
    .filter((item) => childText(item, "ResourceType") === DISK_DRIVE || /\/disk\//.test(resourceOf(item)))
    .map((item) => /^(?:ovf:)?\/?(disk|file)\/(.+)$/.exec(resourceOf(item)) ?? []);
  const fileIds = drives.flatMap(([, kind, id = ""]) => (kind === "file" ? id : []));
  const defaults = new Map(
    descendants(envelope, ["Property"]).map((node) => [`\${${attribute(node, "key")}}`, attribute(node, "value")]),
  );
  const disks = readDisks(envelope, fileIds, defaults);
  const byId = Map.groupBy(disks, ({ id }) => id);
  const attached = [...new Set(drives.map(([, , id = ""]) => id))].flatMap((id) => byId.get(id) ?? []);
  return [...new Set([...attached, ...disks])];
}

/** For information only: a descriptor that cannot be read has no disks. */
export function listedDisks(xml: Uint8Array | undefined): OvfDisk[] {
  try {
    return xml === undefined ? [] : machineDisks(xml);
  } catch (error) {
    if (error instanceof FormatError) return [];
    throw error;
  }
}

/** Says that converting one disk leaves out those without a file. */
export function blankDiskNotes(xml: Uint8Array | undefined): Warning[] {
  const ids = listedDisks(xml).flatMap(({ id, href }) => (href === undefined ? id : []));
  if (ids.length === 0) return [];
  return [
    {
      code: "OVF_BLANK_DISKS",
      message: `the OVF descriptor also declares blank disks, which were not created: ${listed(ids)}`,
    },
  ];
}

function resourceOf(item: XmlNode): string {
  return childText(item, "HostResource") ?? "";
}

/** OVF 0.9 calls them Content and Section. The parser limits the depth. */
const CONTAINERS = [
  "VirtualSystemCollection",
  "VirtualSystem",
  "VirtualHardwareSection",
  "ProductSection",
  "Content",
  "Section",
];

function descendants(node: XmlNode, names: readonly string[]): XmlNode[] {
  const below = CONTAINERS.flatMap((name) => children(node, name)).flatMap((child) => descendants(child, names));
  return [...names.flatMap((name) => children(node, name)), ...below];
}
