/**
 * The state of a ready upload's scratch PVC, and what each state does once the worker has said what it is doing.
 */
import type { UploadState } from "../../../../importer/contract/transfer.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasScratch } from "../worker/ending.ts";
import { endOfOtherDisk } from "./other-disk.ts";
import { recordOf } from "./scratch-record.ts";
import { hasOtherSize } from "./scratch-size.ts";
import { neverYields, noScratchReason, wantedReason } from "./upload-scratch.ts";

/**
 * - `stay`: nothing changes
 * - `release`: other disks may ask for the PVC again
 * - `yield`: a worker without the PVC replaces this one
 * - `resize`: a worker with the chosen size replaces this one
 * - `regain`: a worker with the PVC replaces this one, if the quota admits that PVC
 */
export type ScratchStep = "stay" | "release" | "yield" | "resize" | "regain";

/** The columns are the worker's states. A busy worker always stays. */
const STEPS = {
  /** The upload has its PVC, and either keeps it or has not been asked for it. */
  held: { idle: "stay", unknown: "stay", failed: "stay" },
  /** Another disk asks for the room. */
  wanted: { idle: "yield", unknown: "yield", failed: "stay" },
  /** The worker was busy when a disk asked. */
  inUse: { idle: "release", unknown: "stay", failed: "stay" },
  /** The chosen size is not the one that the worker started with. */
  resized: { idle: "resize", unknown: "resize", failed: "resize" },
  /** A new worker would get no PVC either. */
  off: { idle: "stay", unknown: "stay", failed: "stay" },
  /** The upload has no PVC. Nothing tells whether a pool has room, so each failed attempt starts one try. */
  missing: { idle: "stay", unknown: "stay", failed: "regain" },
  /** The disk that took the room has finished or was deleted since the last try. */
  freed: { idle: "regain", unknown: "regain", failed: "regain" },
} as const satisfies Record<string, Record<Exclude<UploadState, "busy">, ScratchStep>>;

export type ScratchState = keyof typeof STEPS;

export function stepFor(state: ScratchState, worker: UploadState): ScratchStep {
  return worker === "busy" ? "stay" : STEPS[state][worker];
}

export function dependsOnWorker(state: ScratchState): boolean {
  return Object.values(STEPS[state]).some((step) => step !== "stay");
}

export function scratchStateOf(observed: ObservedDataVolume): ScratchState {
  const { worker, scratch } = observed;
  const claim = claimToFill(observed);
  if (worker === undefined || claim === undefined) return "off";
  if (wantedReason(observed) !== undefined) return "wanted";
  if (hasOtherSize(observed)) return "resized";
  if (hasScratch(worker)) {
    const isMarked = scratch !== undefined && isControlledBy(scratch, worker) && recordOf(scratch).isInUse === true;
    return isMarked && !neverYields(observed) ? "inUse" : "held";
  }
  if (noScratchReason(observed, claim) !== undefined) return "off";
  const end = endOfOtherDisk(observed);
  return end !== undefined && end !== recordOf(worker).retried ? "freed" : "missing";
}
