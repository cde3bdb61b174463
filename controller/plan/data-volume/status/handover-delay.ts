/**
 * The handover after a worker's exit is normally brief, so the DataVolume's status is left unchanged unless it fails or is slow.
 */
import { isFilled } from "../../common/claim-state.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { StatusView } from "./status-view.ts";

/**
 * How long the status update is put off after the worker's exit. The exit time comes from the node's clock, so nothing
 * is put off if that clock is wrong by more than this.
 */
const HANDOVER_GRACE_MS = 5_000;

/** How long to put off the status update; undefined if it must be written now. */
export function handoverDelayMs({ observed, before, path, claimPhase, problem }: StatusView): number | undefined {
  if (path !== "populator" || claimPhase !== "Pending" || problem !== undefined || before.phase === undefined) {
    return undefined;
  }
  const prime = claimToFill(observed);
  if (prime === undefined || !isFilled(prime) || observed.worker === undefined) return undefined;
  const finishedAt = Date.parse(workerStatus(observed.worker)?.state?.terminated?.finishedAt ?? "");
  const ageMs = observed.now.getTime() - finishedAt;
  return Math.abs(ageMs) < HANDOVER_GRACE_MS ? HANDOVER_GRACE_MS - ageMs : undefined;
}
