/**
 * Chooses where to spill a stream that is too far out of order for memory: the scratch volume if there is one, else the
 * target volume if it has room for both the disk and the spill file. Otherwise the worker requests a restart with a
 * scratch volume.
 */
import fs from "node:fs";
import type { Spill } from "../../io/spill.ts";
import { TargetError } from "../../errors.ts";
import { ScratchNeeded, spillInto } from "../../engine/stream/spill-file.ts";
import type { Volume } from "../../contract/target-size.ts";
import type { Log } from "../log.ts";
import type { WorkerPaths } from "../paths.ts";
import { freeSpace } from "./free-space.ts";

export interface SpillSite {
  readonly paths: WorkerPaths;
  readonly kind: Volume["kind"];
  /** The final disk size in bytes, once known. */
  readonly diskSize: () => number | undefined;
  /** The stored image size in bytes, if known. */
  readonly storedSize: number | undefined;
  readonly log: Log;
}

/** @throws ScratchNeeded; TargetError for a scratch volume that cannot be used */
export function openSpill(site: SpillSite): Spill {
  const { paths, kind, log } = site;
  if (isScratch(paths.scratch)) {
    log.info("the image is too far out of order to stream; spilling to the scratch volume");
    return spillInto(paths.scratch);
  }
  if (kind === "block" || !hasRoomForBoth(site)) throw needed();
  log.info("the image is too far out of order to stream; spilling to the target volume");
  return requestScratchWhenFull(spillInto(paths.data));
}

/** As in CDI, a directory without free space does not count as scratch space. */
function isScratch(folder: string): boolean {
  const stat = fs.statSync(folder, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && freeSpace(folder) > 0;
}

/** Assumes the worst case: a fully allocated disk, and the whole image spilled. */
function hasRoomForBoth({ paths, diskSize, storedSize }: SpillSite): boolean {
  const disk = diskSize();
  return disk !== undefined && disk + (storedSize ?? disk) <= freeSpace(paths.data);
}

/** A read may find the volume full too, because it first flushes the writes. */
function requestScratchWhenFull(spill: Spill): Spill {
  const guarded =
    (method: "read" | "write") =>
    (bytes: Uint8Array, offset: number): void => {
      try {
        spill[method](bytes, offset);
      } catch (error) {
        throw error instanceof TargetError && error.code === "TARGET_NO_SPACE" ? needed(error) : error;
      }
    };
  return { read: guarded("read"), write: guarded("write"), close: () => spill.close() };
}

function needed(cause?: Error): ScratchNeeded {
  return new ScratchNeeded("the image is too far out of order to stream and needs scratch space", { cause });
}
