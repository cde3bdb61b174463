/**
 * Parses options with commander, but throws UsageError where commander would exit.
 */
import { Command, CommanderError } from "commander";
import { UsageError } from "../../importer/errors.ts";
import type { CommandIo } from "../output/command-io.ts";

/** Returned when the help text was printed. */
export const HELP_SHOWN = Symbol("help shown");

/**
 * @param name the subcommand's name
 * @param example text shown below the options
 */
export function newCommand(name: string, description: string, example: string, io: CommandIo): Command {
  return new Command(`decant ${name}`)
    .description(description)
    .helpOption("-h, --help", "show this help")
    .addHelpText("after", `\n${example}`)
    .configureOutput({ writeOut: (text) => io.stdout.write(text), writeErr: () => undefined })
    .allowExcessArguments(false)
    .exitOverride();
}

/**
 * @returns HELP_SHOWN if `args` contains `--help`
 * @throws UsageError with commander's message
 */
export function parseCommand(command: Command, args: readonly string[]): typeof HELP_SHOWN | undefined {
  try {
    command.parse(args, { from: "user" });
    return undefined;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.code === "commander.helpDisplayed") return HELP_SHOWN;
    const sentence = error.message.replace(/^error: /, "").replace(/\.$/, "");
    throw new UsageError(sentence, { remedy: `See ${command.name()} --help.`, cause: undefined });
  }
}
