/**
 * The options that say what a conversion reads and how it is checked, which convert shares with import and bench.
 */
import type { Command, Option } from "commander";
import { addChoiceOptions, addFileOptions, acceptOption, forceShareOption, strictOption } from "./image-options.ts";
import { CommonOption } from "./short-help.ts";

/** Adds the source options under their own help heading. */
export function addSourceOptions(command: Command): Command {
  addChoiceOptions(command.optionsGroup("Source options:"));
  return addFileOptions(command)
    .option(
      "--overlay <source>",
      "apply a qcow2 overlay, such as an incremental backup; repeat it for several, oldest first",
      (name: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), name],
    )
    .option(
      "--file-order",
      "read a local image mostly in the order of its file, for a mount that seeks slowly; may fragment the disk",
    )
    .addOption(forceShareOption())
    .addOption(acceptOption());
}

export function checksumOption(): Option {
  return new CommonOption(
    "--checksum <sum|list>",
    "expected checksum of the source as stored: [algorithm:]hex with md5, sha1, sha256 or sha512, or the file or URL of a list such as SHA256SUMS, which may name the unpacked file instead; " +
      "for a container image it covers the disk file, for an artifact the blob",
    "expected checksum of the source as stored",
  );
}

export function verifyOption(): Option {
  return new CommonOption(
    "--verify",
    "read the target back from its storage and compare it with the source",
    "read the target back and compare it",
  );
}

export function addVerificationOptions(command: Command): Command {
  return command
    .optionsGroup("Verification options:")
    .addOption(checksumOption())
    .addOption(verifyOption())
    .option("--digest", "print the SHA-256 of the disk as its guest sees it")
    .addOption(strictOption());
}
