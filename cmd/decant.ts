#!/usr/bin/env -S node --disable-sigusr1
/**
 * The command line's entry point. Subcommands are loaded on demand, so that `decant --version` starts quickly.
 */
import type { Command } from "commander";
import type { Completable } from "./completion.ts";
import { confineHeapLimitToMainThread } from "./heap-limit.ts";
import { exactArguments } from "./options/exact-arguments.ts";
import { processIo, type CommandIo } from "./output/command-io.ts";
import { report } from "./output/report-error.ts";
import { wrapText, writeWrapped } from "./output/wrap-text.ts";
import { isCommandName, isVersionFlag, versionLine, type CommandName } from "./program.ts";

interface Subcommand {
  readonly summary: string;
  /** Kubernetes starts it, so the help lists it apart. */
  readonly runsInPod?: true;
  readonly load: () => Promise<{
    define?(io: CommandIo): Command;
    run(args: readonly string[], io: CommandIo): Promise<number>;
  }>;
}

const subcommands: Readonly<Record<CommandName, Subcommand>> = {
  convert: {
    summary: "convert an image to a raw disk or another format",
    load: () => import("./convert.ts"),
  },
  inspect: {
    summary: "show an image's format, size and features, or why it is refused",
    load: () => import("./inspect.ts"),
  },
  info: { summary: "alias of inspect, as in qemu-img", load: () => import("./inspect.ts") },
  map: { summary: "list the disk's allocated extents", load: () => import("./map.ts") },
  compare: { summary: "compare the contents of two images of any format", load: () => import("./compare.ts") },
  bench: { summary: "measure throughput, and compare decant with other tools", load: () => import("./bench/bench.ts") },
  upload: { summary: "upload an image to a PVC, resumably", load: () => import("./upload/upload.ts") },
  import: {
    summary: "run as an importer pod, with or without a controller",
    runsInPod: true,
    load: () => import("./import.ts"),
  },
  worker: { summary: "run as a clone, upload or poll pod", runsInPod: true, load: () => import("./worker-tasks.ts") },
  "poll-cron": {
    summary: "run as CDI's poller of a DataImportCron",
    runsInPod: true,
    load: () => import("./poll-cron.ts"),
  },
  controller: {
    summary: "run the Kubernetes controller for DataVolumes",
    runsInPod: true,
    load: () => import("./controller.ts"),
  },
  "upload-proxy": { summary: "run the upload proxy", runsInPod: true, load: () => import("./upload-proxy.ts") },
  doctor: { summary: "check this machine's decoders and kernel, or a cluster", load: () => import("./doctor.ts") },
  completion: {
    summary: "print a completion script for bash, zsh or fish",
    load: async () => (await import("./completion.ts")).completionOf(definitions),
  },
};

async function definitions(): Promise<readonly Completable[]> {
  return await Array.fromAsync(Object.entries(subcommands), async ([name, { summary, load }]) => ({
    name,
    summary,
    command: (await load()).define?.(io),
  }));
}

function help(): string {
  const rows = (inPod: boolean): string =>
    Object.entries(subcommands)
      .filter(([, { runsInPod = false }]) => runsInPod === inPod)
      .map(([name, { summary }]) => `  ${name.padEnd(12)}  ${summary}`)
      .join("\n");
  return `decant converts a virtual-machine image into a raw disk or another format, sparsely and while it downloads.

Usage: decant <command> [options]

${rows(false)}

  decant <command> --help   all options and exit codes; -h shows a summary
  decant --version

Example: decant convert disk.qcow2 disk.raw

Commands that run in pods:
${rows(true)}
`;
}

async function main(args: readonly string[], io: CommandIo): Promise<number> {
  const [name, ...rest] = args;
  if (name === undefined || name === "--help" || name === "-h" || name === "help") {
    const topic = name === "help" ? rest[0] : undefined;
    if (isCommandName(topic)) return await main([topic, "--help"], io);
    const output = name === undefined ? io.stderr : io.stdout;
    output.write(wrapText(help(), output.columns));
    return name === undefined ? 2 : 0;
  }
  if (isVersionFlag(name)) {
    io.stdout.write(versionLine());
    return 0;
  }
  const subcommand = isCommandName(name) ? subcommands[name] : undefined;
  if (subcommand === undefined) {
    const { suggestCommand } = await import("./options/command-line.ts");
    const advice = (await import("./options/other-tools.ts")).adviceForCommand(name);
    const suggestion = advice !== undefined ? "" : suggestCommand(name, Object.keys(subcommands));
    io.stderr.write(`decant: unknown command "${name}"${suggestion}; see decant --help\n`);
    if (advice !== undefined) writeWrapped(io.stderr, `${advice}\n`);
    return 2;
  }
  confineHeapLimitToMainThread();
  const command = await subcommand.load();
  return await command.run(exactArguments(rest), io);
}

const io = processIo();
const args = process.argv.slice(2);
const status = await main(args, io).catch((error: unknown) => report(error, io, args.includes("--json"), args));
// A pending read on standard input would keep the process alive.
io.exit(status);
