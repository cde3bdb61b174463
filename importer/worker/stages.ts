/**
 * The worker's part in a multi-stage import: which stage a run is, and whether a delta fits the volume.
 */
import fs from "node:fs";
import { quoted } from "../../formats/archives/shown-names.ts";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { advise, orUnderCdi } from "../../formats/remedy.ts";
import type { WorkerConfig } from "../contract/config.ts";
import { followsStage, knownStage, MAX_CHECKPOINT_LENGTH, RECREATE_LARGER, type Stage } from "../contract/stage.ts";
import type { Volume } from "../contract/target-size.ts";
import { targetCall, UsageError } from "../errors.ts";
import type { Report } from "../processor/report.ts";
import { START_OVER, type BaseDisk } from "../sources/delta.ts";
import type { Source } from "../sources/source.ts";
import { markOf } from "../targets/device/partial-mark.ts";
import type { WorkerPaths } from "./paths.ts";
import type { ImportRequest } from "./request.ts";
import { readVolume } from "./volume/used-volume.ts";
import { diskPath } from "./volume/worker-target.ts";

/** Other sources ignore checkpoints, as in CDI. */
function hasStages({ source }: WorkerConfig): boolean {
  return source === "vddk" || source === "imageio";
}

export function isDelta(config: WorkerConfig): boolean {
  return hasStages(config) && config.checkpoint.previous !== undefined;
}

/**
 * Checks what can be known of a stage without its source.
 * @returns the disk to which a delta applies; undefined if the run copies a whole disk
 * @throws UsageError, TargetError
 */
export function baseDiskOf(volume: Volume, paths: WorkerPaths, request: ImportRequest): BaseDisk | undefined {
  const { current, previous, final } = request.checkpoint;
  if (!hasStages(request)) return undefined;
  if (final !== "true" && (current?.length ?? 0) > MAX_CHECKPOINT_LENGTH)
    throw new UsageError(`the current checkpoint is longer than ${MAX_CHECKPOINT_LENGTH} characters`);
  if (previous === undefined) return undefined;
  if (current === undefined) throw new UsageError("previous checkpoint set without current");
  if (/^vi:/i.test(request.endpoint)) throw new UsageError("a delta needs the https:// URL of vCenter or ESXi");
  const { checksum, checksumFile, verify, digest, overlays, resume } = request.options;
  if ([checksum, checksumFile, verify, digest, overlays, resume, request.overlays].some(Boolean))
    throw new UsageError("a delta excludes checksums, verification, a digest, overlays and resuming");
  const stage = request.lastStage === undefined ? undefined : parseStage(request.lastStage);
  if (stage !== undefined && !followsStage(previous, stage)) {
    const message = `the delta since ${quoted(previous)} does not follow the last stage, ${quoted(stage.checkpoint)}`;
    throw new UsageError(message, { remedy: `Its previous checkpoint must be that one, or its change ID.` });
  }
  const name = diskPath(volume.kind, paths, request);
  const room = targetCall("read", name, () => finishedLength(name, volume));
  if (room === undefined)
    throw new UsageError(`${name} is not a finished disk, so a delta cannot be applied`, { remedy: START_OVER });
  return {
    checkpoint: previous,
    stage,
    requireSize(size) {
      if (size === (stage?.size ?? size) && size <= room) return;
      const before = size === (stage?.size ?? size) ? `${name} has only ${room}` : `it had ${stage?.size} before`;
      throw new UsageError(`the source's disk has ${size} bytes, but ${before}`, {
        remedy: advise`${START_OVER} If the disk no longer fits on its PVC, ${orUnderCdi(RECREATE_LARGER, "also raise the size")}.`,
      });
    },
    read: ({ start, end }) => targetCall("read", name, () => readVolume(name, start, end - start)),
  };
}

/** Undefined if the run was no stage. */
export function finishedStage(
  config: WorkerConfig,
  { changeId, vmSnapshot }: Source,
  { virtualSize }: Report,
): Stage | undefined {
  return hasStages(config)
    ? knownStage({ checkpoint: config.checkpoint.current, changeId, vmSnapshot, size: virtualSize })
    : undefined;
}

function parseStage(json: string): Stage {
  try {
    const stage = knownStage(JSON.parse(json));
    if (stage !== undefined) return stage;
  } catch {
    // Reported below.
  }
  throw new UsageError("DECANT_LAST_STAGE does not describe a stage");
}

/**
 * The length of the file or device, unless it shows that no import has finished. A device that starts with zeros may
 * well be finished, so only the source can judge that.
 */
function finishedLength(name: string, volume: Volume): number | undefined {
  if (volume.kind === "filesystem") {
    const stat = fs.lstatSync(name, { throwIfNoEntry: false });
    return stat?.isFile() === true ? stat.size : undefined;
  }
  return markOf(readVolume(name, 0, SECTOR)) === undefined ? volume.capacity : undefined;
}
