/**
 * The virtual machines of an OVF descriptor, and their drives in one deployment option.
 * @see DMTF DSP0243, "VirtualHardwareSection" and "DeploymentOptionSection"
 */
import type { Warning } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { advise, PARSER_OPTION } from "../remedy.ts";
import { isCalled, spellingsOf } from "./member-names.ts";
import { bytesOf, parseEnvelope, readDisks, type OvfDisk } from "./ova.ts";
import { listed, quoted } from "./shown-names.ts";
import { attribute, children, childText, type XmlNode } from "./xml.ts";

/** In all machines of a descriptor. Each is an open file until the last is converted. */
export const MAX_DRIVES = 1024;

/** CIM's resource types. */
const DISK_DRIVE = "17";
const OPTICAL_DRIVES: readonly (string | undefined)[] = ["15", "16"];

/** A disk or a CD in a drive. Drives that name the same Disk each get their own copy. */
export interface OvfDrive extends OvfDisk {
  /** The machine's name; empty if the descriptor does not say which has the disk. */
  readonly vm: string;
}

export interface OvfConfiguration {
  readonly id: string;
  readonly label: string;
  readonly isDefault: boolean;
}

export interface OvfMachines {
  /** The hard disks, in the order of the machines and their hardware items. */
  readonly disks: readonly OvfDrive[];
  /** Each file that is in a CD drive, once. */
  readonly cdroms: readonly OvfDrive[];
  /** All Disk elements, whether or not a drive has them. */
  readonly declared: readonly OvfDisk[];
  /** The media that depend on the configuration, if the user has chosen one. Those in no drive need no warning. */
  readonly declined: readonly OvfDisk[];
}

export const NO_MACHINES: OvfMachines = { disks: [], cdroms: [], declared: [], declined: [] };

const HOW_TO_GET = advise`; ${PARSER_OPTION.member} converts such a file alone`;

const HOW_TO_GET_CD = {
  local: advise`; ${PARSER_OPTION.convertAllDisks} writes it too`,
  pod: advise`; import it into another volume with ${PARSER_OPTION.member}`,
  underCdi: "; extract it, and import it into another volume",
};

/** The children of a hardware item, by name. */
type Item = (name: string) => string | undefined;

/** @param configuration default: the descriptor's @throws FormatError */
export function readMachines(xml: Uint8Array, configuration?: string): OvfMachines {
  const envelope = parseEnvelope(xml);
  const chosen = choose(configurationsOf(envelope), configuration);
  const applies = (node: XmlNode): boolean =>
    chosen === undefined || (attribute(node, "configuration")?.trim() || chosen).split(/\s+/).includes(chosen);
  const { disks: declared, fileOf } = readDisks(envelope, variablesOf(envelope, applies));
  const byId = new Map(declared.map((disk) => [disk.id, disk]));
  const mediumOf = (item: Item): OvfDisk | undefined => {
    const [, kind, id = ""] = /^(?:ovf:)?\/?(disk|file)\/(.+)$/.exec(item("HostResource") ?? "") ?? [];
    return kind === "file" ? fileOf(id) : byId.get(id);
  };

  const disks: OvfDrive[] = [];
  const cdroms = new Map<string, OvfDrive>();
  let isUnclear = false;
  for (const machine of machinesIn(envelope)) {
    const vm = childText(machine, "Name") || (attribute(machine, "id") ?? "");
    for (const item of itemsOf(machine, applies)) {
      const type = item("ResourceType");
      if (OPTICAL_DRIVES.includes(type)) {
        const medium = unlessMalformed(() => mediumOf(item));
        if (medium?.href !== undefined && !cdroms.has(medium.href)) cdroms.set(medium.href, { ...medium, vm });
      } else if (type === DISK_DRIVE || /\bdisk\//.test(item("HostResource") ?? "")) {
        const disk = mediumOf(item) ?? blankDiskOf(item);
        if (disk === undefined) isUnclear = true;
        else disks.push({ ...disk, vm });
      }
    }
  }
  // Without drives that say which disks they have, as in oVirt's descriptors, no Disk may be left out.
  if (isUnclear || disks.length === 0) {
    const named = new Set(descendants(envelope, ITEMS).map((node) => (applies(node) ? "" : resourceId(node))));
    for (const { id } of [...disks, ...cdroms.values()]) named.add(id);
    disks.push(...declared.filter(({ id }) => !named.has(id)).map((disk) => ({ ...disk, vm: "" })));
  }
  if (disks.length + cdroms.size > MAX_DRIVES)
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", `the OVF descriptor has more than ${MAX_DRIVES} drives`);
  const ofOthers = configuration === undefined ? [] : varyingItems(envelope);
  const declined = ofOthers.flatMap((node) => unlessMalformed(() => mediumOf((name) => childText(node, name))) ?? []);
  return { disks, cdroms: [...cdroms.values()], declared, declined };
}

