/**
 * Options shared by every command that opens an image.
 */
import { InvalidArgumentError, Option, type Command } from "commander";
import { acceptedCodes } from "../../formats/warning-codes.ts";
import { asError } from "../../importer/errors.ts";
import { diskFormats } from "../../formats/registry.ts";
import { defaultThreads, MAX_THREADS_ASKED } from "../../importer/api/defaults.ts";
import { parseQuantity } from "../../importer/api/size.ts";
import { exitMeanings } from "../../importer/contract/outcome.ts";
import { osPath } from "../../importer/system/os-path.ts";
import { CommonOption } from "./short-help.ts";

/** The options that choose a disk in a source. */
export function addChoiceOptions(command: Command): Command {
  return command
    .addOption(formatOption())
    .addOption(memberOption(", or a vi:// VM's disk by label or file"))
    .addOption(configurationOption())
    .addOption(snapshotOption())
    .option("--no-unwrap", "keep compression and archives, for a raw disk that begins like one");
}

/** The options for the local files that an image consists of. */
export function addFileOptions(command: Command): Command {
  return command
    .addOption(
      new CommonOption(
        "--follow",
        "read parent images, VMDK extents, an OVF's disk or numbered pieces from the image's directory",
        "read parent images and VMDK extents",
      ),
    )
    .option(
      "--follow-dir <dir>",
      "like --follow, and also allow files in and below this directory; may be repeated",
      (folder: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), folder],
    )
    .option("--join", "join the source with the numbered files after it, whatever they hold")
    .option("--no-join", "never treat numbered files as pieces of the source");
}

const FORMATS: readonly string[] = diskFormats.map((format) => format.name);

export function formatOption(): Option {
  return withFormats(
    new CommonOption(
      "-f, --format <name>",
      "the source format, where vhd means vpc; default: detected from the content",
      "the source format; default: detected",
    ),
  );
}

/** Makes the option take the name of a disk format. */
export function withFormats(option: Option): Option {
  return option.choices(FORMATS).argParser(parseFormat);
}

export function parseFormat(given: string): string {
  const name = given === "vhd" ? "vpc" : given;
  if (FORMATS.includes(name)) return name;
  throw new InvalidArgumentError(`Allowed choices are ${FORMATS.join(", ")}.`);
}

export function memberOption(alternative = ""): Option {
  return new CommonOption(
    "--member <name>",
    `the archive member that holds the disk${alternative}`,
    "the archive member that holds the disk",
  )
    // Members' names are decoded with replacement characters.
    .argParser((name) => osPath(name).toString());
}

function configurationOption(): Option {
  return new Option("--configuration <id>", "the deployment option of an OVA or OVF; default: the appliance's own");
}

function snapshotOption(): Option {
  return new Option("--snapshot <name>", "the snapshot of a vi:// VM to read: its name, path or ID");
}

export function forceShareOption(): Option {
  return new Option(
    "-U, --force-share",
    "read an image that a running VM is writing to; the result may be inconsistent",
  );
}

export function memoryLimitOption(): Option {
  return new Option(
    "--memory-limit <size>",
    "memory for a decoder's dictionary, and for blocks decoded in parallel; decant doctor shows the defaults",
  ).argParser(quantityArgument);
}

/** qemu-img's spelling of --json. */
export function outputOption(): Option {
  return new Option("--output <format>", "as in qemu-img").choices(["human", "json"]);
}

export function threadsOption(): Option {
  return new Option("--threads <n>", "threads that decode and compress")
    .default(defaultThreads(), "the usable cores, at most 8")
    .argParser(parseThreads);
}

function parseThreads(text: string): number {
  const threads = Number(text);
  if (Number.isInteger(threads) && threads >= 1 && threads <= MAX_THREADS_ASKED) return threads;
  throw new InvalidArgumentError(`Expected an integer from 1 to ${MAX_THREADS_ASKED}.`);
}

/** For options that take bytes. */
export function quantityArgument(text: string): number {
  try {
    return parseQuantity(text);
  } catch (error) {
    throw new InvalidArgumentError(asError(error).message);
  }
}

/** The last paragraph of a command's help. */
export function exitCodesHelp(): string {
  return `Exit codes:\n${exitMeanings.map(([exit, meaning]) => `  ${String(exit).padEnd(4)} ${meaning}`).join("\n")}\n`;
}

export function acceptOption(): Option {
  return new Option(
    "--accept <code>",
    "take a disk as it is despite the refusal with this code; repeat it, or separate codes by commas",
  ).argParser((text, earlier: readonly string[] | undefined) => acceptedCodes(earlier, text));
}

export function strictOption(): Option {
  return new Option(
    "--strict",
    "also refuse a disk for a warning that it may be wrong, as after an unclean shutdown; other warnings and notes pass",
  );
}
