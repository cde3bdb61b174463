/**
 * What a failed attempt does to saved progress. Whether that still matches its source is checked when it is opened.
 */
import { FormatError, isRefusedForWarnings } from "../../formats/errors.ts";
import type { CopyUse } from "../download/copy/download-copy.ts";
import { ScratchNeeded } from "../engine/stream/spill-file.ts";
import { Interrupted, isFull, SourceError, TargetError, UsageError } from "../errors.ts";

/**
 * The columns are the checkpoint, and a copy that the attempt has started (`new`), has `continued`, or has left `unused`.
 * `restart` discards the copy, and starts the import again. There are two exceptions: a checkpoint that the attempt did
 * not use is kept, and full storage discards any checkpoint unless the user asked for resuming.
 */
const FATES = {
  /** An interrupt, or an error of the source that casts no doubt on its bytes. */
  stopped: { checkpoint: "keep", new: "keep", continued: "keep", unused: "keep" },
  /** The remote file was replaced. */
  changed: { checkpoint: "discard", new: "discard", continued: "discard", unused: "discard" },
  /** The same, but a checksum will show whether the copy is good. */
  changedUnderChecksum: { checkpoint: "discard", new: "keep", continued: "keep", unused: "keep" },
  /** The image is corrupt, or has failed its checksum. */
  damaged: { checkpoint: "discard", new: "discard", continued: "restart", unused: "keep" },
  /** Space for the disk or for a spill file is lacking, and an attempt without the copy needs less. */
  fullWithCopy: { checkpoint: "keep", new: "restart", continued: "restart", unused: "restart" },
  /** Any other error before the first write, such as a wrong format or member. */
  neverBegan: { checkpoint: "keep", new: "discard", continued: "keep", unused: "keep" },
  /** A refusal for a warning, a wrong option, or a target that is busy, too small or full. */
  refused: { checkpoint: "keep", new: "keep", continued: "keep", unused: "keep" },
  /** A failed or denied write, an unsupported feature, or a bug. Only the copy has a CRC for each block. */
  other: { checkpoint: "discard", new: "keep", continued: "keep", unused: "keep" },
} as const;

type Failure = keyof typeof FATES;
type Fate = { failure: Failure; checkpoint: "keep" | "discard"; copy: "keep" | "discard" | "restart" };

export interface Attempt {
  /** Whether the attempt has begun to write the disk. */
  readonly hasBegun: boolean;
  /** The target's name, if it is a block device. */
  readonly device: string | undefined;
  /** False for a stream, and until the image is open. */
  readonly usesCheckpoint: boolean;
  /** Whether the unfinished disk may stay on full storage. */
  readonly mayStayIfFull: boolean;
  readonly copy: CopyUse | undefined;
}

export function afterFailure(error: unknown, attempt: Attempt): Fate {
  const failure = classify(error, attempt);
  const copy = FATES[failure][attempt.copy?.origin ?? "unused"];
  if (isFull(error) && !attempt.mayStayIfFull) return { failure, checkpoint: "discard", copy };
  return { failure, checkpoint: attempt.usesCheckpoint ? FATES[failure].checkpoint : "keep", copy };
}

function classify(error: unknown, { hasBegun, device, copy }: Attempt): Failure {
  if (error instanceof Interrupted) return "stopped";
  if (error instanceof SourceError) {
    if (error.code === "SOURCE_CHECKSUM") return "damaged";
    // A sign-in page has another size too, and a file that really has another size gets another key.
    if (error.code !== "SOURCE_CHANGED" || error.context.otherSize || error.context.rangeIgnored) return "stopped";
    return copy?.isVerified === true ? "changedUnderChecksum" : "changed";
  }
  if (error instanceof FormatError && error.code === "FORMAT_CORRUPT") return "damaged";
  // The copy is not stored on the device, so dropping it would free no space there.
  const lacksSpace = isFull(error)
    ? !device || error.context.path !== device
    : error instanceof ScratchNeeded && !device;
  if (lacksSpace && copy?.costsSpace === true) return "fullWithCopy";
  if (!hasBegun) return "neverBegan";
  if (error instanceof UsageError || (error instanceof FormatError && isRefusedForWarnings(error))) return "refused";
  if (error instanceof FormatError) return error.code === "FORMAT_UNSUPPORTED" ? "other" : "damaged";
  return error instanceof TargetError && error.code !== "TARGET_IO" && error.code !== "TARGET_DENIED"
    ? "refused"
    : "other";
}
