/**
 * The parent locator of a differencing disk ([MS-VHDX] 2.6.2.6): keys and values in UTF-16.
 */
import { viewOf } from "../helpers/bytes.ts";
import type { Identity, SnapshotLink } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";
import { guidAt } from "../helpers/guid.ts";

const VHDX_LOCATOR = "B04AEFB7-D19E-4A81-B789-25B8E9445913";
const HEADER_LENGTH = 20;
const ENTRY_LENGTH = 12;
const MAX_ENTRIES = 64; // Hyper-V writes five

const PATH_KEYS = ["relative_path", "volume_path", "absolute_win32_path"];
/** The parent may have either GUID. Hyper-V writes zeros for an unused one. */
const LINKAGE_KEYS = ["parent_linkage", "parent_linkage2"];

/** The data write GUID changes with the first write after the disk is opened. */
export function identityOf(dataWriteGuids: readonly string[]): Identity {
  const valid = dataWriteGuids.filter((guid) => /^[\dA-F-]{36}$/.test(guid) && /[^0-]/.test(guid));
  return { ids: valid.map((guid) => `data write GUID ${guid}`) };
}

/** @throws FormatError */
export function decodeParentLocator(bytes: Uint8Array): SnapshotLink {
  const item = viewOf(bytes);
  if (bytes.length < HEADER_LENGTH) throw invalid();
  const type = guidAt(bytes, 0);
  if (type !== VHDX_LOCATOR)
    throw new FormatError("FORMAT_UNSUPPORTED", `the VHDX parent locator has the unknown type ${type}`);
  const count = item.getUint16(18, true);
  if (count > MAX_ENTRIES || HEADER_LENGTH + count * ENTRY_LENGTH > bytes.length) throw invalid();
  const textAt = (offset: number, length: number): string => {
    if (offset + length > bytes.length) throw invalid();
    return new TextDecoder("utf-16le").decode(bytes.subarray(offset, offset + length));
  };
  const values = new Map<string, string>();
  for (let at = HEADER_LENGTH; at < HEADER_LENGTH + count * ENTRY_LENGTH; at += ENTRY_LENGTH) {
    const key = textAt(item.getUint32(at, true), item.getUint16(at + 8, true));
    values.set(key, textAt(item.getUint32(at + 4, true), item.getUint16(at + 10, true)));
  }
  const valuesOf = (keys: readonly string[]): string[] => keys.flatMap((key) => values.get(key) || []);
  const names = valuesOf(PATH_KEYS);
  const identity = identityOf(valuesOf(LINKAGE_KEYS).map((guid) => guid.replace(/^\{|\}$/g, "").toUpperCase()));
  if (names.length === 0 || identity.ids.length === 0) throw invalid();
  return { names, identity };
}

function invalid(): FormatError {
  return new FormatError("FORMAT_INVALID", "the VHDX parent locator does not give a path and a GUID", {
    remedy: REMEDY.corrupt,
  });
}
