/**
 * Merges the arguments of a standalone worker with its variables. A setting that has both forms ends up in the
 * variable, in the spelling that a controller would use.
 */
import fs from "node:fs";
import os from "node:os";
import type { Command } from "commander";
import { nameOf } from "../../importer/api/call.ts";
import { parseQuantity } from "../../importer/api/size.ts";
import type { ConvertOptions } from "../../importer/api/types.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { readHeaders, readTruth, urlSecrets } from "../../importer/contract/config.ts";
import type { Environment } from "../../importer/contract/config.ts";
import { settings } from "../../importer/contract/settings.ts";
import type { SettingName } from "../../importer/contract/settings.ts";
import { UsageError } from "../../importer/errors.ts";
import { parseChecksum, withAlgorithm } from "../../importer/io/checksum.ts";
import { workerPaths } from "../../importer/worker/paths.ts";
import type { CommandIo } from "../output/command-io.ts";
import { checksumOptions } from "./checksum-option.ts";
import { libraryOptions } from "./connection-options.ts";
import type { ConnectionFlags } from "./connection-options.ts";
import { formatOption } from "./image-options.ts";

type Twin = readonly [
  option: string,
  variable: SettingName,
  normalise?: (text: string) => string | number | boolean | undefined,
];

const SOURCE = "the source argument";

/** The settings that have both forms. */
const TWINS: readonly Twin[] = [
  [SOURCE, "IMPORTER_ENDPOINT", nameOf],
  ["--source", "IMPORTER_SOURCE"],
  ["--size", "IMPORTER_IMAGE_SIZE", (text) => parseQuantity(text)],
  ["--format", "DECANT_FORMAT", (text) => formatOption().parseArg?.(text.trim().toLowerCase(), "")],
  ["--member", "DECANT_MEMBER"],
  ["--snapshot", "IMPORTER_CURRENT_CHECKPOINT"],
  ["--checksum", "IMPORTER_CHECKSUM", normalChecksum],
  ["--architecture", "IMPORTER_REGISTRY_IMAGE_ARCHITECTURE"],
  ["--thumbprint", "IMPORTER_THUMBPRINT"],
  ["--insecure", "INSECURE_TLS", readTruth],
  ["--stall-timeout", "DECANT_STALL_SECONDS", Number],
  ["--outage-timeout", "DECANT_OUTAGE_SECONDS", Number],
];

interface StandaloneFlags extends ConvertOptions, ConnectionFlags {
  readonly overlay?: readonly string[];
}

/** @param command has parsed the arguments @throws UsageError */
export function standaloneOptions(
  command: Command,
  io: CommandIo,
): { env: Environment; options: ConvertOptions; warnings: string[] } {
  const { overlay, size, ...flags } = command.opts<StandaloneFlags>();
  // The variable would read "+1Gi" as the whole size, and not as an amount to add.
  if (size !== undefined) parseQuantity(String(size));
  const env = withoutController(io.env);
  const ofSize: Warning[] = [];
  orUndefined(() => parseQuantity(String(size ?? env["IMPORTER_IMAGE_SIZE"]), ofSize));
  for (const [option, variable, normalise = String] of TWINS) {
    const name = command.options.find(({ long }) => long === option)?.attributeName();
    const given = name === undefined ? command.args[0] : (command.getOptionValue(name) as string | undefined);
    const texts = [given, env[variable] || undefined].filter((one) => one !== undefined).map(String);
    // An unset variable in an argument must not turn a check off.
    if (texts.includes("")) throw new UsageError(`${option} is empty`);
    const values = new Set(texts.map((text) => String(orUndefined(() => normalise(text)) ?? text)));
    if (values.size > 1) throw conflict(option, variable);
    [env[variable]] = values;
  }
  compareLists(command.opts<StandaloneFlags>(), env);
  const { checksumFile } = orUndefined(() => checksumOptions(env["IMPORTER_CHECKSUM"])) ?? {};
  if (checksumFile !== undefined) env["IMPORTER_CHECKSUM"] = undefined;
  // The worker sends the lines of --verbose to its log.
  const { verbose: _, ...quiet } = flags;
  return {
    env,
    warnings: ofSize.map(({ message }) => message),
    options: { ...libraryOptions(quiet, { ...io, env }), checksumFile, overlays: overlay },
  };
}

/** An option that is a list cannot be put into its variable, so the worker reads both. */
function compareLists({ cacert, overlay, headerFile = [] }: StandaloneFlags, env: Environment): void {
  const { IMPORTER_CERT_DIR: certDir, DECANT_OVERLAYS: overlays } = env;
  if (certDir && ![cacert ?? certDir].flat().includes(certDir)) throw conflict("--cacert", "IMPORTER_CERT_DIR");
  if (overlays && overlay !== undefined) throw conflict("--overlay", "DECANT_OVERLAYS");
  for (const header of readHeaders(env, [])) {
    if (headerFile.some(([name, value]) => name.toLowerCase() === header.name.toLowerCase() && value !== header.value))
      throw conflict(`the header ${header.name} in --header-file`, "IMPORTER_EXTRA_HEADER_<n>");
  }
}

/** It shows neither value, since they may hold secrets. */
function conflict(option: string, variable: SettingName): UsageError {
  return new UsageError(`${option} and ${variable} have different values`, { remedy: "Give only one of them." });
}

/** The passwords and queries of any URLs among the texts, also of those whose scheme was forgotten. */
export function secretsIn(texts: readonly string[]): string[] {
  return texts
    .map((text) => text.replace(/^-[\w-]+=/, ""))
    .flatMap((text) => [text, `http://${text}`].flatMap(urlSecrets));
}

function withoutController(given: Environment): Record<string, string | undefined> {
  const env = { ...given };
  // A Secret or ConfigMap that was made from a file ends with a newline.
  for (const name of Object.keys(settings)) env[name] &&= env[name].replace(/[\r\n]+$/, "");
  env["OWNER_UID"] ||= os.hostname();
  // The kubelet creates the termination log. Outside a pod there is none, and none should appear in /dev.
  if (!fs.existsSync(workerPaths(env).terminationLog)) env["DECANT_TERMINATION_LOG"] ||= os.devNull;
  return env;
}

function normalChecksum(text: string): string {
  const { algorithm, hex } = parseChecksum(withAlgorithm(text));
  return `${algorithm}:${hex}`;
}

/** A malformed value is passed on as it is, for the worker to report in its log and termination message. */
function orUndefined<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}