/** For information only: a descriptor that cannot be read has no drives. */
export function listedMachines(xml: Uint8Array | undefined, configuration?: string): OvfMachines {
  return (xml && unlessMalformed(() => readMachines(xml, configuration))) ?? NO_MACHINES;
}

export function listedConfigurations(xml: Uint8Array | undefined): OvfConfiguration[] {
  return (xml && unlessMalformed(() => configurationsOf(parseEnvelope(xml)))) ?? [];
}

/** Says that converting one disk leaves out those without a file. */
export function blankDiskNotes({ disks }: OvfMachines): Warning[] {
  const ids = disks.flatMap(({ id, href }) => (href === undefined ? id : []));
  const message = `the OVF descriptor also declares blank disks, which were not created: ${listed(ids)}`;
  return ids.length === 0 ? [] : [{ code: "OVF_BLANK_DISKS", message }];
}

/**
 * Says that converting one disk leaves out the CDs. Some appliances install themselves from a CD onto an empty disk.
 * @param member the file that the user asked for, which may itself be a CD
 */
export function cdromNotes({ cdroms }: OvfMachines, member: string | undefined, isEmpty: boolean): Warning[] {
  const isConverted = (href: string): boolean =>
    member !== undefined && spellingsOf(href).some((name) => isCalled(name, member) || isCalled(member, name));
  const names = cdroms.flatMap(({ href }) => (href === undefined || isConverted(href) ? [] : href));
  const message = `${isEmpty ? "the disk is empty, and " : ""}the appliance's CD was left out: ${listed(names)}`;
  const code = isEmpty && member === undefined ? "OVF_DISK_EMPTY" : "OVF_CD_LEFT_OUT";
  return names.length === 0 ? [] : [{ code, message, advice: HOW_TO_GET_CD }];
}

/** @param converted the drives that are written @param others members that look like disks, but have no Disk element */
export function leftOutWarnings(
  { disks, declared, declined }: OvfMachines,
  converted: readonly OvfDisk[],
  others: readonly string[] = [],
): Warning[] {
  const expected = declared.filter(({ href }) => !declined.some((other) => other.href === href));
  const left = new Set([...disks, ...expected].flatMap(({ href }) => href ?? []).concat(others));
  for (const { href = "" } of converted) left.delete(href);
  const message = `left out ${listed([...left])}, which may be in no drive or belong to another configuration`;
  // The descriptor accounts for a declared disk that no drive has.
  const mayBeUsed = [...disks.map(({ href = "" }) => href), ...others].some((href) => left.has(href));
  const severity = mayBeUsed ? "disk-warning" : "note";
  return left.size === 0 ? [] : [{ code: "OVA_FILE_LEFT_OUT", message, advice: HOW_TO_GET, severity }];
}

