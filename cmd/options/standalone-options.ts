/**
 * Merges the arguments of a standalone worker with its variables. A setting that has both forms may be given in either,
 * or in both with the same value.
 */
import fs from "node:fs";
import os from "node:os";
import type { Command } from "commander";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { pathOrUrl } from "../../importer/api/call.ts";
import { MAX_STALL_SECONDS } from "../../importer/api/check-options.ts";
import { parseQuantity } from "../../importer/api/size.ts";
import type { ConvertOptions } from "../../importer/api/types.ts";
import { readHeaders, urlSecrets, type Environment, type ParsedSettings } from "../../importer/contract/config.ts";
import { settings, type SettingName } from "../../importer/contract/settings.ts";
import { SHARED_OPTIONS, type SharedOptions } from "../../importer/contract/shared-options.ts";
import { IMAGE_FILE_NAME } from "../../importer/contract/without-secrets.ts";
import { UsageError } from "../../importer/errors.ts";
import { parseChecksum, withAlgorithm } from "../../importer/io/checksum.ts";
import { workerPaths } from "../../importer/worker/paths.ts";
import type { WorkerArguments } from "../../importer/worker/worker.ts";
import type { CommandIo } from "../output/command-io.ts";
import { ATTRIBUTES_HELP, takeAttributes } from "./attribute-options.ts";
import { checksumOptions } from "./checksum-option.ts";
import { libraryOptions, type ConnectionFlags } from "./connection-options.ts";
import { parseFormat } from "./image-options.ts";
import { Warnings } from "../../importer/warnings.ts";

interface StandaloneFlags extends ConvertOptions, ConnectionFlags {
  readonly o?: readonly string[];
  readonly overlay?: readonly string[];
}

/** A Job's variable takes every spelling that its flag takes. The other options have the same spellings in both forms. */
const AS_FLAG: { readonly [Option in keyof SharedOptions]: (text: string) => SharedOptions[Option] } = {
  format: (text) => parseFormat(text.trim().toLowerCase()),
  checksum: normalSum,
  stallTimeout: (text) => seconds(text) || undefined,
  outageTimeout: seconds,
  limitRate: (text) => parseQuantity(text.replace(/\/s$/, "")) || undefined,
};

/** @param command has parsed the arguments @throws UsageError */
export function standaloneOptions(
  command: Command,
  io: CommandIo,
): Omit<WorkerArguments, "secrets"> & { env: Environment; warnings: string[] } {
  // The worker sends the lines of --verbose to its log.
  const { overlay, o: creation = [], size, verbose: _, ...flags } = command.opts<StandaloneFlags>();
  const { attributes, others } = takeAttributes(creation);
  if (others.length > 0) throw new UsageError(`-o takes only these options: ${ATTRIBUTES_HELP}`);
  const env = standaloneEnvironment(io.env);
  const givenAs = new Map<string, string>();
  const either = <T>(
    flag: string,
    value: T | undefined,
    variable: SettingName,
    parse: (text: string) => T,
  ): T | undefined => {
    // An unset shell variable, as in --checksum "$SUM", must not turn a check off.
    if (value === "") throw new UsageError(`${flag} is empty`);
    const text = env[variable];
    const ofVariable = text ? orUndefined(() => parse(text)) : undefined;
    if (text && value !== undefined && value !== ofVariable) throw conflict(flag, variable);
    if (value !== undefined) givenAs.set(variable, flag);
    else if (ofVariable !== undefined) givenAs.set(variable, variable);
    return value ?? ofVariable;
  };
  const ofSize = new Warnings();
  const bytes = size === undefined ? undefined : parseQuantity(String(size), ofSize);
  const [source] = command.args;
  const parsed: ParsedSettings = {
    endpoint: either("the source argument", source && normalSource(source), "IMPORTER_ENDPOINT", normalSource),
    source: either("--source", flags.source, "IMPORTER_SOURCE", String),
    imageSize: either("--size", bytes, "IMPORTER_IMAGE_SIZE", (text) =>
      parseQuantity(text, size === undefined ? ofSize : undefined),
    ),
    snapshot: either("--snapshot", flags.snapshot, "IMPORTER_CURRENT_CHECKPOINT", String),
  };
  const typed = { ...flags, checksum: flags.checksum && normalSum(flags.checksum) };
  const options: SharedOptions = Object.fromEntries(
    SHARED_OPTIONS.map(({ option, variable, parse }) => {
      const flag = `--${option.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}`;
      return [option, either<unknown>(flag, typed[option], variable, AS_FLAG[option] ?? parse)];
    }),
  );
  compareLists(command.opts<StandaloneFlags>(), env);
  const { checksumFile } = orUndefined(() => checksumOptions(options.checksum)) ?? {};
  if (checksumFile !== undefined) {
    // It names a list, which only the library's option takes.
    env["IMPORTER_CHECKSUM"] = undefined;
    givenAs.delete("IMPORTER_CHECKSUM");
  }
  return {
    env,
    givenAs,
    settings: { ...parsed, options: checksumFile === undefined ? options : { ...options, checksum: undefined } },
    options: { ...libraryOptions(flags, { ...io, env }), ...attributes, checksumFile, overlays: overlay },
    warnings: ofSize.all.map(({ message }) => message),
  };
}

/** These options are lists, and the worker reads both them and their variables. */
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
    .filter((text) => !IMAGE_FILE_NAME.test(text))
    .flatMap((text) => [text, `http://${text}`].flatMap(urlSecrets));
}

function standaloneEnvironment(given: Environment): Record<string, string | undefined> {
  const env = { ...given };
  // A Secret or ConfigMap that was made from a file ends with a newline.
  for (const name of Object.keys(settings)) env[name] &&= env[name].replace(/[\r\n]+$/, "");
  env["OWNER_UID"] ||= os.hostname();
  // The kubelet creates the termination log. Outside a pod there is none, and none should appear in /dev.
  if (!fs.existsSync(workerPaths(env).terminationLog)) env["DECANT_TERMINATION_LOG"] ||= os.devNull;
  return env;
}

function normalSource(text: string): string {
  return orUndefined(() => pathOrUrl(text)) ?? text;
}

function normalSum(text: string): string {
  const sum = orUndefined(() => parseChecksum(withAlgorithm(text)));
  return sum === undefined ? text : `${sum.algorithm}:${sum.hex}`;
}

function seconds(text: string): number | undefined {
  const value = Number(text);
  return value >= 0 && value <= MAX_STALL_SECONDS ? value : undefined;
}
