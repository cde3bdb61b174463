/**
 * Plans one import, upload or clone: a pure function from observed objects to actions. It keeps no state, so the controller can
 * be killed after any action.
 */
import type { Action } from "../../api/action.ts";
import { isTerminating } from "../../api/metadata.ts";
import { removeBindingPod } from "../common/binding-pod.ts";
import { releaseCdiFinalizers } from "../common/cdi-finalizers.ts";
import { operationOf } from "../common/claim-state.ts";
import { refusedChangeText } from "../common/rejection.ts";
import { dropInheritedTracking } from "../common/tracking.ts";
import { removeCdiHelpers } from "./cdi-pods.ts";
import { removeTemporaryObjects, removeUnpermittedObjects, removeCdiCloneSource } from "./clone/clean-up.ts";
import { narrowGrant, recordGrantUse } from "./clone/grant.ts";
import { planClone, planCloneEnd } from "./clone/plan-clone.ts";
import { planSizeDetection } from "./clone/size-detection.ts";
import { DataVolumeDraft } from "./draft.ts";
import { recordFinishedDisk, repairAnnotations } from "./finished-disk.ts";
import { planHandover } from "./handover/handover.ts";
import { copyPrimeEvents } from "./handover/mirror.ts";
import { passImmediateBinding } from "./immediate-binding.ts";
import type { ObservedDataVolume } from "./observed.ts";
import { leaveDeletedNode } from "./prime/deleted-node.ts";
import { markPrime } from "./prime/mark.ts";
import { planPrime, reportMissingVolume } from "./prime/prime.ts";
import { dropCopiedState, markRecordedState } from "./recorded-state.ts";
import { requestScratchVolumes } from "./scratch-shortage.ts";
import { planExpansion, rejectedExpansion } from "./size/expand.ts";
import { removeMeasuringPod } from "./size/measure.ts";
import { replaceTooSmall } from "./size/replace-too-small.ts";
import { leaveOutOfServiceNode, reportStalledObjects } from "./stalled-objects.ts";
import { planStatus } from "./status/status.ts";
import { reportStrandedVolume } from "./stranded-volume.ts";
import { planTarget } from "./target/target.ts";
import { dropDisposableVolumes, protectTemporaryVolumes } from "./temporary-volume.ts";
import { planUpload } from "./upload/plan-upload.ts";
import { planNextStage } from "./worker/next-stage.ts";
import { planWorker } from "./worker/plan-worker.ts";

/** Each step sees the effects of the earlier ones, so both the groups and their steps run in this order. */
const STEP_GROUPS: Readonly<Record<string, readonly ((draft: DataVolumeDraft) => void)[]>> = {
  // Copy the prime's events first, since the next step deletes the prime if the clone has lost its permission.
  permission: [copyPrimeEvents, removeUnpermittedObjects, recordGrantUse],
  repair: [repairAnnotations, dropCopiedState],
  // Only the first problem is reported, so a problem with the target PVC takes precedence over a stuck pod or deletion.
  target: [planTarget, reportStalledObjects, passImmediateBinding],
  fill: [dropDisposableVolumes, planFill, reportMissingVolume],
  // recordGrantUse runs again, so that the grant is used up before the status reports the clone as finished.
  handover: [planHandover, planCloneEnd, recordGrantUse, markRecordedState, untrackTarget],
  status: [planStatus],
  // These steps come last because they act on the status that was just computed. Some of them also create or delete the
  // helper pods that measure or expand a disk.
  followUp: [
    leaveOutOfServiceNode,
    removeTemporaryObjects,
    removeCdiHelpers,
    planSizeDetection,
    endBinding,
    releaseFromCdi,
    recordFinishedDisk,
    removeMeasuringPod,
    planExpansion,
    requestScratchVolumes,
  ],
};

const STEPS = Object.values(STEP_GROUPS).flat();

/**
 * If a patch or delete of one of these kinds is rejected, the step that made it handles that, and the plan continues.
 */
const HANDLED_KINDS = ["PersistentVolume", "ConfigMap", "VolumeCloneSource", "VolumeSnapshotContent"];

export function planDataVolume(observed: ObservedDataVolume): readonly Action[] {
  const draft = new DataVolumeDraft(observed);
  const refused = refusedChange(observed);
  if (refused !== undefined) draft.problem("ErrChangeRefused", refused, { condition: "Running" });
  if (!protectTemporaryVolumes(draft) || refused !== undefined) planStatus(draft);
  else if (!narrowGrant(draft) && !replaceTooSmall(draft)) for (const step of STEPS) step(draft);
  return draft.actions;
}

function planFill(draft: DataVolumeDraft): void {
  if (markPrime(draft) || leaveDeletedNode(draft)) return;
  reportStrandedVolume(draft);
  const operation = operationOf(draft.observed.target);
  if (operation === "clone") return planClone(draft);
  if (operation === "upload") return planUpload(draft);
  planPrime(draft);
  if (!planNextStage(draft)) planWorker(draft);
}

function untrackTarget(draft: DataVolumeDraft): void {
  const { target } = draft.observed;
  if (target !== undefined) dropInheritedTracking(draft, target);
}

function endBinding(draft: DataVolumeDraft): void {
  const { target, lookup } = draft.observed;
  if (target !== undefined) removeBindingPod(draft, target, lookup);
}

/** Removes CDI's finalizers. This runs late, so that the earlier steps have removed CDI's temporary objects by then. */
function releaseFromCdi(draft: DataVolumeDraft): void {
  const { target, dataVolume } = draft.observed;
  const hasSucceeded = dataVolume?.status?.phase === "Succeeded";
  for (const object of [target, dataVolume]) {
    if (object !== undefined && (hasSucceeded || isTerminating(object))) releaseCdiFinalizers(draft, object);
  }
  removeCdiCloneSource(draft);
}

/**
 * The message for a patch or delete that the API server has rejected. Such a rejection stops the plan, because every
 * step relies on the earlier actions. A rejected create is reported by the step that asked for it.
 */
function refusedChange(observed: ObservedDataVolume): string | undefined {
  const { rejected } = observed;
  if (rejectedExpansion(observed) !== undefined) return undefined;
  if (rejected === undefined || rejected.do === "create" || HANDLED_KINDS.includes(rejected.kind)) return undefined;
  return refusedChangeText(rejected);
}
