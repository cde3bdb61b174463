/**
 * The disks of an OVF descriptor, as results list them.
 */
import { isDescriptor } from "../../formats/archives/member-names.ts";
import { MAX_OVF_LENGTH } from "../../formats/archives/ova.ts";
import type { OvfDisk } from "../../formats/archives/ova.ts";
import { plainText } from "../http/redact.ts";
import type { Source } from "../sources/source.ts";
import type { ListedDisk } from "./types.ts";

export function listEntryOf({ id, href = "", capacity = 0 }: OvfDisk): ListedDisk {
  return { label: plainText(id), file: plainText(href), virtualSize: capacity };
}

/** The bytes of a source that is a local .ovf file. */
export async function bareDescriptor({ name, file }: Source): Promise<Uint8Array | undefined> {
  if (file === undefined || !isDescriptor(name) || file.size > MAX_OVF_LENGTH) return undefined;
  const bytes = new Uint8Array(file.size);
  await file.readAt(bytes, 0);
  return bytes;
}
