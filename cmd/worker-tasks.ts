/**
 * decant worker: the programs of the controller's pods other than the importer.
 */
import { Argument, Option, type Command } from "commander";
import type { CommandIo } from "./output/command-io.ts";
import { HELP_SHOWN, newCommand, parseCommand } from "./options/command-line.ts";
import { CLONE_CONTENTS, TLS_DIRECTORY, TRANSFER_PORT } from "../importer/contract/transfer.ts";
import { EXIT_OK } from "../importer/contract/outcome.ts";
import { processWorker } from "./options/process-worker.ts";
import { runTask, type Task, type TaskOptions } from "../importer/worker/tasks/task.ts";
import { CommonOption } from "./options/short-help.ts";

const HELP = `Tasks:
  upload        receive an image from the upload proxy
  clone         copy a volume from --source or --sender
  clone-source  serve --source to a clone in another pod
  clone-size    report the length of disk.img in --source
  measure       report the disk size of an import source
  poll          report the digest of an import source

The controller starts these. They read the environment and write the termination message as decant import does.
`;

const TASKS = {
  upload: async () => (await import("../importer/worker/upload/run-upload.ts")).runUpload,
  clone: async () => (await import("../importer/worker/clone/run-clone.ts")).runClone,
  "clone-source": async () => (await import("../importer/worker/clone/run-clone.ts")).runCloneSource,
  "clone-size": async () => (await import("../importer/worker/clone/run-clone.ts")).runCloneSize,
  measure: async () => (await import("../importer/worker/tasks/run-measure.ts")).runMeasure,
  poll: async () => (await import("../importer/worker/tasks/run-poll.ts")).runPoll,
} satisfies Record<string, () => Promise<Task>>;

const SHORT_EXAMPLES = ["upload", "measure"];

export function define(io: CommandIo): Command {
  return newCommand("worker", "Runs a clone, upload or poll pod.", HELP, io, SHORT_EXAMPLES)
    .addArgument(new Argument("<task>").choices(Object.keys(TASKS)))
    .option("--uid <uid>", "UID of the target PVC, as used in the certificates", "")
    .option("--tls-dir <directory>", "directory with tls.key, tls.crt and ca.crt", TLS_DIRECTORY)
    .option("--port <port>", "port to listen on or connect to", Number, TRANSFER_PORT)
    .addOption(
      new CommonOption(
        "--source <path>",
        "the source volume: a directory or a block device",
        "the volume to clone",
      ).default(""),
    )
    .addOption(
      new CommonOption("--sender <address>", "the pod that serves the source volume", "the pod that serves the volume"),
    )
    .option("--once", "exit after one complete transfer instead of serving until stopped")
    .addOption(
      new Option("--content <what>", "what to copy from a filesystem volume").choices(CLONE_CONTENTS).default("all"),
    )
    .option("-v, --verbosity <n>", "log verbosity: 0 to 9", Number, 1);
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const command = define(io);
  if (parseCommand(command, args) === HELP_SHOWN) return EXIT_OK;

  const options = command.opts<TaskOptions & { readonly verbosity: number }>();
  const worker = processWorker({ ...io, env: { PREALLOCATION: "false", ...io.env } }, options.verbosity);
  return await runTask(await TASKS[command.args[0] as keyof typeof TASKS](), worker, options);
}
