/**
 * The descriptor of a VMDK: text that names the disk's type, its parent, and the extents that hold its data.
 *
 * VMware "Virtual Disk Format 5.0", "The Descriptor File". It is either a separate file or embedded in a sparse extent.
 * It is untrusted, so text from it is shortened and sanitized before it is displayed.
 */
import { isAscii, isUtf8 } from "node:buffer";
import { ascii } from "../helpers/bytes.ts";
import type { Identity, SnapshotLink } from "../disk-format.ts";
import { followOr, FormatError } from "../errors.ts";
import { decodeText, toUtf8 } from "../helpers/text.ts";
import { isDeviceName } from "../identify/device-name.ts";

export const MAX_DESCRIPTOR_LENGTH = 256 * 1024; // usual: 10 KiB

const NO_PARENT = "ffffffff";
/** The content ID that VMware gives every new disk. */
const NEW_DISK_CID = "fffffffe";
const READABLE_TYPES = ["monolithicSparse", "streamOptimized"];
/** A physical disk of VirtualBox or Workstation. qemu-img reads neither type. */
const DEVICE_TYPES = ["fullDevice", "partitionedDevice"];
/** The extents of a raw device mapping on ESXi, which cannot be followed. */
const MAPPING_TYPES = ["VMFSRAW", "VMFSRDM"];
/** Of vSphere, and of Workstation and Fusion. */
const KEY_FIELDS = ["encryptionkeys", "encryption.keysafe", "encryption.data"];
const MAX_NAMES_SHOWN = 8;
const MAX_NAME_LENGTH = 100;

const EXTENT_LINE =
  /^(?:RW|RDONLY|NOACCESS)[ \t]+(\d{1,15})[ \t]+([A-Za-z0-9]{1,20})(?:[ \t]+"([^"]*)"(?:[ \t]+(\d+))?)?/;
const VALUE_LINE = /^([A-Za-z.]{1,40})[ \t]*=[ \t]*(.*)$/;

export const CLONE_FIRST = "Clone the disk first: vmkfstools -i <disk> <new disk>.";

const AS_ONE_FILE = followOr(
  "merge the extents into one file: vmware-vdiskmanager -r <descriptor> -t 0 <new file>, or qemu-img convert -f vmdk -O qcow2 <descriptor> <new file>.",
  " on the descriptor",
);

export interface DescribedExtent {
  /** `SPARSE`, `FLAT`, `ZERO`, `VMFS`, … */
  readonly type: string;
  readonly sizeInSectors: number;
  /** As written in the descriptor; empty for `ZERO`. */
  readonly fileName: string;
  /** The name in the declared encoding, if that differs. Editors leave the declaration stale, so either may be right. */
  readonly declaredName?: string;
  /** Where a flat extent starts in its file. */
  readonly offsetInSectors?: number;
}

export interface Descriptor {
  readonly identity: Identity;
  readonly parent: SnapshotLink | undefined;
  readonly createType: string | undefined;
  /** NaN if they are missing. */
  readonly cids: { readonly own: number; readonly parent: number };
  readonly extents: readonly DescribedExtent[];
}

