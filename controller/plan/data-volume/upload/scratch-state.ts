/**
 * The state of a ready upload's scratch PVC, and what each state does once the worker has said what it is doing.
 */
import type { UploadState } from "../../../../importer/contract/transfer.ts";
import type { Pod } from "../../../api/kube.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasScratch } from "../worker/ending.ts";
import { isAboutQuota } from "./no-scratch-text.ts";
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

/**
 * The columns are the worker's states, and a busy worker always stays: it refuses to retire. A row whose columns are all `stay` needs no
 * question to the worker.
 */
const STEPS = {
  /** The upload has its PVC, and either keeps it or has not been asked for it. */
  held: { idle: "stay", failed: "stay", lacking: "stay" },
  /** Another disk asks for the room. */
  wanted: { idle: "yield", failed: "stay", lacking: "stay" },
  /** The worker was busy when a disk asked. */
  inUse: { idle: "release", failed: "stay", lacking: "stay" },
  /** The chosen size is not the one that the worker started with. */
  resized: { idle: "resize", failed: "resize", lacking: "resize" },
  /** A new worker would get no PVC either. */
  off: { idle: "stay", failed: "stay", lacking: "stay" },
  /** A quota or a setting was in the way. New quota may be meant for something else, so it takes an image that needs the PVC. */
  onDemand: { idle: "stay", failed: "stay", lacking: "regain" },
  /** The storage had no room. Nothing tells whether it has now, so each failed attempt starts one try. */
  noStorage: { idle: "stay", failed: "regain", lacking: "regain" },
  /** The disk that took the room has ended since the last try. */
  due: { idle: "regain", failed: "regain", lacking: "regain" },
} as const satisfies Record<string, Record<Exclude<UploadState, "busy">, ScratchStep>>;

export type ScratchState = keyof typeof STEPS;

export function stepFor(state: ScratchState, worker: UploadState): ScratchStep {
  return worker === "busy" ? "stay" : STEPS[state][worker];
}

/** Whether the upload keeps its PVC from now on: an attempt began with it, or was refused for lack of it. */
export function provesNeed(state: UploadState, worker: Pod): boolean {
  return state === "lacking" || (state === "failed" && hasScratch(worker));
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
  const { reason, wantedBy, retried } = recordOf(worker);
  const end = endOfOtherDisk(observed);
  if (end !== undefined && end !== retried) return "due";
  // A record of 0.11.0 or older does not say what the other disk lacked, so it may have been a pool's space.
  return (reason === undefined ? wantedBy === undefined : isAboutQuota(reason)) ? "onDemand" : "noStorage";
}
