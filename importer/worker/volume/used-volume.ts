/**
 * Protects what is already on a volume that no controller has checked.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { readPartitionTable } from "../../../formats/partitions/partition-table.ts";
import { advise } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { unpacksArchive, type WorkerConfig } from "../../contract/config.ts";
import type { Volume } from "../../contract/target-size.ts";
import { targetCall, UsageError } from "../../errors.ts";
import { userFiles } from "../../extract/directory-target.ts";
import { UNFINISHED } from "../../extract/own-names.ts";
import { DirectReads } from "../../io/direct-reads.ts";
import { readSome } from "../../io/read-descriptor.ts";
import { blkidType } from "../../system/blkid.ts";
import { isUnused, markOf } from "../../targets/device/partial-mark.ts";
import { BOOT_AREA } from "../../targets/target.ts";
import { DISK_NAME } from "../paths.ts";
import type { Worker } from "../worker.ts";
import { requireDeviceAccess } from "./volume.ts";

const SHOWN_NAMES = 5;

interface Content {
  /** What was found, for the log. */
  readonly found: string;
  /** False if it cannot be the result of a finished import. */
  readonly isFinished: boolean;
}

/** Ends a run with success, because the volume holds a finished disk or archive. Its message says what was found. */
export class VolumeKept extends Error {}

/**
 * Ends the run if the volume is missing or holds data. The leftovers of an unfinished import are no such data.
 * @throws UsageError, TargetError, VolumeKept
 */
export function checkVolume(kind: Volume["kind"], { paths, mode }: Worker, config: WorkerConfig): void {
  const { isNew, overwrites, acceptsExisting } = mode.volumePolicy;
  if (isNew) return;
  if (kind === "filesystem" && !fs.existsSync(paths.data)) {
    throw new UsageError(`there is neither a directory ${paths.data} nor a device ${paths.device}`, {
      remedy: "Put the volume at one of these paths, or name it with DECANT_DATA_DIR or DECANT_BLOCK_DEVICE.",
    });
  }
  const name = kind === "block" ? paths.device : paths.data;
  if (targetCall("read", name, () => fs.statSync(name).isDirectory()) === (kind === "block")) {
    throw new UsageError(`${name} is ${kind === "block" ? "a" : "not a"} directory`, {
      remedy: `A filesystem volume belongs at ${paths.data}, and a block volume at ${paths.device}.`,
    });
  }
  const isArchive = unpacksArchive(config);
  // An archive on a block volume is refused when the target is opened.
  if (isArchive ? kind === "block" : overwrites) return;
  const content = targetCall("read", name, () => (isArchive ? filesIn : kind === "block" ? dataOn : diskIn)(name));
  if (content === undefined) return;
  if (content.isFinished && acceptsExisting) throw new VolumeKept(content.found);
  const keep = content.isFinished ? "To keep that and succeed, pass --keep-existing. " : "";
  const what = content.isFinished ? `${isArchive ? "files" : "a disk"} (${content.found})` : content.found;
  const job = isArchive
    ? `${keep}An archive needs an empty volume.`
    : advise`${keep}To import, use a new volume. With ${OPTION.force} this one is overwritten, and whatever a VM has written to it is lost.`;
  const pod =
    "No controller seems to run this worker. Run decant import --standalone, which has options for a used volume.";
  throw new UsageError(`${name} already holds ${what}, and was left unchanged`, { remedy: { local: job, job, pod } });
}

function filesIn(directory: string): Content | undefined {
  const names = userFiles(directory);
  if (names.length === 0) return undefined;
  const shown = names
    .slice(0, SHOWN_NAMES)
    .map((name) => quoted(name))
    .join(", ");
  const found = names.length > SHOWN_NAMES ? `${shown} and ${names.length - SHOWN_NAMES} more` : shown;
  const isFinished = !UNFINISHED.some((name) => fs.existsSync(path.join(directory, name)));
  return { found: isFinished ? found : `files beside an unfinished archive (${found})`, isFinished };
}

function diskIn(directory: string): Content | undefined {
  const file = path.join(directory, DISK_NAME);
  if (fs.lstatSync(file, { throwIfNoEntry: false }) === undefined) return undefined;
  const stat = fs.statSync(file, { throwIfNoEntry: false });
  if (stat?.isFile() !== true || stat.size === 0)
    return { found: `a ${DISK_NAME} that is empty or not a file`, isFinished: false };
  return { found: `${DISK_NAME} of ${stat.size} bytes, modified at ${stat.mtime.toISOString()}`, isFinished: true };
}

/** A device gets its first MiB only when the disk is complete. */
export function dataOn(device: string): Content | undefined {
  requireDeviceAccess(device, "target");
  const head = readVolume(device, 0, BOOT_AREA);
  if (isUnused(head)) {
    // VMFS and some RAID members have their signature further on.
    const type = markOf(head) === undefined ? blkidType(device) : undefined;
    return type === undefined ? undefined : { found: `data (${type})`, isFinished: false };
  }
  if (markOf(head) !== undefined)
    return { found: "unknown data behind the mark of an unfinished import", isFinished: false };
  const table = readPartitionTable(head);
  const layout = table === undefined ? "no partition table" : `a partition table of type ${table.scheme}`;
  return { found: `data of unknown origin in the first MiB, with ${layout}`, isFinished: true };
}

/** Bypasses the page cache, because another node may have written the volume. */
export function readVolume(name: string, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  const opened = new DirectReads().open(name, fs.constants.O_RDONLY, name);
  try {
    for (let done = 0, count = 1; count > 0 && done < length; done += count)
      count = readSome(opened, bytes.subarray(done), offset + done);
    return bytes;
  } finally {
    fs.closeSync(opened.fd);
  }
}
