/**
 * The worker's variables that stand for an option of the library. Each is parsed straight into that option, and a
 * standalone worker takes the option's flag as its other form.
 *
 * A tenant can set these through a DataVolume, so none may name a local file.
 */
import { quantityInBytes } from "./quantity.ts";
import type { SettingName } from "./settings.ts";

interface SharedOption {
  readonly option: string;
  readonly variable: SettingName;
  /** Gets a text that is not empty. Returns undefined if it is malformed, which leaves the library's default. */
  readonly parse: (text: string) => unknown;
}

export const SHARED_OPTIONS = [
  // The import refuses an unknown format or a malformed checksum, because a default could give a wrong disk.
  { option: "format", variable: "DECANT_FORMAT", parse: (text) => text.trim().toLowerCase() },
  { option: "member", variable: "DECANT_MEMBER", parse: String },
  { option: "checksum", variable: "IMPORTER_CHECKSUM", parse: String },
  { option: "architecture", variable: "IMPORTER_REGISTRY_IMAGE_ARCHITECTURE", parse: String },
  { option: "thumbprint", variable: "IMPORTER_THUMBPRINT", parse: String },
  { option: "insecure", variable: "INSECURE_TLS", parse: readTruth },
  { option: "stallTimeout", variable: "DECANT_STALL_SECONDS", parse: (text) => readSeconds(text) || undefined },
  { option: "outageTimeout", variable: "DECANT_OUTAGE_SECONDS", parse: readSeconds },
  { option: "connections", variable: "DECANT_CONNECTIONS", parse: readCount },
  { option: "limitRate", variable: "DECANT_LIMIT_RATE", parse: readRate },
] as const satisfies readonly SharedOption[];

export type SharedOptions = {
  readonly [Row in (typeof SHARED_OPTIONS)[number] as Row["option"]]?: ReturnType<Row["parse"]> | undefined;
};

/** @param parsed takes the place of the variables */
export function readSharedOptions(
  env: Readonly<Record<string, string | undefined>>,
  parsed: SharedOptions = {},
): SharedOptions {
  return Object.fromEntries(
    SHARED_OPTIONS.map(({ option, variable, parse }) => [
      option,
      parsed[option] ?? (env[variable] ? parse(env[variable]) : undefined),
    ]),
  );
}

/** The values that Go's strconv.ParseBool accepts. */
const TRUTHS = ["1", "t", "T", "TRUE", "true", "True"];
const FALSEHOODS = ["0", "f", "F", "FALSE", "false", "False"];

export function readTruth(text: string): boolean | undefined {
  return TRUTHS.includes(text) || (FALSEHOODS.includes(text) ? false : undefined);
}

export function readCount(text: string): number | undefined {
  return /^[1-9]\d{0,5}$/.test(text) ? Number(text) : undefined;
}

/** Bytes per second, such as `50M`, `50Mi` or `50MB/s`. Unlike in a quantity, `m` does not mean a thousandth. */
export function readRate(text: string): number | undefined {
  const [, amount, unit = "", binary] = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i)?)?b?(?:\/s)?$/i.exec(text.trim()) ?? [];
  const suffix = binary === undefined ? unit.toUpperCase().replace("K", "k") : `${unit.toUpperCase()}i`;
  const bytes = amount === undefined ? undefined : quantityInBytes(amount + suffix);
  return bytes !== undefined && bytes >= 1 && Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** More than one day counts as malformed. */
function readSeconds(text: string): number | undefined {
  return /^\d{1,5}(\.\d{1,3})?$/.test(text) && Number(text) <= 86_400 ? Number(text) : undefined;
}
