/**
 * The summary that convert prints after a run.
 */
import { readLimitOption } from "../../importer/options.ts";
import { MIN_REPORTED_SECONDS, throughputText } from "../../importer/contract/throughput.ts";
import type { ConvertedDisk, ConvertOptions, ConvertResult } from "../../importer/index.ts";
import { isStorage } from "../../importer/targets/pipe.ts";
import { showBytes } from "./units.ts";
import { stagesText } from "./stages.ts";

/** A few lines, the last one ending in a newline. The checks that were asked for have passed, since there is a result. */
export function summaryText(
  result: ConvertResult & Partial<ConvertedDisk>,
  maxRssBytes: number,
  isVerbose = false,
  options: ConvertOptions = {},
): string {
  if (result.unchanged === true) return `${result.target}: unchanged, up to date with ${result.source}\n`;
  const { checksum, checksumFile, verify } = options;
  const unwrapped = [...result.wrappers, result.format].join(" → ");
  const lines = [
    `${result.target.replace(/:$/, "")}: ${showBytes(result.size)} ${result.compression === undefined ? "" : `${result.compression} `}${result.outputFormat ?? "disk"} from ${result.source} (${unwrapped}) in ${result.seconds.toFixed(2)} s`,
    `  read ${showBytes(result.bytesRead)}, wrote ${showBytes(result.bytesWritten)}, zeros ${showBytes(result.bytesZeroed)}, peak memory ${showBytes(maxRssBytes)}`,
  ];
  const { label, file = "" } = result;
  if (label !== undefined) lines.splice(1, 0, `  ${driveText({ ...result, label, file })}`);
  if (result.seconds >= MIN_REPORTED_SECONDS)
    lines.push(
      `  ${throughputText(result, "command", readLimitOption(options), result.target === "-" && !isStorage(1))}`,
    );
  if (isVerbose) {
    lines.push(`  ${result.phases.map(({ phase, seconds }) => `${phase} ${seconds.toFixed(2)} s`).join(" · ")}`);
    const stages = stagesText(result.stages);
    if (stages !== "") lines.push(`  threads ${stages}`);
  }
  if (result.bytesShared !== undefined)
    lines.push(`  ${showBytes(result.bytesShared)} of the data is shared with the image`);
  if (result.spilledBytes > 0) {
    lines.push(
      `  ${showBytes(result.spilledBytes)} went through a spill file, because the image's tables come long after its data`,
    );
  }
  if (result.resumes > 0) {
    lines.push(
      `  the connection was interrupted and resumed ${result.resumes === 1 ? "once" : `${result.resumes} times`}`,
    );
  }
  if ((checksum ?? checksumFile) !== undefined) lines.push("  checksum: the source matches");
  if (verify === true) lines.push("  verified: the disk was read back, and matches the source");
  if (result.firmware !== "unknown") lines.push(`  firmware: ${result.firmware}`);
  for (const { code, message } of result.notes) lines.push(`  note: ${message} [${code}]`);
  for (const { code, message } of result.warnings) lines.push(`  warning: ${message} [${code}]`);
  return `${lines.join("\n")}\n`;
}

/** Says which drive a disk is, and where its data comes from. */
export function driveText({ vm, label, file }: Pick<ConvertedDisk, "vm" | "label" | "file">): string {
  return `${label}: ${file || "blank"}${vm === undefined ? "" : `, of the VM ${vm}`}`;
}
