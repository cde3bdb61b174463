/**
 * decant bench: measures an import's throughput, and compares decant with other tools on the same sources.
 */
import fs from "node:fs";
import path from "node:path";
import { InvalidArgumentError, type Command } from "commander";
import { pathOrUrl } from "../../importer/api/call.ts";
import { defaultThreads, MAX_THREADS_ASKED } from "../../importer/api/defaults.ts";
import { UsageError } from "../../importer/errors.ts";
import { EXIT_OK } from "../../importer/contract/outcome.ts";
import type { BenchReport } from "./bench-report.ts";
import { checkOutputFile, writeOutputFile } from "../output/output-file.ts";
import { benchmark } from "./benchmark.ts";
import { PEER_NAMES } from "./peers.ts";
import { resultTable } from "./result-table.ts";
import type { CommandIo } from "../output/command-io.ts";
import { HELP_SHOWN, newCommand, parseCommand } from "../options/command-line.ts";
import { report } from "../output/report-error.ts";
import { addConnectionOptions, printTraces } from "../options/connection-options.ts";
import { exitCodesHelp, memoryLimitOption } from "../options/image-options.ts";
import {
  compressOption,
  directOption,
  outputFormatOption,
  preallocateOption,
  sourceCacheOption,
  targetCacheOption,
  type QemuImgFlags,
} from "../options/qemu-img-options.ts";
import { creationOptions } from "../options/attribute-options.ts";
import { checksumOptions } from "../options/checksum-option.ts";
import { addSourceOptions, checksumOption, verifyOption } from "../options/source-options.ts";
import type { SourceFlags } from "./source-flags.ts";
import { CommonOption } from "../options/short-help.ts";
import { outputFlags, storageWords, type StorageFlags } from "./storage-flags.ts";

interface BenchOptions extends Omit<SourceFlags, "unwrap">, StorageFlags, Pick<QemuImgFlags, "O" | "o" | "c"> {
  readonly unwrap: boolean;
  readonly verbose?: true;
  readonly runs: number;
  readonly warmup: number;
  readonly threads?: readonly number[];
  readonly to: string;
  readonly force?: true;
  readonly peers: readonly string[] | "auto" | "none";
  readonly json?: string;
  readonly html?: string;
}

/** decant failed, or an output differs. */
const EXIT_UNEQUAL = 1;

const MAX_ROUNDS = 1000;

const ROUNDS = { runs: 5, warmup: 1 };

/** Fewer rounds keep the sample's benchmark under a minute. */
const SAMPLE_ROUNDS = { runs: 2, warmup: 0 };

const HELP = `The report gives the MB/s of the source alone, of decoding to null: and of the whole import to --to, and says what
limited the import. Without a source, a generated image is measured from a file and over loopback HTTP.

Peers: ${PEER_NAMES.join(", ")}.
Every peer that is installed and can read the source is run; for the sample, only qemu-img, unless --peers
names others.

All write to the same target in turn. A run ends when its data is synced, and its output is compared each time.
Every peer is followed by sync for that, although qemu-img does not flush by default.
The target is a new file (removed at the end), a block device (its contents are lost), or null:. With null: and
peers, each tool also writes a temporary file once, so that the outputs can be compared.

Memory is measured externally, over all processes of a command: peak RSS and, if a cgroup can be created, the
cgroup's peak. Results are reliable only on an idle machine.

Examples:
  decant bench
  decant bench disk.qcow2
  decant bench --to /mnt/test/disk.raw --html result.html disk.qcow2 disk.vmdk
  decant bench -O vmdk -o subformat=streamOptimized --to disk.vmdk disk.qcow2
  decant bench --threads 1,2,4 --peers none --to /dev/vg0/test https://images.corp/disk.qcow2

${exitCodesHelp()}
Exit code 1 also means that the outputs differ.
`;

const SHORT_EXAMPLES = ["", "--to /mnt/test/disk.raw --html result.html disk.qcow2"];

export function define(io: CommandIo): Command {
  const command = newCommand(
    "bench",
    "Measures throughput, and compares decant with other tools.",
    HELP,
    io,
    SHORT_EXAMPLES,
  )
    .argument("[source...]", "images to read: as for convert, but no pipe; default: a generated sample")
    .addOption(
      new CommonOption(
        "--runs <n>",
        `measured runs; default: ${ROUNDS.runs}, or ${SAMPLE_ROUNDS.runs} for the sample`,
        "measured runs",
      ).argParser(rounds(1)),
    )
    .option(
      "--warmup <n>",
      `warm-up runs; default: ${ROUNDS.warmup}, or ${SAMPLE_ROUNDS.warmup} for the sample`,
      rounds(0),
    )
    .addOption(
      new CommonOption(
        "--threads <list>",
        "thread counts to measure decant with, e.g. 1,2,4",
        "thread counts to measure, such as 1,2,4",
      ).argParser(threads),
    )
    .addOption(
      new CommonOption(
        "--to <target>",
        "the target: a new file, a block device, or null:",
        "the target: a new file, or an unused device",
      ).default("null:"),
    )
    .option("--force", "overwrite a device that has a partition table or volume; its contents are lost")
    .addOption(
      new CommonOption(
        "--peers <list>",
        "auto, none, or a comma-separated list",
        "other tools to measure: auto, none, or their names",
      )
        .default("auto")
        .argParser(peers),
    )
    .option("--json <file>", "write all results as JSON")
    .addOption(new CommonOption("--html <file>", "write an HTML report with charts"))
    .option("--scratch <dir>", "directory for temporary files; default: the target file's directory, else TMPDIR")
    .addOption(memoryLimitOption())
    .addOption(outputFormatOption())
    .option("-o <options>", "the output format's options, as for convert", creationOptions)
    .addOption(compressOption())
    .addOption(checksumOption())
    .addOption(verifyOption())
    .addOption(preallocateOption())
    .addOption(directOption())
    .addOption(targetCacheOption())
    .addOption(sourceCacheOption());
  return addConnectionOptions(addSourceOptions(command));
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  try {
    return await runBenchmark(args, io);
  } catch (error) {
    // Here --json names a file; it does not request JSON errors.
    return report(error, io, false);
  }
}

