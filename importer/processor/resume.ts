/**
 * Decides whether an import can be resumed, and computes the key that ties a checkpoint to its source.
 */
import { createHash } from "node:crypto";
import { TargetError } from "../errors.ts";
import type { BaseTarget, Target } from "../targets/target.ts";
import type { Source } from "../sources/source.ts";
import type { DiskImage } from "../../formats/disk-format.ts";
import { identityOf } from "../sources/source-facts.ts";
import type { Resuming } from "../sources/unwrap-source.ts";
import type { CopyCause } from "./next-attempt.ts";

/** Looks after an import's saved progress, over all of its attempts. */
export interface ProgressKeeper {
  /** Undefined unless a copy of the download is to be kept. */
  readonly copy: Resuming["copy"] | undefined;
  /** Set if the last attempt failed because of the copy, which is gone now. */
  readonly restartCause: CopyCause | undefined;
  /** Called just before the target's `begin`, which discards a checkpoint that was not restored. */
  begin(source: Source, target: BaseTarget): void;
  /** Called before the disk gets this size. Preallocation then takes the space at once. */
  beforeGrowing(target: Target, size: number): void;
  /** Called after a failed attempt, before the target is aborted. */
  settle(error: unknown, target: BaseTarget): void;
}

/**
 * Returns the key that identifies the source in a checkpoint, or undefined unless the source is a remote file.
 * The key is a hash, because the URL may contain a secret.
 */
export function resumeKey(source: Source, image: DiskImage, head: Uint8Array): string | undefined {
  const identity = identityOf(source);
  if (identity === undefined) return undefined;
  const facts = [
    ...identity,
    image.format,
    image.virtualSize,
    ...(source.revision === undefined ? [] : [source.revision]),
    // Changes the key for Xen's dynamic VHDs, so that their checkpoints from decant 0.3.0 or older do not match. Those
    // versions ignored the sector bitmaps and may have written wrong data.
    ...(image.features.includes("creator tap") ? ["bitmaps"] : []),
  ];
  return createHash("sha256").update(JSON.stringify(facts)).update(head).digest("hex");
}

export function isFull(error: unknown): boolean {
  return error instanceof TargetError && error.code === "TARGET_NO_SPACE";
}
