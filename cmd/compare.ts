/**
 * decant compare: checks whether two images of any format contain the same disk.
 */
import type { Command } from "commander";
import { compare, type CompareOptions, type Comparison } from "../importer/index.ts";
import {
  addChoiceOptions,
  addFileOptions,
  forceShareOption,
  memoryLimitOption,
  withFormats,
} from "./options/image-options.ts";
import { adviceFor } from "./options/other-tools.ts";
import { isDirectMode, sourceCacheOption } from "./options/qemu-img-options.ts";
import type { CommandIo } from "./output/command-io.ts";
import { HELP_SHOWN, newCommand, parseCommand } from "./options/command-line.ts";
import { addConnectionOptions, libraryOptions, type ConnectionFlags } from "./options/connection-options.ts";
import { printWarnings, report } from "./output/report-error.ts";
import { CommonOption } from "./options/short-help.ts";

const SAME = 0;
const DIFFERENT = 1;
const CANNOT_TELL = 2;

const HELP = `Images of different sizes count as identical if the rest of the larger one is all zeros.
--strict also requires equal sizes. To check a device that is larger than its image:
  decant compare -F raw --ignore-excess disk.qcow2 /dev/sdb

--member, --configuration and --snapshot apply to whichever image is an archive or a VM. -f and --no-unwrap apply to <a>.

Exit codes:
  0    the disks are the same
  1    they differ; the first differing offset is printed
  2    error: an image is missing, corrupt or refused, or the usage is invalid
`;

const SHORT_EXAMPLES = ["disk.qcow2 disk.raw", "-F raw --ignore-excess disk.qcow2 /dev/sdb"];

export function define(io: CommandIo): Command {
  const command = newCommand("compare", "Compares the decoded contents of two images.", HELP, io, SHORT_EXAMPLES)
    .argument("<a>", "an image, or - for standard input")
    .argument("<b>", "another");
  addFileOptions(addChoiceOptions(command))
    .addOption(
      withFormats(new CommonOption("-F, --second-format <name>", "as -f, for <b>; raw also turns unpacking off")),
    )
    .addOption(forceShareOption())
    .addOption(memoryLimitOption())
    .addOption(sourceCacheOption())
    .addOption(
      new CommonOption(
        "--strict",
        "treat different sizes as a difference, even if the excess is all zeros",
        "treat different sizes as a difference",
      ),
    )
    .addOption(new CommonOption("--ignore-excess", "ignore what <b> holds after the end of <a>"))
    .addOption(
      new CommonOption(
        "-q, --quiet",
        "print only warnings and errors; the exit code has the result",
        "print only warnings and errors",
      ),
    );
  return addConnectionOptions(command);
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  try {
    const command = define(io);
    if (parseCommand(command, args, adviceFor) === HELP_SHOWN) return SAME;
    const [a = "", b = ""] = command.args;
    const {
      quiet,
      T: cache,
      ...flags
    } = command.opts<CompareOptions & ConnectionFlags & { quiet?: true; T?: string }>();
    const result = await compare(a, b, { ...libraryOptions(flags, io), directSource: isDirectMode(cache) }, "command");
    printWarnings(result.warnings, io);
    if (quiet) return result.equal ? SAME : DIFFERENT;
    io.stdout.write(`${describe(result, flags)}\n`);
    if (result.firstDifference !== null && result.firstDifference >= Math.min(...result.sizes)) {
      const shorter = result.sizes[0] < result.sizes[1] ? "first" : "second";
      io.stderr.write(
        `decant: note: the ${shorter} disk has only ${Math.min(...result.sizes)} bytes. If that is the copy, it is truncated. ` +
          "If it is the image for a larger device, compare with --ignore-excess IMAGE DEVICE.\n",
      );
    }
    return result.equal ? SAME : DIFFERENT;
  } catch (error) {
    report(error, io, false, ["compare", ...args]);
    return CANNOT_TELL;
  }
}

function describe({ equal, firstDifference, sizes: [a, b] }: Comparison, { ignoreExcess }: CompareOptions): string {
  if (firstDifference !== null) return `disks differ at offset ${firstDifference}`;
  if (!equal) return `sizes differ: ${a} and ${b} bytes`;
  if (ignoreExcess === true && b > a) return `disks are the same in the first ${a} bytes; the rest was ignored`;
  return a === b ? "disks are the same" : `disks are the same; the longer one (${Math.max(a, b)} bytes) ends in zeros`;
}
