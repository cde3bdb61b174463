/**
 * Header extensions: type, length and data, each padded to 8 bytes, from the header's end to the first cluster's end.
 *
 * Three are read: the backing file format, the feature name table (to name unsupported features in errors) and the
 * bitmaps extension (to report that bitmaps are not imported).
 */
import { viewOf } from "../helpers/bytes.ts";
import { FormatError } from "../errors.ts";
import { printable } from "./refusals.ts";

export interface HeaderExtensions {
  /** Names of incompatible features by bit, from the feature name table; safe to print. */
  readonly incompatibleNames: ReadonlyMap<number, string>;
  /** Persistent dirty bitmaps; they are not part of the disk. */
  readonly bitmapCount: number;
  readonly backingFormat?: string;
}

const END_OF_EXTENSIONS = 0;
const FEATURE_NAME_TABLE = 0x6803_f857;
const BACKING_FORMAT = 0xe279_2aca;
const BITMAPS = 0x2385_2875;

const FEATURE_NAME_LENGTH = 48; // type, bit, 46 bytes of name
const INCOMPATIBLE = 0;
const NAME_SHOWN = 46;

/**
 * @param head the first cluster, or as much of it as was read
 * @param from offset of the first extension
 * @param clusterSize the offset by which the extensions must end
 * @throws FormatError FORMAT_INVALID if an extension extends beyond the first cluster
 */
export function parseHeaderExtensions(head: Uint8Array, from: number, clusterSize: number): HeaderExtensions {
  const incompatibleNames = new Map<number, string>();
  let bitmapCount = 0;
  let backing = {};
  const view = viewOf(head);
  let at = from;
  while (at + 8 <= head.length) {
    const type = view.getUint32(at);
    const length = view.getUint32(at + 4);
    const start = at + 8;
    if (type === END_OF_EXTENSIONS) break;
    if (start + length > clusterSize) {
      throw new FormatError("FORMAT_INVALID", `the header extension at ${at} extends beyond the first cluster`);
    }
    const content = head.subarray(start, start + length);
    if (type === FEATURE_NAME_TABLE) collectNames(content, incompatibleNames);
    if (type === BACKING_FORMAT) backing = { backingFormat: printable(content, NAME_SHOWN) };
    if (type === BITMAPS && content.length >= 4) bitmapCount = view.getUint32(start);
    at = start + Math.ceil(length / 8) * 8;
  }
  return { incompatibleNames, bitmapCount, ...backing };
}

function collectNames(table: Uint8Array, names: Map<number, string>): void {
  for (let at = 0; at + FEATURE_NAME_LENGTH <= table.length; at += FEATURE_NAME_LENGTH) {
    if (table[at] !== INCOMPATIBLE) continue;
    const name = table.subarray(at + 2, at + FEATURE_NAME_LENGTH);
    const terminator = name.indexOf(0);
    names.set(table[at + 1] ?? 0, printable(terminator < 0 ? name : name.subarray(0, terminator), NAME_SHOWN));
  }
}
