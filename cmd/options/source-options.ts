/**
 * The options that say what a conversion reads, which convert and bench share.
 */
import type { Command } from "commander";
import { addChoiceOptions, addFileOptions, forceShareOption } from "./image-options.ts";

/** Starts a help group with them. */
export function addSourceOptions(command: Command): Command {
  addChoiceOptions(command.optionsGroup("Source options:"));
  command.option("--no-unwrap", "keep compression and archives, for a raw disk that begins like one");
  return addFileOptions(command)
    .option(
      "--overlay <source>",
      "apply a qcow2 overlay, such as an incremental backup; repeat it for several, oldest first",
      (name: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), name],
    )
    .addOption(forceShareOption());
}
