/**
 * qemu-img's creation options for the attributes of a new file, which `convert` and a standalone worker share.
 */
import { quoted } from "../../formats/archives/shown-names.ts";
import { parseQuantity } from "../../importer/api/size.ts";
import { UsageError } from "../../importer/errors.ts";
import { MAX_EXTENT_SIZE_HINT } from "../../importer/system/inode-attributes.ts";
import type { FileAttributes } from "../../importer/targets/file/attributes.ts";

export const ATTRIBUTES_HELP = "extent_size_hint=SIZE for XFS, nocow=on for Btrfs";

/** Collects the values of a repeated `-o`. */
export function creationOptions(list: string, earlier: readonly string[] = []): string[] {
  return [...earlier, ...list.split(",")];
}

/** Separates the attributes from the other creation options. @throws UsageError */
export function takeAttributes(creation: readonly string[]): { attributes: FileAttributes; others: string[] } {
  let attributes: FileAttributes = {};
  const others: string[] = [];
  for (const option of creation) {
    const [, name, value = "on"] = /^(\w+)(?:=(.*))?$/s.exec(option) ?? [];
    if (name === "nocow") attributes = { ...attributes, nocow: parseSwitch(option, value) };
    else if (name === "extent_size_hint") attributes = { ...attributes, extentSizeHint: parseHint(option, value) };
    else others.push(option);
  }
  return { attributes, others };
}

function parseSwitch(option: string, value: string): boolean {
  if (["on", "yes", "true", "y"].includes(value)) return true;
  if (["off", "no", "false", "n"].includes(value)) return false;
  throw new UsageError(`-o ${quoted(option)} needs the value on or off`);
}

/** Every unit is binary, as in qemu-img. */
function parseHint(option: string, value: string): number {
  const [, amount, unit] = /^(\d{1,10}(?:\.\d+)?)(?:b|([kmg])(?:ib?)?)?$/i.exec(value) ?? [];
  const bytes = amount === undefined ? Infinity : parseQuantity(unit === undefined ? amount : `${amount}${unit}i`);
  if (bytes <= MAX_EXTENT_SIZE_HINT) return bytes;
  throw new UsageError(`-o ${quoted(option)} needs a size below 4G, such as 1M, or 0 for no hint`);
}
