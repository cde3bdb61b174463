/**
 * What the worker's entry point knows of the command line, without loading it.
 */
import { readFileSync } from "node:fs";

const COMMAND_NAMES = [
  "convert",
  "inspect",
  "info",
  "map",
  "compare",
  "bench",
  "upload",
  "import",
  "worker",
  "poll-cron",
  "controller",
  "upload-proxy",
  "doctor",
  "completion",
] as const;

export type CommandName = (typeof COMMAND_NAMES)[number];

export function isCommandName(word: string | undefined): word is CommandName {
  return COMMAND_NAMES.some((name) => name === word);
}

export function isVersionFlag(word: string | undefined): boolean {
  return word === "--version" || word === "-V";
}

export function versionLine(): string {
  // The relative path is the same from dist/ and from cmd/.
  const file = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  return `decant ${(JSON.parse(file) as { version: string }).version}\n`;
}
