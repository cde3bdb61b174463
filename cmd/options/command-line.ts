/**
 * Parses options with commander, but throws UsageError where commander would exit.
 */
import { Command, CommanderError } from "commander";
import { UsageError } from "../../importer/errors.ts";
import type { CommandIo } from "../output/command-io.ts";
import { wrapText } from "../output/wrap-text.ts";
import { shortHelp } from "./short-help.ts";

const MIN_DESCRIPTION_WIDTH = 20;

/** Returned when the help text was printed. */
export const HELP_SHOWN = Symbol("help shown");

/**
 * @param name the subcommand's name
 * @param example text shown below the options
 * @param shortExamples the arguments of the examples in `-h`. Without them, `-h` prints the full help.
 */
export function newCommand(
  name: string,
  description: string,
  example: string,
  io: CommandIo,
  shortExamples?: readonly string[],
): Command {
  const command = new Command(`decant ${name}`)
    .description(description)
    .helpOption("-h, --help", "show this help")
    .addHelpText("after", () => `\n${wrapText(example, io.stdout.columns)}`)
    .configureHelp({ helpWidth: io.stdout.columns, minWidthToWrap: MIN_DESCRIPTION_WIDTH })
    .configureOutput({ writeOut: (text) => io.stdout.write(text), writeErr: () => undefined })
    .allowExcessArguments(false)
    .exitOverride();
  if (shortExamples !== undefined) shortenHelp(command, shortExamples, io);
  return command;
}

/**
 * @param adviceFor what to do instead of an unknown option
 * @returns HELP_SHOWN if `args` contains `-h` or `--help`
 * @throws UsageError with commander's message
 */
export function parseCommand(
  command: Command,
  args: readonly string[],
  adviceFor?: (option: string) => string | undefined,
): typeof HELP_SHOWN | undefined {
  try {
    command.parse(args, { from: "user" });
    return undefined;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.code === "commander.helpDisplayed") return HELP_SHOWN;
    const sentence = error.message
      .replace(/^error: /, "")
      .replace(/\.$/, "")
      // A surplus argument may be a secret, such as a part of an unquoted password.
      .replace(/^(too many arguments.*? but got \d+):.*/s, "$1")
      .replace(/^(unknown option '--[^=']*)=.*'/s, "$1'")
      .replace("\n(Did", " (did");
    const seeHelp = `See ${command.name()} --help.`;
    // Without an attached value, which may be a secret: -Htoken, --header=token.
    const [, option = ""] = /^unknown option '(--[^=']*|-.)/.exec(sentence) ?? [];
    const advice = adviceFor?.(option);
    throw new UsageError(advice === undefined ? sentence : `unknown option '${option}'`, { remedy: advice ?? seeHelp });
  }
}

/** commander treats `-h` and `--help` alike. */
function shortenHelp(command: Command, examples: readonly string[], { stdout }: CommandIo): void {
  const outputFullHelp = command.outputHelp.bind(command);
  command.outputHelp = () => {
    if (command.args.includes("--help")) outputFullHelp();
    else stdout.write(wrapText(shortHelp(command, examples), stdout.columns));
  };
}

/** A suffix such as " (did you mean convert?)", or "". commander offers its suggestions only in an error's message. */
export function suggestCommand(typo: string, names: readonly string[]): string {
  const program = new Command().configureOutput({ writeErr: () => undefined }).exitOverride();
  for (const name of names) program.command(name);
  try {
    program.parse(["--", typo], { from: "user" });
  } catch (error) {
    const [, suggestion] = /\n\(Did (.*)\)$/.exec(String(error)) ?? [];
    if (suggestion !== undefined) return ` (did ${suggestion})`;
  }
  return "";
}

export function secondsArgument(flag: string): (text: string) => number {
  return (text) => {
    if (/^\d{1,7}$/.test(text)) return Number(text);
    throw new UsageError(`${flag} must be a whole number of seconds`);
  };
}
