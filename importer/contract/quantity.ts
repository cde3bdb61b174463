/**
 * Parses Kubernetes quantities: `10Gi`, `1.5G`, `500m`, `1e3`, `10737418240`.
 *
 * The grammar is that of apimachinery's `resource.Quantity`: an optional sign, decimal digits with at most one point,
 * and one suffix of binary SI (`Ki` to `Ei`), decimal SI (`n`, `u`, `m`, none, `k` to `E`) or a decimal exponent (`e`
 * or `E` with an integer; `E` alone is exa). Arithmetic is exact. As in Kubernetes, a fraction of a byte is rounded up
 * and values are clamped to 2^63 - 1. Negative sizes are rejected.
 */
import type { Warning } from "../../formats/disk-format.ts";

/** Longer than any realistic quantity. */
const MAX_TEXT_LENGTH = 100;

/**
 * Exponents are clamped to plus or minus this value. That changes no result: with at most MAX_TEXT_LENGTH digits, the
 * quantity is by then already above the largest size or below one byte.
 */
const MAX_EXPONENT = 200;

const LARGEST = 2n ** 63n - 1n;

interface Factor {
  readonly base: bigint;
  readonly exponent: number;
}

const FACTORS: Readonly<Record<string, Factor>> = {
  n: { base: 10n, exponent: -9 },
  u: { base: 10n, exponent: -6 },
  m: { base: 10n, exponent: -3 },
  "": { base: 10n, exponent: 0 },
  k: { base: 10n, exponent: 3 },
  M: { base: 10n, exponent: 6 },
  G: { base: 10n, exponent: 9 },
  T: { base: 10n, exponent: 12 },
  P: { base: 10n, exponent: 15 },
  E: { base: 10n, exponent: 18 },
  Ki: { base: 2n, exponent: 10 },
  Mi: { base: 2n, exponent: 20 },
  Gi: { base: 2n, exponent: 30 },
  Ti: { base: 2n, exponent: 40 },
  Pi: { base: 2n, exponent: 50 },
  Ei: { base: 2n, exponent: 60 },
};

/**
 * Returns whole bytes, rounded up. Above 2^53 - 1 the result is approximate and only good for comparisons.
 * @returns undefined if the text is not a quantity
 */
export function quantityInBytes(text: string): number | undefined {
  if (text.length > MAX_TEXT_LENGTH) return undefined;
  const [, whole = "", fraction = "", suffix = ""] = /^\+?(\d*)(?:\.(\d*))?([a-zA-Z]*|[eE][+-]?\d+)$/.exec(text) ?? [];
  if (whole === "" && fraction === "") return undefined;
  const factor = factorOf(suffix);
  if (factor === undefined) return undefined;
  const digits = BigInt(whole + fraction);
  const tens = factor.base === 10n ? factor.exponent - fraction.length : -fraction.length;
  const twos = factor.base === 2n ? factor.exponent : 0;
  const numerator = digits * 2n ** BigInt(twos) * 10n ** BigInt(Math.max(0, tens));
  const denominator = 10n ** BigInt(Math.max(0, -tens));
  const bytes = (numerator + denominator - 1n) / denominator;
  return Number(bytes > LARGEST ? LARGEST : bytes);
}

function factorOf(suffix: string): Factor | undefined {
  if (Object.hasOwn(FACTORS, suffix)) return FACTORS[suffix];
  if (!/^[eE][+-]?\d+$/.test(suffix)) return undefined;
  const exponent = Math.max(-MAX_EXPONENT, Math.min(MAX_EXPONENT, Number(suffix.slice(1))));
  return { base: 10n, exponent };
}

/** Turns qemu-img's `10G` into `10Gi`. */
export function withBinaryUnit(text: string): string {
  return text.trim().replace(/(?<=^[+\d. ]+)[kmgtpe]$/i, (unit) => `${unit.toUpperCase()}i`);
}

export function decimalWarning(given: string, bytes: number, binary: string): Warning {
  const message = `${given} is decimal, ${bytes} bytes; write ${binary} for the binary unit that qemu-img uses`;
  return { code: "SIZE_IS_DECIMAL", message };
}
