/**
 * Network options of every command that opens an image.
 *
 * Credentials come from files and the environment, because every user of the machine can see arguments.
 */
import { InvalidArgumentError, Option, type Command } from "commander";
import { MAX_STALL_SECONDS } from "../../importer/api/check-options.ts";
import type { CommonOptions } from "../../importer/api/types.ts";
import { readCount } from "../../importer/contract/shared-options.ts";
import { defaultHttpOptions } from "../../importer/http/http-options.ts";
import { DEFAULT_OUTAGE_SECONDS } from "../../importer/http/timing/outage.ts";
import { URL_KINDS, type UrlKind } from "../../importer/sources/registry.ts";
import type { CommandIo } from "../output/command-io.ts";
import { MAX_HEADER_FILE_BYTES, parseHeaders } from "./header-file.ts";
import { quantityArgument } from "./image-options.ts";
import { readSmallFile } from "../../importer/api/small-file.ts";
import { onTrace } from "../../importer/system/trace.ts";

/** Parsed flags have the names of the library's options, except for these. */
export interface ConnectionFlags {
  readonly verbose?: true;
  readonly source?: UrlKind;
  /** Its contents: the file may be a pipe, which can be read only once. */
  readonly headerFile?: readonly (readonly [name: string, value: string])[];
}

const GROUP = "Network options:";

/** Adds the options as a separate help group, after the command's own. */
export function addConnectionOptions(command: Command): Command {
  const options = [
    new Option("-v, --verbose", "print requests, redirects, retries and decisions to standard error"),
    new Option("--source <kind>", "the service behind an http(s) URL; default: http").choices(URL_KINDS),
    new Option("--region <name>", "the region of an S3 bucket"),
    new Option("--architecture <name>", "the platform of a container image: amd64, arm64, …"),
    new Option("--cacert <path>", "file or directory of additional CA certificates; may be repeated").argParser(
      (place, places: readonly string[] | undefined) => [...(places ?? []), place],
    ),
    new Option("--cert <file>", "client certificate in PEM format"),
    new Option("--key <file>", "its private key; default: the file of --cert"),
    new Option("--thumbprint <digest>", "trust the vi:// server whose certificate has this SHA-1 or SHA-256"),
    new Option("--insecure", "skip TLS certificate verification"),
    new Option("--header-file <file>", "extra HTTP headers, one `Name: value` per line").argParser(readHeaders),
    new Option("--netrc-file <file>", "credentials by host; default: $NETRC, else ~/.netrc"),
    new Option(
      "--limit-rate <bytes>",
      "read any source, also a local one, at this many bytes per second, e.g. 10M",
    ).argParser(rate),
    new Option(
      "--connections <n>",
      "the most connections of a download; 1 turns parallel downloads off; default: 17",
    ).argParser(count),
    new Option(
      "--stall-timeout <seconds>",
      `reconnect after this long without data; default: ${defaultHttpOptions.stallMs / 1000}`,
    ).argParser(seconds),
    new Option(
      "--outage-timeout <seconds>",
      `keep retrying this long if the server is unavailable; default: ${DEFAULT_OUTAGE_SECONDS}, and only once data has arrived`,
    ).argParser((text) => (text === "0" ? 0 : seconds(text))),
  ];
  for (const option of options) command.addOption(option.helpGroup(GROUP));
  return command;
}

/** Also turns --verbose on, for the rest of the process. */
export function libraryOptions<Flags extends ConnectionFlags>(
  { source, headerFile, verbose, ...others }: Flags,
  { env, stderr }: CommandIo,
): Omit<Flags, keyof ConnectionFlags> & CommonOptions {
  if (verbose === true) printTraces({ stderr });
  return { ...others, service: source, headers: headerFile, env };
}

/** Turns --verbose on, for the rest of the process. */
export function printTraces({ stderr }: Pick<CommandIo, "stderr">): void {
  onTrace((message) => stderr.write(`* ${message}\n`));
}

function readHeaders(file: string): [name: string, value: string][] {
  // Latin-1 preserves non-ASCII bytes exactly as they are in the file.
  return parseHeaders(readSmallFile(file, MAX_HEADER_FILE_BYTES).bytes.toString("latin1"), file);
}

function rate(text: string): number {
  const bytesPerSecond = quantityArgument(text.replace(/\/s$/, ""));
  if (bytesPerSecond < 1) throw new InvalidArgumentError("Expected at least 1 byte per second.");
  return bytesPerSecond;
}

function count(text: string): number {
  const value = readCount(text);
  if (value === undefined) throw new InvalidArgumentError("Expected a positive integer.");
  return value;
}

function seconds(text: string): number {
  const value = Number(text);
  if (text.trim() !== "" && value > 0 && value <= MAX_STALL_SECONDS) return value;
  throw new InvalidArgumentError(`Expected a number of seconds up to ${MAX_STALL_SECONDS}.`);
}