async function runBenchmark(args: readonly string[], io: CommandIo): Promise<number> {
  const command = define(io);
  if (parseCommand(command, args) === HELP_SHOWN) return EXIT_OK;
  const options = { ...(command.args.length === 0 ? SAMPLE_ROUNDS : ROUNDS), ...command.opts() } as BenchOptions;
  const { runs, warmup, to, threads: counts, peers: names, json, html, verbose, unwrap, ...others } = options;
  const { direct, preallocate, t, T, force, O: _O, o: _o, c: _c, ...flags } = others;
  const storage = { direct, preallocate, t, T, output: outputFlags(options, to) };
  if (to === "null:" && (storage.output !== undefined || flags.verify === true))
    throw new UsageError("-O, -o, -c and --verify need a target that keeps the disk", { remedy: "Add --to FILE." });
  checksumOptions(flags.checksum);
  if (to === "null:" && storageWords("decant", "file", { direct, preallocate, t }).length > 0)
    io.stderr.write("note: --direct, -t and --preallocate have no effect without --to [OPTION_UNUSED]\n");
  if (verbose === true) printTraces(io);
  const files = [json, html].filter((file) => file !== undefined);
  files.forEach(checkFolder);
  files.forEach(checkOutputFile);
  const say = printStatus(io);
  const result = await benchmark(
    {
      sources: command.args.map((name) => ({ name: pathOrUrl(name) })),
      to,
      force,
      runs,
      warmup,
      threads: counts ?? [defaultThreads()],
      peers: names === "auto" ? undefined : names === "none" ? [] : names,
      flags: unwrap ? flags : { ...flags, unwrap },
      storage,
      measuresSteps: true,
      command: commandText({ ...options, ...storage }, command.args.length),
    },
    io,
    say,
  ).finally(() => say(undefined));
  io.stdout.write(resultTable(result, io.stdout.columns)); // first, because writing the files may fail
  if (json !== undefined) writeOutputFile(json, `${JSON.stringify(result, undefined, 2)}\n`);
  if (html !== undefined) {
    const { resultPage } = await import("./result-page.ts");
    writeOutputFile(html, resultPage(result));
  }
  return isEqual(result) ? EXIT_OK : EXIT_UNEQUAL;
}

/** Whether all outputs match and decant succeeded. */
function isEqual({ works }: BenchReport): boolean {
  const entries = works.flatMap((work) => work.entries);
  return entries.every(
    ({ peer, verdict, failure }) => verdict !== "different" && (peer !== "decant" || failure === null),
  );
}

/** Omits the source names, which may contain passwords. Each appears redacted in its own section. */
function commandText(options: BenchOptions, sources: number): string {
  const { runs, warmup, to } = options;
  const own = options.threads === undefined ? "" : ` --threads ${options.threads.join(",")}`;
  const names = typeof options.peers === "string" ? options.peers : options.peers.join(",");
  const over = ["the generated sample", "one source"][sources] ?? `${sources} sources`;
  const target = [to, ...storageWords("decant", "file", options), ...(options.verify ? ["--verify"] : [])].join(" ");
  return `decant bench --runs ${runs} --warmup ${warmup}${own} --to ${target} --peers ${names}, over ${over}`;
}

function rounds(least: number): (text: string) => number {
  return (text) => {
    const count = Number(text);
    if (/^\d+$/.test(text) && count >= least && count <= MAX_ROUNDS) return count;
    throw new InvalidArgumentError(`Expected an integer from ${least} to ${MAX_ROUNDS}.`);
  };
}

function threads(text: string): number[] {
  return text.split(",").map((part) => {
    const count = Number(part);
    if (/^\d+$/.test(part) && count >= 1 && count <= MAX_THREADS_ASKED) return count;
    throw new InvalidArgumentError(`Expected comma-separated integers from 1 to ${MAX_THREADS_ASKED}.`);
  });
}

function peers(text: string): BenchOptions["peers"] {
  if (text === "auto" || text === "none") return text;
  const names = text.split(",");
  const unknown = names.find((name) => !PEER_NAMES.includes(name));
  if (unknown === undefined) return names;
  throw new InvalidArgumentError(`Unknown peer "${unknown}"; expected one of ${PEER_NAMES.join(", ")}.`);
}

/** Fails early, so that the results of a long benchmark are not lost. */
function checkFolder(file: string): void {
  if (!fs.existsSync(path.dirname(file))) throw new UsageError(`the directory of ${file} does not exist`);
}

/** Prints status: one overwritten line on a terminal, separate lines elsewhere. Undefined clears it. */
function printStatus(io: CommandIo): (text: string | undefined) => void {
  const { stderr } = io;
  return (text) => {
    const line = text?.replaceAll(/\p{Cc}/gu, "?");
    if (stderr.isTTY) stderr.write(`\r\x1b[K${line?.slice(0, stderr.columns - 1) ?? ""}`);
    else if (line !== undefined) stderr.write(`${line}\n`);
  };
}
