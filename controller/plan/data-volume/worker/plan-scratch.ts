/**
 * The life of a scratch PVC: it is created for the worker pod that mounts it, and is deleted with that pod.
 */
import type { Claim, Pod } from "../../../api/kube.ts";
import { isTerminating } from "../../../api/metadata.ts";
import { controllerOf, isControlledBy } from "../../../api/ownership.ts";
import { claimBlocker } from "../../common/helper-objects.ts";
import { stopped } from "../../common/pod/running-state.ts";
import { rejectedCreate, rejectionReason } from "../../common/rejection.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { hasScratch } from "./ending.ts";
import { scratchName, workerName, workerNameOf } from "./object-name.ts";
import { recordState } from "./record-state.ts";
import { scratchClaim } from "./scratch-claim.ts";
import { pinnedNode } from "./worker-placement.ts";
import { GC_WAIT_MS, removeWorker } from "./worker-removal.ts";

/**
 * Creates the scratch PVC for a worker that mounts one.
 * @param size the PVC's request in bytes, if not the default
 * @returns false if the PVC was rejected or the worker is replaced
 */
export function planScratch(draft: DataVolumeDraft, claim: Claim, worker: Pod, size?: number): boolean {
  if (!hasScratch(worker)) return true;
  const { scratch, target, cluster } = draft.observed;
  if (scratch === undefined) {
    const name = scratchName(claim.metadata.name);
    const rejected = rejectedCreate(draft.observed, claim.kind, name);
    if (rejected !== undefined) {
      const reason = rejectionReason(rejected, "ErrStartingPod");
      recordState(draft, claim, stopped(reason, `Error creating scratch space '${name}': ${rejected.message}`), {
        event: reason,
      });
      return false;
    }
    const node = pinnedNode(claim, target, cluster);
    draft.create(scratchClaim(claim, worker, { node, size }, cluster), "scratch");
    return true;
  }
  const unbound = claimBlocker(scratch, cluster);
  if (unbound !== undefined) draft.problem(unbound.reason, unbound.message, { condition: "Running" });
  if (scratch.metadata.uid === undefined || (isControlledBy(scratch, worker) && !isTerminating(scratch))) return true;
  // Replace the worker: the scratch PVC belongs to another pod, or cannot be deleted while this worker mounts it.
  removeWorker(draft, worker);
  return false;
}

/** Waits until the previous pod's scratch PVC is gone, since mounting it again would block its deletion. */
export function waitForScratchName(draft: DataVolumeDraft, claim: Claim, scratch: Claim): void {
  draft.requeue(GC_WAIT_MS);
  if (isScratchOf(scratch, claim)) return;
  const message = `PersistentVolumeClaim ${scratchName(claim.metadata.name)} exists and does not belong to this import`;
  recordState(draft, claim, stopped("ErrStartingPod", message), { event: "ErrStartingPod" });
}

/** Whether `scratch` belongs to the current or an earlier worker of `claim`. */
export function isScratchOf(scratch: Claim, claim: Claim): boolean {
  const owner = controllerOf(scratch);
  const isOfStage = owner?.name.startsWith(`${workerName(claim.metadata.name)}-checkpoint-`) === true;
  return owner?.kind === "Pod" && (owner.name === workerNameOf(claim) || isOfStage);
}
