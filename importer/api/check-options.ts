/**
 * Run-time validation of options, for callers without a type checker. Unknown names are errors: a misspelt `checksum`
 * would otherwise skip the check silently.
 */
import { quoted } from "../../formats/archives/shown-names.ts";
import { OUTPUT_FORMAT_NAMES } from "../../formats/output/registry.ts";
import { diskFormats } from "../../formats/registry.ts";
import { acceptedCodes, WARNING_CODES, type Accepted } from "../../formats/warning-codes.ts";
import { UsageError } from "../errors.ts";
import { URL_KINDS } from "../sources/registry.ts";
import { MAX_EXTENT_SIZE_HINT } from "../system/inode-attributes.ts";
import { MAX_THREADS_ASKED } from "./defaults.ts";
import type { CommonOptions, CompareOptions, ConvertOptions, ImageOptions } from "./types.ts";

export const MAX_STALL_SECONDS = 86_400;

type Rule = readonly [expected: string, accepts: (value: unknown) => boolean];
export type Rules<Options> = Readonly<Record<keyof Options, Rule>>;

const isText = (value: unknown): value is string => typeof value === "string" && !value.includes("\0");
const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
const isPlainObject = (value: unknown): value is object => isObject(value) && !(Symbol.iterator in value);
const isBetween = (value: unknown, min: number, max: number): boolean =>
  typeof value === "number" && value >= min && value <= max;

const TEXT: Rule = ["a string", isText];
const PATHS: Rule = ["a path or an array of paths", (value) => [value].flat().every(isText)];
const FUNCTION: Rule = ["a function", (value) => typeof value === "function"];
const RATE: Rule = ["at least 1 byte per second", (value) => isBetween(value, 1, Number.MAX_SAFE_INTEGER)];
const FLAG: Rule = ["a boolean", (value) => typeof value === "boolean"];

const COMMON_RULES: Rules<CommonOptions> = {
  signal: ["an AbortSignal", (value) => value instanceof AbortSignal],
  env: ["an object", isPlainObject],
  service: oneOf(URL_KINDS),
  region: TEXT,
  architecture: TEXT,
  cacert: PATHS,
  cert: TEXT,
  key: TEXT,
  thumbprint: TEXT,
  insecure: FLAG,
  follow: FLAG,
  followDir: PATHS,
  join: FLAG,
  forceShare: FLAG,
  memoryLimit: ["a positive number of bytes", (value) => Number.isSafeInteger(value) && Number(value) > 0],
  headers: ["an object of strings or an array of [name, value] pairs", areHeaders],
  netrcFile: TEXT,
  limitRate: RATE,
  connections: ["a positive integer", (value) => Number.isSafeInteger(value) && Number(value) > 0],
  outageTimeout: [`a number of seconds up to ${MAX_STALL_SECONDS}`, (value) => isBetween(value, 0, MAX_STALL_SECONDS)],
  stallTimeout: [
    `a positive number of seconds up to ${MAX_STALL_SECONDS}`,
    (value) => isBetween(value, Number.MIN_VALUE, MAX_STALL_SECONDS),
  ],
};

export const IMAGE_RULES: Rules<ImageOptions> = {
  ...COMMON_RULES,
  format: oneOf(diskFormats.map(({ name }) => name)),
  unwrap: FLAG,
  member: TEXT,
  configuration: TEXT,
  snapshot: TEXT,
  accept: ["a code or an array of codes", (value) => [value].flat().every(isText)],
};

export const COMPARE_RULES: Rules<CompareOptions> = {
  ...IMAGE_RULES,
  secondFormat: IMAGE_RULES.format,
  strict: FLAG,
  ignoreExcess: FLAG,
  directSource: FLAG,
};

export const CONVERT_RULES: Rules<ConvertOptions> = {
  ...IMAGE_RULES,
  overlays: [
    "an array of paths or URLs",
    (value) => Array.isArray(value) && [...value].every((name) => isText(name) || name instanceof URL),
  ],
  size: [
    'a number of bytes or a quantity such as "10Gi"',
    (value) => isText(value) || (Number.isSafeInteger(value) && Number(value) >= 0),
  ],
  outputFormat: oneOf(OUTPUT_FORMAT_NAMES),
  formatOptions: ["an object of strings", (value) => isPlainObject(value) && Object.values(value).every(isText)],
  compression: oneOf(["zlib", "zstd"]),
  compressionLevel: ["an integer", Number.isInteger],
  preallocate: oneOf(["off", "falloc", "full"]),
  extentSizeHint: [
    "a number of bytes below 4 GiB",
    (value) => Number.isInteger(value) && isBetween(value, 0, MAX_EXTENT_SIZE_HINT),
  ],
  nocow: FLAG,
  checksum: TEXT,
  checksumFile: TEXT,
  verify: FLAG,
  digest: FLAG,
  threads: [
    `an integer from 1 to ${MAX_THREADS_ASKED}`,
    (value) => Number.isInteger(value) && isBetween(value, 1, MAX_THREADS_ASKED),
  ],
  direct: FLAG,
  flush: FLAG,
  directSource: FLAG,
  reflink: FLAG,
  assumeZero: FLAG,
  unwrittenIsZero: FLAG,
  strict: FLAG,
  force: FLAG,
  ifChanged: FLAG,
  resume: FLAG,
  scratch: TEXT,
  onProgress: FUNCTION,
  limitWriteRate: RATE,
  fileOrder: FLAG,
  onNote: FUNCTION,
};

/** @throws UsageError that names the option but not its value, which may be a secret */
export function checkOptions(options: unknown, rules: Readonly<Record<string, Rule>>): void {
  if (!isPlainObject(options)) throw new UsageError("options must be an object");
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) {
      throw new UsageError(`unknown option "${name}"`, { remedy: `The options are ${Object.keys(rules).join(", ")}.` });
    }
    const [expected, accepts] = rule;
    if (!accepts(value)) throw new UsageError(`option "${name}" must be ${expected}`);
  }
}

function oneOf(choices: readonly string[]): Rule {
  return [`one of ${choices.join(", ")}`, (value) => isText(value) && choices.includes(value)];
}

function areHeaders(value: unknown): boolean {
  const pairs = isPlainObject(value) ? Object.entries(value) : value;
  return Array.isArray(pairs) && pairs.every((pair) => Array.isArray(pair) && pair.length === 2 && pair.every(isText));
}

/** @throws UsageError, so that a typo fails before the download */
export function checkAccepted(list: Accepted): void {
  const unknown = acceptedCodes(list).find((code) => !Object.hasOwn(WARNING_CODES, code));
  if (unknown === undefined) return;
  throw new UsageError(`cannot accept ${quoted(unknown)}, which is not the code of a warning`, {
    remedy: "Use the code that comes before FORMAT_INVALID in the refusal, such as RAW_SHORTER_THAN_LAYOUT.",
  });
}
