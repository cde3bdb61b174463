/**
 * Parses XML responses of the oVirt engine's REST API v4: disks, image transfers and faults.
 *
 * The official clients use only XML, and some mock engines support nothing else. All fields are untrusted: a missing or
 * invalid one becomes undefined, and the caller reports it.
 */
import { attribute, children, childText, parseXml, type XmlNode } from "../../../formats/archives/xml.ts";
import { FormatError } from "../../../formats/errors.ts";

export interface TransferState {
  readonly id: string;
  /** The phase as the engine names it, such as `transferring`. */
  readonly phase: string;
  /** The transfer's URL on the host, then its URL on the engine's proxy. Both URLs are secrets. */
  readonly urls: readonly string[];
}

/** An ID becomes part of a URL, or of a stage's record. Real ones are UUIDs. */
const ID = /^[\w-]{1,100}$/;

/** Each costs a request. Only a template's disk is on more than one. */
const MAX_STORAGE_DOMAINS = 16;

const PHASE = /^[a-z_]{1,40}$/;

export interface Disk {
  /** The ID of the disk's active volume. It becomes that of a disk snapshot when the next snapshot is taken. */
  readonly imageId: string | undefined;
  readonly storageDomains: readonly string[];
}

/** Undefined if the response is not a disk. */
export function parseDisk(response: Uint8Array): Disk | undefined {
  const node = elementOf(response, "disk");
  if (node === undefined) return undefined;
  const domains = children(node, "storage_domains").flatMap((list) => children(list, "storage_domain"));
  return {
    imageId: childText(node, "image_id"),
    storageDomains: domains.flatMap((domain) => attribute(domain, "id") ?? []).slice(0, MAX_STORAGE_DOMAINS),
  };
}

/** The IDs of the disk and of the VM's snapshot that a disk snapshot belongs to; none if the response is no disk snapshot. */
export function ownersOfSnapshot(response: Uint8Array): Record<"disk" | "vmSnapshot", string | undefined> {
  const node = elementOf(response, "disk_snapshot") ?? {};
  const [disk, vmSnapshot] = ["disk", "snapshot"].map((name) => attribute(children(node, name)[0] ?? {}, "id") ?? "");
  return { disk, vmSnapshot: ID.test(vmSnapshot ?? "") ? vmSnapshot : undefined };
}

/** Undefined if the response is not a valid transfer. */
export function parseTransfer(response: Uint8Array): TransferState | undefined {
  const node = elementOf(response, "image_transfer");
  if (node === undefined) return undefined;
  const id = attribute(node, "id") ?? "";
  const phase = childText(node, "phase") ?? "";
  if (!ID.test(id) || !PHASE.test(phase)) return undefined;
  return { id, phase, urls: ["transfer_url", "proxy_url"].flatMap((name) => childText(node, name) ?? []) };
}

/** The engine's error text; empty if there is none. */
export function faultOf(response: Uint8Array): string {
  const node = elementOf(response, "fault");
  if (node === undefined) return "";
  return [childText(node, "reason"), childText(node, "detail")].filter((text) => text !== undefined).join(": ");
}

/** The root element, if the response is XML and the root has this name. */
function elementOf(response: Uint8Array, name: string): XmlNode | undefined {
  try {
    const document = parseXml(response);
    return children(document, name)[0];
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
}
