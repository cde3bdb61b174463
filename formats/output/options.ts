/**
 * The kinds of creation option (`-o`), with qemu-img's spellings.
 */
import { isPowerOfTwo, KIB } from "../helpers/bytes.ts";
import { sizeText } from "../helpers/size-text.ts";

export interface FormatOption {
  readonly default: string;
  /** What a refusal says after "Use". */
  readonly expected: string;
  /** The value as the format gets it, or undefined if it is not accepted. */
  parse(text: string): string | undefined;
}

/** Other spellings of a value. */
const SYNONYMS = new Map([
  ...["yes", "true", "y"].map((word) => [word, "on"] as const),
  ...["no", "false", "n"].map((word) => [word, "off"] as const),
  ["v2", "0.10"],
  ["v3", "1.1"],
]);

/** The first value is the default. */
export function oneOf(...values: readonly [string, ...string[]]): FormatOption {
  return {
    default: values[0],
    expected: values.join(" or "),
    parse: (text) => values.find((value) => value === (SYNONYMS.get(text) ?? text)),
  };
}

/** Its value is a number of bytes. A suffix is binary. */
export function powerOfTwo(usual: number, least: number, most: number): FormatOption {
  return {
    default: String(usual),
    expected: `a power of two from ${sizeText(least)} to ${sizeText(most)}`,
    parse(text) {
      const [, digits, suffix = ""] = /^(\d{1,10})([bkm]?)$/i.exec(text) ?? [];
      const size = Number(digits) * KIB ** "bkm".indexOf(suffix.toLowerCase());
      return isPowerOfTwo(size) && size >= least && size <= most ? String(size) : undefined;
    },
  };
}

export function wholeNumber(usual: string): FormatOption {
  return { default: usual, expected: "a whole number", parse: (text) => /^\d{1,10}$/.exec(text)?.[0] };
}
