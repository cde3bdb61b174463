/**
 * Passes convert's source and network options on to the measured commands. Values travel in environment variables,
 * so that a report, which shows the commands, holds none of them.
 */
import fs from "node:fs";
import { parseUrl } from "../../formats/helpers/url.ts";
import type { ImageOptions } from "../../importer/api/types.ts";
import type { ConnectionFlags } from "../options/connection-options.ts";

/** The options that the user gave, as commander names them. */
export interface SourceFlags
  extends Omit<ImageOptions, "signal" | "env" | "headers" | "service">, Omit<ConnectionFlags, "verbose"> {
  readonly unwrap?: false;
  readonly overlay?: readonly string[];
  readonly scratch?: string;
  readonly checksum?: string | undefined;
  readonly verify?: true | undefined;
}

export interface ShellFlags {
  /** The start of a pipeline that feeds the command, or nothing. */
  readonly input: string;
  /** Each is followed by a space. */
  readonly flags: string;
  readonly variables: Readonly<Record<string, string>>;
}

/** Peers do the same work without these options. */
const HARMLESS = ["format", "accept", "connections", "stallTimeout", "outageTimeout", "memoryLimit", "scratch"];

/** Headers and client certificates are not among them, because curl would send those to the target of a redirect. */
const KNOWN_TO_CURL = ["cacert", "insecure", "netrcFile", "limitRate"];

export function shellFlags({ headerFile, ...others }: SourceFlags): ShellFlags {
  const variables: Record<string, string> = {};
  const words = Object.entries(others).flatMap(([key, given]) =>
    [given ?? []].flat().map((value, at) => {
      const flag = flagOf(key, value);
      if (typeof value === "boolean") return `${flag} `;
      const name = `${flag.slice(2).replaceAll("-", "_").toUpperCase()}_${at + 1}`;
      variables[name] = String(value);
      return `${flag}="$${name}" `;
    }),
  );
  if (headerFile === undefined) return { input: "", flags: words.join(""), variables };
  // The user's file may have been a pipe. printf is built into the shell, so it has no command line that others see.
  const headers = headerFile.map(([name, value]) => `${name}: ${value}\n`).join("");
  variables["HEADERS"] = headers.replaceAll(/[\\\x80-\xff]/g, (byte) => `\\0${byte.charCodeAt(0).toString(8)}`);
  return { input: `printf %b "$HEADERS" | `, flags: `${words.join("")}--header-file /dev/stdin `, variables };
}

/** The first option that a peer would need to do the same work as decant, but cannot be given. */
export function flagBeyondPeers(flags: SourceFlags, isCurl: boolean): string | undefined {
  const allowed = isCurl ? [...HARMLESS, ...KNOWN_TO_CURL] : HARMLESS;
  const found = Object.entries(flags).find(([key]) => !allowed.includes(key));
  return found && flagOf(...found);
}

/** Whether a source is a web URL with credentials, or with a query, which may be a signature. */
export function mayHoldSecret(name: string): boolean {
  const url = /^\s*https?:/i.test(name) ? parseUrl(name) : null;
  return url !== null && url.username + url.password + url.search !== "";
}

/** A configuration for `curl -K`. */
export function curlConfig(url: string, { cacert = [], insecure, netrcFile, limitRate }: SourceFlags): string {
  const line = (name: string, value: string | number | undefined): string =>
    value === undefined ? "" : `${name} = ${JSON.stringify(value)}\n`;
  return [
    line("url", url),
    ...[cacert].flat().map((place) => line(fs.existsSync(`${place}/`) ? "capath" : "cacert", place)),
    line("netrc-file", netrcFile),
    line("limit-rate", limitRate),
    insecure === true ? "insecure\n" : "",
  ].join("");
}

function flagOf(key: string, value: unknown): string {
  return `--${value === false ? "no-" : ""}${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}
