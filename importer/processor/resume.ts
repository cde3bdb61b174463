/**
 * Decides whether an import can be resumed, and what a checkpoint of it is tied to.
 */
import { createHash } from "node:crypto";
import { Interrupted, SourceError } from "../errors.ts";
import type { Target } from "../targets/target.ts";
import type { Context, StateOf } from "./state.ts";

/** Only a remote image with random access has a key. It is a hash, because the URL may be signed. */
export function resumeKey({ source }: Context, state: StateOf<"stream" | "random-access">): string | undefined {
  if (state.outcome === "stream" || source.download === undefined) return undefined;
  const { location, representation } = source.download.file;
  const { image, unwrapped } = state.input;
  // A validator holds for one resource (RFC 9110, 8.8.1).
  const facts = [
    location.first.href,
    location.resource,
    representation.validator,
    representation.size,
    image.format,
    image.virtualSize,
    ...(source.revision === undefined ? [] : [source.revision]),
    // Up to 0.3.0 a dynamic VHD was read without its bitmaps, so what such a run kept of one of Xen's may be wrong.
    ...(image.features.includes("creator tap") ? ["bitmaps"] : []),
  ];
  return createHash("sha256").update(JSON.stringify(facts)).update(unwrapped.head).digest("hex");
}

/** Called before the target is aborted: only an interrupt or a failing source leaves something worth continuing. */
export function settleCheckpoint({ checkpoints }: Target, error: unknown): void {
  checkpoints?.close();
  if (error instanceof Interrupted || (error instanceof SourceError && error.context.restart === undefined)) return;
  try {
    checkpoints?.discard();
  } catch {
    // The abort removes what the checkpoint refers to.
  }
}
