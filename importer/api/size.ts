/**
 * Parses sizes: Kubernetes quantities, and qemu-img's spellings. Where the two conflict, a local disk's size is qemu-img's.
 */
import { OPTION } from "../options.ts";
import { alignUp, SECTOR } from "../../formats/helpers/bytes.ts";
import { decimalWarning, quantityInBytes, withBinaryUnit } from "../contract/quantity.ts";
import { UsageError } from "../errors.ts";
import type { Warnings } from "../warnings.ts";

const SIZE = /^(\d+(?:\.\d+)?) ?(?:([kmgtpe])(i)?)?(b)?$/i;
/** These suffixes are decimal in Kubernetes, but binary in qemu-img. */
const DECIMAL_UNITS = "kMGTP";

/** Returns whole bytes, rounded up. @throws UsageError that quotes the text */
export function parseQuantity(text: string, warnings?: Warnings): number {
  const trimmed = text.trim();
  const [, amount = "", unit = "", binaryMark, byteMark] = SIZE.exec(trimmed) ?? [];
  const isDecimal = unit !== "" && binaryMark === undefined && (byteMark !== undefined || DECIMAL_UNITS.includes(unit));
  const binary = unit === "" ? amount : `${amount}${unit.toUpperCase()}i`;
  const quantity = isDecimal ? `${amount}${unit.toUpperCase().replace("K", "k")}` : binary;
  const bytes = /^0x[\da-f]+$/i.test(trimmed) ? Number(trimmed) : quantityInBytes(quantity);
  if (bytes === undefined || !Number.isSafeInteger(bytes)) {
    throw new UsageError(`"${text.slice(0, 100)}" is not a quantity of bytes such as 10Gi, 10G or 10737418240`);
  }
  if (isDecimal) warnings?.add(decimalWarning(trimmed, bytes, binary));
  return bytes;
}

/**
 * @param size the disk's final size or, with a leading `+`, the amount to add
 * @returns a function from the virtual size to the final size, which throws UsageError if the disk would shrink
 */
export function growthTo(size: string | number | undefined): (virtualSize: number) => number {
  if (size === undefined) return (virtualSize) => virtualSize;
  const isRelative = typeof size === "string" && size.startsWith("+");
  const bytes = typeof size === "string" ? parseQuantity(withBinaryUnit(size.slice(isRelative ? 1 : 0))) : size;
  return (virtualSize) => {
    const wanted = alignUp(bytes + (isRelative ? virtualSize : 0), SECTOR);
    if (wanted >= virtualSize) return wanted;
    throw new UsageError([
      OPTION.size,
      ` ${bytes} is smaller than the disk (${virtualSize} bytes); shrinking is not supported`,
    ]);
  };
}
