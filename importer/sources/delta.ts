/**
 * What the sources of a multi-stage import have in common.
 */
import { orUnderCdi } from "../../formats/remedy.ts";
import { ONLY_NEWEST, type Stage } from "../contract/stage.ts";
import type { PieceRange } from "../io/piece-queue.ts";

/** The disk that earlier stages have left on the target, and to which a delta is applied. */
export interface BaseDisk {
  /** The checkpoint that the disk is said to hold. */
  readonly checkpoint: string;
  /** The controller's record of that stage, if there is one. */
  readonly stage: Stage | undefined;
  /** @throws UsageError if the source's disk of this size cannot be the one that was copied */
  requireSize(size: number): void;
  /** @throws TargetError */
  read(range: PieceRange): Uint8Array;
}

/** The remedy if no delta can bring the copy up to date. CDI ignores edits of a stage that has started. */
export const START_OVER = orUnderCdi(
  "Copy the whole disk again, with an empty previous checkpoint.",
  `Copy the whole disk again: restart the Forklift plan, or create the DataVolume again with ${ONLY_NEWEST}.`,
);
