/**
 * decant convert: converts an image to a raw disk or another output format.
 */
import { Option, type Command } from "commander";
import { convert, convertAllDisks, type ConvertOptions, type ConvertResult } from "../importer/index.ts";
import { EXIT_OK } from "../importer/contract/outcome.ts";
import { adviceFor } from "./options/other-tools.ts";
import {
  addQemuImgOptions,
  compressOption,
  directOption,
  fromQemuImg,
  outputFormatOption,
  preallocateOption,
  type QemuImgFlags,
} from "./options/qemu-img-options.ts";
import type { CommandIo } from "./output/command-io.ts";
import { addConnectionOptions, libraryOptions, type ConnectionFlags } from "./options/connection-options.ts";
import { checksumOptions } from "./options/checksum-option.ts";
import { HELP_SHOWN, newCommand, parseCommand } from "./options/command-line.ts";
import { exitCodesHelp, memoryLimitOption, threadsOption } from "./options/image-options.ts";
import { addSourceOptions, addVerificationOptions } from "./options/source-options.ts";
import { printDigest } from "./output/digest-line.ts";
import { progressDisplay, type ProgressStyle } from "./output/progress-display.ts";
import { summaryText } from "./output/summary.ts";
import { CommonOption } from "./options/short-help.ts";
import { printWarnings, report } from "./output/report-error.ts";
import { writeWrapped } from "./output/wrap-text.ts";

interface ConvertFlags extends ConvertOptions, ConnectionFlags, QemuImgFlags {
  readonly overlay?: readonly string[];
  readonly allDisks?: true;
  readonly json?: true;
  readonly p?: true;
  readonly quiet?: true;
  readonly progress: ProgressStyle;
}

/** What `--json` prints. */
export interface ConvertJson extends Omit<ConvertResult, "phases" | "spilledBytes"> {
  readonly spilled: boolean;
  readonly maxRssBytes: number;
}

const EXAMPLES = `Source: a path, - for standard input, http(s)://…, s3://BUCKET/KEY, gs://BUCKET/OBJECT, docker://HOST/NAME:TAG,
oci-archive:FILE, nbd://HOST/EXPORT, nbd+unix:///EXPORT?socket=PATH, vi://HOST/DATACENTER/vm/NAME for a vSphere VM,
or blank:SIZE for a blank disk.

Target: a new file, a block device, - for standard output, or null: to decode and discard.
With -, the output of --json and --digest goes to standard error.
Compression and archives are detected by content and unpacked on the fly.

Passwords and tokens come from files and the environment: netrc, AWS profiles and variables, GOOGLE_APPLICATION_CREDENTIALS,
~/.docker/config.json, GOVC_USERNAME and GOVC_PASSWORD; proxies from http_proxy, https_proxy and no_proxy.

Examples:
  decant convert disk.qcow2 disk.raw
  decant convert -O qcow2 appliance.ova disk.qcow2
  decant convert -O vhdx disk.qcow2 disk.vhdx
  decant convert -O vpc -o subformat=fixed disk.qcow2 disk.vhd
  decant convert -O vmdk -o subformat=streamOptimized disk.qcow2 - | ssh host 'cat > disk.vmdk'
  decant convert --all-disks appliance.ova disks/
  decant convert --size 20Gi --digest appliance.ova /dev/vg0/disk
  decant convert --overlay mon.qcow2 --overlay tue.qcow2 full.qcow2 disk.raw
  decant convert --cacert ca.pem https://images.corp/disk.vmdk disk.raw
  decant convert --thumbprint AB:CD:… --member "Hard disk 2" vi://vcenter.corp/dc1/vm/web disk.raw
  curl -s https://example.org/disk.qcow2.xz | decant convert - disk.raw

${exitCodesHelp()}`;

const SHORT_EXAMPLES = [
  "disk.qcow2 disk.raw",
  "-O qcow2 appliance.ova disk.qcow2",
  "--verify https://example.org/disk.qcow2.xz /dev/vg0/disk",
];

