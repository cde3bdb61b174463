/**
 * Decides whether an import can be resumed, and computes the key that ties a checkpoint to its source.
 */
import { createHash } from "node:crypto";
import { FormatError, isStrictRefusal } from "../../formats/errors.ts";
import { Interrupted, SourceError, TargetError, UsageError } from "../errors.ts";
import { loadKernel } from "../system/kernel.ts";
import type { BaseTarget, Target } from "../targets/target.ts";
import type { Source } from "../sources/source.ts";
import type { DiskImage } from "../../formats/disk-format.ts";
import { identityOf } from "../sources/source-facts.ts";
import type { Resuming } from "../sources/unwrap-source.ts";
import type { CopyCause } from "./next-attempt.ts";

/** Looks after an import's saved progress, over all of its attempts. */
export interface ProgressKeeper {
  /** Whether the user asked for resuming. */
  readonly isExplicit: boolean;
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

/**
 * Called before the target is aborted. Keeps the checkpoint unless the unfinished disk is known to be bad, or fills a
 * filesystem although the user never asked to keep it.
 */
export function settleCheckpoint({ checkpoints }: BaseTarget, error: unknown, isExplicit = false): void {
  checkpoints?.close();
  // After a failed writeback the page cache has data that the storage lacks, and only a native call can drop that.
  const keepsIfFull = (): boolean => isExplicit && loadKernel() !== undefined;
  if (isFull(error) ? keepsIfFull() : checkpoints?.isInUse !== true || !spoilsDisk(error)) return;
  try {
    checkpoints?.discard();
  } catch {
    // A leftover checkpoint is harmless: aborting the target removes the partial file or device marker that it needs.
  }
}

export function isFull(error: unknown): boolean {
  return error instanceof TargetError && error.code === "TARGET_NO_SPACE";
}

/**
 * Whether the source has changed in a way that its key may not show. Another size is no such evidence: a sign-in page
 * has one too, and a file that really has another size gets another key.
 */
export function showsOtherContent(error: unknown): boolean {
  if (!(error instanceof SourceError) || error.code !== "SOURCE_CHANGED") return false;
  return error.context.otherSize !== true && error.context.rangeIgnored !== true;
}

function spoilsDisk(error: unknown): boolean {
  if (error instanceof FormatError) return !isStrictRefusal(error);
  // Storage may have lost a write with any error.
  if (error instanceof TargetError) return error.code !== "TARGET_TOO_SMALL" && error.code !== "TARGET_BUSY";
  if (error instanceof SourceError) return showsOtherContent(error);
  return !(error instanceof Interrupted || error instanceof UsageError);
}
