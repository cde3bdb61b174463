/**
 * decant inspect: describes an image from its headers, and says why it would be refused.
 */
import type { Command } from "commander";
import { inspect, type ImageOptions, type Inspection } from "../importer/index.ts";
import { consequences, EXIT_OK } from "../importer/contract/outcome.ts";
import { adviceFor } from "./options/other-tools.ts";
import type { CommandIo } from "./output/command-io.ts";
import { HELP_SHOWN, newCommand, parseCommand } from "./options/command-line.ts";
import { addConnectionOptions, libraryOptions, type ConnectionFlags } from "./options/connection-options.ts";
import {
  acceptOption,
  addChoiceOptions,
  addFileOptions,
  exitCodesHelp,
  forceShareOption,
  memoryLimitOption,
  outputOption,
} from "./options/image-options.ts";
import { driveText } from "./output/summary.ts";
import { showBytes } from "./output/units.ts";
import { CommonOption } from "./options/short-help.ts";

const HELP = `Examples:
  decant inspect appliance.ova
  decant inspect vi://vcenter.corp/dc1/vm/web

For a VM or an OVA, it lists the disks. An image that convert would refuse is described as far as possible, with the reason, and the exit code is 3.

${exitCodesHelp()}`;

const SHORT_EXAMPLES = ["appliance.ova", "--json https://example.org/disk.qcow2", "vi://vcenter.corp/dc1/vm/web"];

export function define(io: CommandIo): Command {
  const command = newCommand(
    "inspect",
    "Shows an image's format, size and features.",
    HELP,
    io,
    SHORT_EXAMPLES,
  ).argument("<source>", "image to read, or - for standard input");
  addFileOptions(addChoiceOptions(command))
    .addOption(forceShareOption())
    .addOption(acceptOption())
    .addOption(memoryLimitOption())
    .addOption(outputOption())
    .addOption(new CommonOption("--json", "print one JSON object"));
  return addConnectionOptions(command);
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const command = define(io);
  if (parseCommand(command, args, adviceFor) === HELP_SHOWN) return EXIT_OK;
  const { json, output, ...flags } = command.opts<ImageOptions & ConnectionFlags & { json?: true; output?: string }>();
  const inspection = await inspect(command.args[0] ?? "", libraryOptions(flags, io), "command", output === "json");
  const qemuKeys = output === "json" ? { filename: inspection.source, "virtual-size": inspection.virtualSize } : {};
  io.stdout.write(
    json === true || output === "json"
      ? `${JSON.stringify({ ...inspection, ...qemuKeys }, undefined, 2)}\n`
      : text(inspection),
  );
  return inspection.refused === null ? EXIT_OK : consequences.FORMAT_UNSUPPORTED.exit;
}

function text(inspection: Inspection): string {
  const rows: [string, string][] = [
    ["source", inspection.source],
    ["wrappers", inspection.wrappers.join(" → ") || "none"],
    ["format", inspection.format ?? "unknown"],
    ["virtual size", inspection.virtualSize === null ? unknownSize(inspection) : bytes(inspection.virtualSize)],
    ["stored size", inspection.storedSize === null ? "unknown" : bytes(inspection.storedSize)],
    ["firmware", inspection.firmware],
    ...inspection.features.map((feature, i): [string, string] => [i === 0 ? "features" : "", feature]),
    ...(inspection.chain ?? []).map(({ file, format, virtualSize }, i): [string, string] => [
      i === 0 ? "chain" : "",
      `${JSON.stringify(file)}: ${format}, ${bytes(virtualSize)}`,
    ]),
    ...(inspection.disks ?? []).map(({ vm, label, file, virtualSize }): [string, string] => [
      "disk",
      `${label}: ${file || "blank"}, ${virtualSize === 0 ? "size unknown" : bytes(virtualSize)}${vm === undefined ? "" : `, of the VM ${vm}`}`,
    ]),
    ...(inspection.cdroms ?? []).map((cdrom): [string, string] => ["cdrom", driveText(cdrom)]),
    ...(inspection.configurations ?? []).map(({ id, label, isDefault }): [string, string] => [
      "configuration",
      `${id}${label === "" ? "" : `: ${label}`}${isDefault ? " (default)" : ""}`,
    ]),
    ...inspection.warnings.map(({ code, message }): [string, string] => ["warning", `${message} [${code}]`]),
    ...inspection.notes.map(({ code, message }): [string, string] => ["note", `${message} [${code}]`]),
  ];
  if (inspection.refused !== null) rows.push(["refused", `${inspection.refused.message} [${inspection.refused.code}]`]);
  return rows.map(([name, value]) => `${name.padEnd(14)}${value}\n`).join("");
}

/** An accepted image lacks a size only if it is a stream. */
function unknownSize(inspection: Inspection): string {
  if ((inspection.disks?.length ?? 0) > 1)
    return "depends on the disk; give one file to --member, or use convert --all-disks";
  return inspection.refused === null ? "unknown until the stream is read to its end" : "unknown";
}

function bytes(value: number): string {
  return `${showBytes(value)} (${value} bytes)`;
}