export function define(io: CommandIo): Command {
  const command = newCommand(
    "convert",
    "Converts an image to a raw disk or another format.",
    EXAMPLES,
    io,
    SHORT_EXAMPLES,
  )
    .argument("<source>", "image to read")
    .argument("<target>", "disk to write");
  addSourceOptions(command)
    .addOption(
      new CommonOption(
        "--all-disks",
        "convert every disk of an OVA, an OVF or a vi:// VM; the target is a directory",
        "convert every disk of a VM into a directory",
      ),
    )
    .optionsGroup("Target options:")
    .addOption(outputFormatOption())
    .addOption(compressOption())
    .option("--compression-level <n>", "from 1, the fastest, to 9 for zlib or 19 for zstd; default: 4 and 3", Number)
    .addOption(
      new CommonOption(
        "--size <size>",
        "grow the disk to this size: 10G, 10Gi or bytes; +10G adds to it; 10GB is decimal",
        "grow the disk to this size, such as 10Gi",
      ),
    )
    .addOption(
      new CommonOption(
        "--force",
        "replace an existing file once the new one is complete, or overwrite a device that has a partition table or volume; the old contents are lost",
        "overwrite a file or used device, which is then lost",
      ),
    )
    .option(
      "--if-changed",
      "do nothing if the file is up to date; replace it if the source or the options have changed, unless it was written since",
    )
    .addOption(preallocateOption())
    .option("--resume", "continue an interrupted download; keeps a checkpoint or a copy of it until the end")
    .addOption(directOption())
    .option(
      "--no-flush",
      "return before a file is safe on its storage, as qemu-img does. After a power loss it may be incomplete, with --force the old one may be gone too, and a late write error can go unseen",
    )
    .option("--reflink", "share blocks with a local image instead of copying them, on XFS and Btrfs")
    .option(
      "--unwritten-is-zero",
      "keep a device thin; only if its unwritten blocks always stay zero, as in a thin pool with zeroing on",
    )
    .option("--assume-zero", "trust that all of a device is zero and stays so, without reading it");
  addVerificationOptions(command)
    .optionsGroup("Resource options:")
    .addOption(threadsOption())
    .addOption(memoryLimitOption())
    .option(
      "--scratch <dir>",
      "directory for the spill file of a stream whose tables follow its data, and for data that waits to be compressed or put in order; default: the target's directory, or TMPDIR for a pipe",
    )
    .optionsGroup("Output options:")
    .option("--json", "print one JSON object instead of the summary")
    .addOption(
      new Option("--progress <style>", "how to show progress")
        .choices(["auto", "bar", "plain", "json", "none"])
        .default("auto"),
    )
    .option(
      "-p",
      "show progress, which is the default; it is not qemu-img's (N/100%), so scripts should use --progress json",
    )
    .option("-q, --quiet", "print no progress and no summary, only warnings and errors");
  return addConnectionOptions(addQemuImgOptions(command));
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const command = define(io);
  if (parseCommand(command, args, adviceFor) === HELP_SHOWN) return EXIT_OK;
  if (command.args[1] !== "-") return await runConversion(command, io);
  // Standard output carries the disk, and nothing else.
  const separated = io.separateStderr?.();
  if (separated !== undefined) command.setOptionValue("quiet", true);
  const beside: CommandIo = Object.create(io, { stdout: { value: io.stderr } });
  return await runConversion(command, beside).catch((error: unknown) => {
    const stderr = separated?.forError() ?? io.stderr;
    const reporting: CommandIo = Object.create(io, { stdout: { value: stderr }, stderr: { value: stderr } });
    return report(error, reporting, args.includes("--json"), ["convert", ...args]);
  });
}

async function runConversion(command: Command, io: CommandIo): Promise<number> {
  const [source = "", target = ""] = command.args;
  const {
    allDisks = false,
    json = false,
    progress,
    p = false,
    quiet = false,
    checksum,
    overlay,
    ...flags
  } = fromQemuImg(command.opts<ConvertFlags>(), target);
  const checksums = checksumOptions(checksum);
  // A bar would flicker between the lines of --verbose.
  const automatic = quiet || (json && !p) ? "none" : flags.verbose === true ? "plain" : "auto";
  const display = progressDisplay(progress === "auto" ? automatic : progress, io);
  const shown = new Set<string>();
  const onNote: ConvertOptions["onNote"] = ({ code, message }) => {
    // The other notes are in the result, but this note names the files that a failure leaves.
    if ((quiet || json || progress === "json") && code !== "TARGET_NOTE") return;
    shown.add(message);
    writeWrapped(io.stderr, `note: ${message} [${code}]\n`);
  };
  const options = {
    ...libraryOptions(flags, io),
    ...checksums,
    overlays: overlay,
    signal: io.signal,
    onProgress: display?.update,
    // With --json and --progress json, programs expect nothing but JSON on standard error.
    onNote: json && progress === "json" ? undefined : onNote,
  };
  const write = allDisks ? convertAllDisks : convert;
  const result = await write(source, target, options, "command").finally(display?.stop);
  if (json) {
    const jsonOf = (disk: ConvertResult): ConvertJson => toJson(disk, io.maxRss());
    const printed =
      "disks" in result
        ? { ...result, disks: result.disks.map(jsonOf), cdroms: result.cdroms?.map(jsonOf) }
        : jsonOf(result);
    io.stdout.write(`${JSON.stringify(printed)}\n`);
    return EXIT_OK;
  }
  for (const disk of "disks" in result ? [...result.disks, ...(result.cdroms ?? [])] : [result]) {
    const notes = disk.notes.filter(({ message }) => !shown.has(message));
    if (quiet) printWarnings(disk.warnings, io);
    else writeWrapped(io.stderr, summaryText({ ...disk, notes }, io.maxRss(), flags.verbose, options));
    printDigest(disk, io);
  }
  if ("disks" in result) {
    for (const { code, message } of quiet ? [] : result.notes) writeWrapped(io.stderr, `note: ${message} [${code}]\n`);
    printWarnings(result.warnings, io);
  }
  return EXIT_OK;
}

function toJson(result: ConvertResult, maxRssBytes: number): ConvertJson {
  const { phases: _, spilledBytes, resumes, seconds, stages, warnings, target, digest, ...first } = result;
  const json = { ...first, spilled: spilledBytes > 0, resumes, seconds, stages, maxRssBytes, warnings, target };
  return digest === undefined ? json : { ...json, digest };
}
