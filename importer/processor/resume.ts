/**
 * Decides whether an import can be resumed, and computes the key that ties a checkpoint to its source.
 */
import { createHash } from "node:crypto";
import { FormatError } from "../../formats/errors.ts";
import { Interrupted, SourceError } from "../errors.ts";
import type { Target } from "../targets/target.ts";
import type { Context, StateOf } from "./state.ts";
import { identityOf } from "../sources/source-facts.ts";

/**
 * Returns the key that identifies the source in a checkpoint, or undefined unless the source is a remote image with
 * random access. The key is a hash, because the URL may contain a secret.
 */
export function resumeKey({ source }: Context, state: StateOf<"stream" | "random-access">): string | undefined {
  const identity = identityOf(source);
  if (state.outcome === "stream" || identity === undefined) return undefined;
  const { image, unwrapped } = state.input;
  const facts = [
    ...identity,
    image.format,
    image.virtualSize,
    ...(source.revision === undefined ? [] : [source.revision]),
    // Changes the key for Xen's dynamic VHDs, so that their checkpoints from decant 0.3.0 or older do not match. Those
    // versions ignored the sector bitmaps and may have written wrong data.
    ...(image.features.includes("creator tap") ? ["bitmaps"] : []),
  ];
  return createHash("sha256").update(JSON.stringify(facts)).update(unwrapped.head).digest("hex");
}

/**
 * Keeps the checkpoint after an interrupt or a source error that allows resuming, and otherwise discards it. Called
 * before the target is aborted.
 */
export function settleCheckpoint({ checkpoints }: Target, error: unknown): void {
  checkpoints?.close();
  if (error instanceof Interrupted || (error instanceof SourceError && error.context.restart === undefined)) return;
  // A source that was refused before any write, such as the error page of a mistyped URL, has not touched the disk.
  if (error instanceof FormatError && checkpoints?.isInUse === false) return;
  try {
    checkpoints?.discard();
  } catch {
    // A leftover checkpoint is harmless: aborting the target removes the partial file or device marker that it needs.
  }
}