/** A descriptor file starts with its title, or with its version after comments. */
export function isDescriptorFile(head: Uint8Array): boolean {
  const text = decodeText(head.subarray(0, 512)).trimStart();
  return (
    /^# ?Disk Descriptor ?File/i.test(text) ||
    (/^version ?= ?\d\s*$/m.test(text) && /^(?:#|version)/.test(text) && /^CID ?=/m.test(text))
  );
}

/**
 * Reads a descriptor. A NUL ends it.
 * @param isStrict an unknown line is an error, since it may be a mistyped extent; else it is skipped
 * @throws FormatError FORMAT_UNSUPPORTED if the disk is encrypted
 */
export function parseDescriptor(stored: Uint8Array, isStrict = false): Descriptor {
  const bytes = toUtf8(stored);
  const nul = bytes.indexOf(0);
  const content = bytes.subarray(0, nul < 0 ? bytes.length : nul);
  // Either gives the same bytes back.
  const lossless = isUtf8(content) ? "utf8" : "latin1";
  const text = content.toString(lossless);
  const values = new Map<string, string>();
  const extents: DescribedExtent[] = [];
  for (const line of text.split(/\r\n|\r|\n/).map((raw) => raw.trim())) {
    const extent = EXTENT_LINE.exec(line);
    if (isStrict && !/^(?:$|\s*#|[\w.]+\s*=)/.test(line.slice(extent?.[0].length))) {
      throw new FormatError("FORMAT_INVALID", `the VMDK descriptor has an invalid line: ${shown(line)}`);
    }
    if (extent !== null) {
      extents.push({
        sizeInSectors: Number(extent[1]),
        type: (extent[2] ?? "").toUpperCase(),
        fileName: extent[3] ?? "",
        ...(Number(extent[4]) > 0 ? { offsetInSectors: Number(extent[4]) } : {}),
      });
      continue;
    }
    const value = VALUE_LINE.exec(line);
    if (value !== null) values.set((value[1] ?? "").toLowerCase(), (value[2] ?? "").replace(/^"(.*)"$/, "$1"));
  }
  refuseEncrypted(values);
  const spellingsOf = (written: string): [string, string] => {
    const name = Buffer.from(written, lossless);
    const plain = lossless === "utf8" ? written : ascii(name);
    return [plain, decoded(name, values.get("encoding")) ?? plain];
  };
  const hints = [...new Set(spellingsOf(values.get("parentfilenamehint") ?? ""))].filter((name) => name !== "");
  return {
    identity: { ids: [...cidOf(values.get("cid")), ...uuidOf(values.get("ddb.uuid.image"))] },
    parent: parentOf(values, hints, extents),
    cids: {
      own: Number.parseInt(values.get("cid") ?? "", 16),
      parent: Number.parseInt(values.get("parentcid") ?? "", 16),
    },
    createType: values.get("createtype"),
    extents: extents.map((extent) => {
      const [fileName, declaredName] = spellingsOf(extent.fileName);
      return { ...extent, fileName, ...(declaredName !== fileName && { declaredName }) };
    }),
  };
}

/** Only the descriptor tells: the extents look like those of any disk. */
function refuseEncrypted(values: ReadonlyMap<string, string>): void {
  const hasKeys = KEY_FIELDS.some((field) => (values.get(field) ?? "") !== "");
  // An export is read through the filters, whatever settings it has kept.
  const hasFilter =
    /vmwarevmcrypt/i.test(values.get("ddb.iofilters") ?? "") && values.get("createtype") !== "streamOptimized";
  if (!hasKeys && !hasFilter) return;
  throw new FormatError("FORMAT_UNSUPPORTED", "this VMDK is encrypted", {
    remedy: "Decrypt the VM, or a clone of it, in VMware, and copy its files again.",
    context: { format: "vmdk", encrypted: true },
  });
}

function parentOf(
  values: ReadonlyMap<string, string>,
  names: readonly string[],
  extents: readonly DescribedExtent[],
): SnapshotLink | undefined {
  const cid = values.get("parentcid")?.toLowerCase() ?? NO_PARENT;
  if (names.length > 0 || cid !== NO_PARENT)
    return { names, identity: { ids: cidOf(cid), ...(cid === NEW_DISK_CID && { isDefault: true }) } };
  // VirtualBox sets neither field in a snapshot, only a UUID. An export or a flat disk is whole, whatever that says.
  const mayBeSnapshot = values.get("createtype") !== "streamOptimized" && extents.some(({ type }) => type === "SPARSE");
  const ids = mayBeSnapshot ? uuidOf(values.get("ddb.uuid.parent")) : [];
  return ids.length > 0 ? { names, identity: { ids } } : undefined;
}

/** The content ID, which changes with the first write after the disk is opened. QEMU omits its leading zeros. */
function cidOf(value = ""): string[] {
  return /^[\da-f]{1,8}$/i.test(value) ? [`CID ${value.toLowerCase().padStart(8, "0")}`] : [];
}

function uuidOf(value = ""): string[] {
  return /^[\da-f-]{36}$/i.test(value) && /[^0-]/.test(value) ? [`UUID ${value.toLowerCase()}`] : [];
}

/** Undefined for an unknown encoding, or bytes that are invalid in it. */
function decoded(name: Uint8Array, encoding: string | undefined): string | undefined {
  // Every encoding that VMware writes extends ASCII.
  if (encoding === undefined || isAscii(name)) return undefined;
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(name);
  } catch {
    return undefined;
  }
}

/**
 * Rejects a standalone descriptor with an error that lists the files it needs.
 * @throws FormatError FORMAT_UNSUPPORTED always
 */
export function refuseDescriptorFile(descriptor: Descriptor): never {
  refuseParent(descriptor);
  refuseDevice(descriptor);
  const isMapping = descriptor.extents.some(({ type }) => MAPPING_TYPES.includes(type));
  throw new FormatError(
    "FORMAT_UNSUPPORTED",
    `this VMDK is only a descriptor${typeText(descriptor)}: the disk is in ${namesText(descriptor)}`,
    { remedy: isMapping ? CLONE_FIRST : AS_ONE_FILE, context: { format: "vmdk", extents: shownNames(descriptor) } },
  );
}

/**
 * Accepts the descriptor embedded in a sparse extent only if that extent is the whole disk.
 * @throws FormatError FORMAT_UNSUPPORTED
 */
export function checkEmbeddedDescriptor(descriptor: Descriptor): void {
  const { createType, extents } = descriptor;
  if (createType === undefined && extents.length === 0) refuseLoneExtent();
  if (extents.length > 1 || extents.some((extent) => extent.type !== "SPARSE")) {
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      `this VMDK is one part of a disk${typeText(descriptor)} that is in ${namesText(descriptor)}`,
      { remedy: AS_ONE_FILE, context: { format: "vmdk", extents: shownNames(descriptor) } },
    );
  }
  if (createType !== undefined && !READABLE_TYPES.includes(createType)) {
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      `VMDK type ${shown(createType)} is not supported, only ${READABLE_TYPES.join(" and ")}`,
      { remedy: AS_ONE_FILE },
    );
  }
}

