/**
 * The handover after a worker's exit is normally brief, so the DataVolume's status is left unchanged unless it fails or is slow.
 */
import { isFilled } from "../../common/claim-state.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { StatusView } from "./status-view.ts";

/** Measured from the worker's exit. That time is ignored if the node's clock is off by more than this. */
const MOMENT_MS = 5_000;

/** How long the status may stay unchanged; undefined: write it now. */
export function restOfMomentMs({ now, before, path, claimPhase, problem }: StatusView): number | undefined {
  if (path !== "populator" || claimPhase !== "Pending" || problem !== undefined || before.phase === undefined) {
    return undefined;
  }
  const prime = claimToFill(now);
  if (prime === undefined || !isFilled(prime) || now.worker === undefined) return undefined;
  const finishedAt = Date.parse(workerStatus(now.worker)?.state?.terminated?.finishedAt ?? "");
  const ageMs = now.now.getTime() - finishedAt;
  return Math.abs(ageMs) < MOMENT_MS ? MOMENT_MS - ageMs : undefined;
}
