/**
 * Sizes as users type them.
 */
import { quantityInBytes } from "../contract/quantity.ts";
import { UsageError } from "../errors.ts";

/** What people write; Kubernetes' signs, exponents and fractions of a unit would be slips of the finger here. */
const SIZE = /^\d+(?:\.\d+)?(?:[kMGTP]|[KMGTP]i)?$/;

/**
 * Whole bytes; a fraction of a byte is rounded up, as Kubernetes does.
 * @throws UsageError naming the text
 */
export function parseQuantity(text: string): number {
  const trimmed = text.trim();
  const bytes = SIZE.test(trimmed) ? quantityInBytes(trimmed) : undefined;
  if (bytes === undefined || !Number.isSafeInteger(bytes)) {
    throw new UsageError(`"${text.slice(0, 100)}" is not a quantity of bytes such as 10Gi, 10G or 10737418240`);
  }
  return bytes;
}
