/**
 * The user's command again, with the option that an error asks for.
 */
import { FormatError } from "../../formats/errors.ts";
import { SourceError } from "../../importer/errors.ts";
import { redactUrl } from "../../importer/network/redact.ts";

/** @returns an indented line, or nothing */
export function suggestedCommand(error: unknown, [subcommand = "", ...rest]: readonly string[]): string {
  const folder = error instanceof FormatError || error instanceof SourceError ? error.context.followDir : undefined;
  if (typeof folder !== "string") return "";
  const shown = rest.map((word) => word.replace(/[a-z][a-z\d+.-]*:\/\/.*/is, (url) => redactUrl(url)));
  return `  ${["decant", subcommand, "--follow-dir", folder, ...shown].map(shellWord).join(" ")}\n`;
}

function shellWord(word: string): string {
  return /^[\w%+,./:=@-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