/** @throws FormatError FORMAT_UNSUPPORTED always: a sparse extent without a descriptor is a part of a split disk */
export function refuseLoneExtent(): never {
  throw new FormatError(
    "FORMAT_UNSUPPORTED",
    "this VMDK is one extent of a split disk: its descriptor is in another file",
    { remedy: AS_ONE_FILE },
  );
}

/** A descriptor of these types that names a regular file can be followed like any other. */
export function refuseDevice(descriptor: Descriptor): void {
  const device = descriptor.extents.find(({ fileName }) => isDeviceName(fileName));
  if (device === undefined || !DEVICE_TYPES.includes(descriptor.createType ?? "")) return;
  throw new FormatError(
    "FORMAT_UNSUPPORTED",
    `this VMDK is only a descriptor${typeText(descriptor)}: the disk is on the device ${shown(device.fileName)}`,
    {
      remedy: [
        "Convert the whole device instead, on a Linux machine that has it",
        {
          command: ": decant convert --format raw --no-unwrap DEVICE NEW.",
          library: ', with the options format: "raw" and unwrap: false.',
          pod: ", and import the result.",
        },
      ],
      context: { format: "vmdk", extents: shownNames(descriptor) },
    },
  );
}

export function refuseParent({ parent }: Descriptor): void {
  if (parent === undefined) return;
  const [name] = parent.names;
  const named = name === undefined ? `the disk with ${parent.identity.ids[0] ?? "an invalid CID"}` : shown(name);
  throw new FormatError(
    "FORMAT_UNSUPPORTED",
    `this VMDK is a snapshot or linked clone: it needs its parent, ${named}`,
    {
      remedy: followOr("consolidate it: vmware-vdiskmanager -r <this file> -t 0 <new file>."),
    },
  );
}

function typeText({ createType }: Descriptor): string {
  return createType === undefined ? "" : ` of type ${shown(createType)}`;
}

function namesText(descriptor: Descriptor): string {
  const names = shownNames(descriptor);
  if (names.length === 0) return "other files, which it does not name";
  const count = descriptor.extents.length;
  const more = count > names.length ? ` and ${count - names.length} more` : "";
  return names.join(", ") + more;
}

function shownNames({ extents }: Descriptor): string[] {
  return extents.slice(0, MAX_NAMES_SHOWN).map(({ type, fileName }) => (fileName === "" ? type : shown(fileName)));
}

/** Quotes a name, limits its length and replaces characters that a terminal could interpret. */
export function shown(name: string): string {
  const cut = name.length > MAX_NAME_LENGTH ? `${name.slice(0, MAX_NAME_LENGTH)}...` : name;
  return `"${cut.replace(/[^\x20-\x7e]/g, "?")}"`;
}
