/**
 * Reports a command's failure as text or JSON, and maps it to an exit status.
 */
import { unquotedWarnings, warningText } from "../../importer/contract/disk-warnings.ts";
import { lineWithoutSecrets } from "../../importer/contract/without-secrets.ts";
import { consequences, errorCode, errorText } from "../../importer/contract/outcome.ts";
import type { CommandIo } from "./command-io.ts";
import { suggestedCommand } from "./suggested-command.ts";
import { writeWrapped } from "./wrap-text.ts";
import type { CodedError } from "../../formats/errors.ts";
import type { ShownWarning } from "../../formats/remedy.ts";

/**
 * @param args the subcommand and its arguments, for a corrected command
 * @returns the exit status for the error's code
 */
export function report(error: unknown, io: CommandIo, json: boolean, args?: readonly string[]): number {
  const code = errorCode(error);
  const { exit, retry } = consequences[code];
  // Only of --all-disks.
  const complete = (error as { context?: { complete?: readonly string[] } } | undefined)?.context?.complete;
  const { warnings = [] } = code === "INTERNAL" ? {} : (error as CodedError<string>);
  const message = errorText(error);
  if (!json || !tryJson({ error: { code, message, retry }, complete, ...(warnings.length > 0 && { warnings }) }, io)) {
    printWarnings(unquotedWarnings(warnings, message), io);
    writeWrapped(io.stderr, `decant: ${message} [${code}]\n`);
    if (complete !== undefined) io.stderr.write(`complete disks: ${complete.join(", ") || "none"}\n`);
    if (args !== undefined) io.stderr.write(suggestedCommand(error, args));
  }
  if (code === "INTERNAL" && error instanceof Error) {
    io.stderr.write(`This is a bug in decant; please report it with the lines below.\n${error.stack ?? ""}\n`);
  }
  return exit;
}

/** Prints warnings to standard error, for output that has no field for them. */
export function printWarnings(warnings: readonly ShownWarning[], io: CommandIo): void {
  for (const warning of warnings) writeWrapped(io.stderr, `decant: warning: ${warningText(warning)}\n`);
}

/** Standard output may be what has failed. */
function tryJson(value: object, io: CommandIo): boolean {
  try {
    io.stdout.write(lineWithoutSecrets(`${JSON.stringify(value)}\n`));
    return true;
  } catch {
    return false;
  }
}