function configurationsOf(envelope: XmlNode): OvfConfiguration[] {
  const nodes = children(envelope, "DeploymentOptionSection").flatMap((node) => children(node, "Configuration"));
  const usual = nodes.find((node) => /^(?:true|1)$/.test(attribute(node, "default") ?? "")) ?? nodes[0];
  return nodes.map((node) => ({
    id: attribute(node, "id") ?? "",
    label: childText(node, "Label") ?? "",
    isDefault: node === usual,
  }));
}

function choose(configurations: readonly OvfConfiguration[], wanted: string | undefined): string | undefined {
  const found = configurations.find(({ id, isDefault }) => (wanted === undefined ? isDefault : id === wanted));
  if (found !== undefined || wanted === undefined) return found?.id;
  const known = configurations.length === 0 ? "none" : listed(configurations.map(({ id }) => id));
  const message = `the OVF descriptor has no configuration ${quoted(wanted)}; it has ${known}`;
  throw new FormatError("FORMAT_UNRECOGNISED", message);
}

/** The default values of properties, keyed as a capacity refers to them. */
function variablesOf(envelope: XmlNode, applies: (node: XmlNode) => boolean): Map<string, string | undefined> {
  return new Map(
    descendants(envelope, ["Property"]).map((node) => [
      `\${${attribute(node, "key")}}`,
      attribute(children(node, "Value").findLast(applies) ?? node, "value"),
    ]),
  );
}

/** Those of inner collections come first. */
function machinesIn(node: XmlNode): XmlNode[] {
  const inner = children(node, "VirtualSystemCollection").flatMap(machinesIn);
  const old = children(node, "Content").flatMap((content) => [content, ...machinesIn(content)]);
  return [...inner, ...children(node, "VirtualSystem"), ...old];
}

const ITEMS = ["Item", "StorageItem"];

/** Several hardware sections are alternatives for different hypervisors, so the first counts. */
function itemsOf(machine: XmlNode, applies: (node: XmlNode) => boolean): Item[] {
  const sections = [...children(machine, "VirtualHardwareSection"), ...children(machine, "Section")];
  const nodes = sections.map((section) => descendants(section, ITEMS)).find((found) => found.length > 0) ?? [];
  const items: XmlNode[][] = [];
  const byInstance = new Map<string | undefined, XmlNode[]>();
  for (const node of nodes.filter(applies)) {
    const id = childText(node, "InstanceID");
    const earlier = id ? byInstance.get(id) : undefined;
    // A configuration's item overrides the fields of an earlier one. Without configurations, a repeated ID is only a slip.
    if (earlier !== undefined && [node, ...earlier].some((one) => attribute(one, "configuration")))
      earlier.unshift(node);
    else byInstance.set(id, items[items.push([node]) - 1] ?? []);
  }
  return items.map((parts) => (name) => parts.map((part) => childText(part, name)).find((text) => text !== undefined));
}

/** The items that depend on the configuration: those that name one, and the common items that they override. */
function varyingItems(envelope: XmlNode): XmlNode[] {
  const nodes = descendants(envelope, ITEMS);
  const keyOf = (node: XmlNode): string | XmlNode => childText(node, "InstanceID") || node;
  const varying = new Set(nodes.filter((node) => attribute(node, "configuration")).map(keyOf));
  return nodes.filter((node) => varying.has(keyOf(node)));
}

/** Since OVF 2 a drive may state a size instead of naming a Disk. */
function blankDiskOf(item: Item): OvfDisk | undefined {
  const units = item("AllocationUnits");
  const capacity = units === undefined || item("HostResource") ? undefined : bytesOf(item("VirtualQuantity"), units);
  const none = { href: undefined, fileSize: undefined, chunkSize: undefined, parent: undefined };
  return capacity
    ? { ...none, id: item("ElementName") ?? "", capacity, format: "", compression: "identity" }
    : undefined;
}

function resourceId(item: XmlNode): string {
  return childText(item, "HostResource")?.replace(/^.*\//s, "") ?? "";
}

function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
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
