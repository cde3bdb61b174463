/**
 * Decides about the pods that CDI left at a switch, so that none is waited for without end.
 *
 * - An importer or a prep pod needs no controller, so it is adopted like one of ours, and replaced if it fails.
 * - A receiver, which is CDI's upload server, trusts only CDI's certificates. It is replaced, unless it has finished its
 *   disk or CDI's sender is still copying to it.
 * - A clone's sender is deleted once its receiver has finished or gone.
 * - A size detection pod writes nothing. It is deleted, and ours starts if one is needed.
 * - A cron's poller and a Forklift populator are ignored, since nothing here waits for them.
 */
import { cdiSenderClaimUid, cloneObjectNames } from "../../api/clone-objects.ts";
import { recordedSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim, Pod } from "../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../../api/names.ts";
import { POD_ROLES } from "../../api/pods.ts";
import { isFailing } from "../common/pod/pod-settings.ts";
import { workerStatus } from "../common/pod/running-state.ts";
import type { DataVolumeDraft } from "./draft.ts";
import type { ObservedDataVolume } from "./observed.ts";
import { endingOf } from "./worker/ending.ts";
import { workerName } from "./worker/object-name.ts";
import { removeWorker } from "./worker/worker-removal.ts";

/** A sender's receiver belongs to another key of the queue, so its end does not requeue the source. */
const SENDER_POLL_MS = 10_000;

/** Whether the PVC's worker is a receiver of CDI that has no finished disk, and will get none. */
export function isStrandedReceiver(worker: Pod, claim: Claim, { target, lookup }: ObservedDataVolume): boolean {
  if (!isUnfinishedReceiver(worker)) return false;
  const source = target && recordedSource(target);
  const sender = source && lookup.get("Pod", source.namespace, cloneObjectNames(claim.metadata.uid ?? "").sender);
  if (sender === undefined || isTerminating(sender) || sender.status?.phase === "Failed") return true;
  // A sender ends just before its receiver, unless that has crashed and waits for the data again.
  return sender.status?.phase === "Succeeded" ? Boolean(workerStatus(worker)?.restartCount) : isFailing(sender);
}

/** Deletes CDI's other pods, which would keep the PVCs that they mount from being cloned or deleted. */
export function removeCdiHelpers(draft: DataVolumeDraft): void {
  const { target, cloneObjects, lookup } = draft.observed;
  const claims = [target, ...cloneObjects].filter((one): one is Claim => one?.kind === "PersistentVolumeClaim");
  for (const pod of claims.flatMap((claim) => lookup.podsMounting(claim))) {
    const filledUid = cdiSenderClaimUid(pod);
    if (filledUid !== undefined && hasReceiver(lookup.claimWithUid(filledUid), lookup)) draft.requeue(SENDER_POLL_MS);
    else if (filledUid !== undefined || isSizeDetection(pod)) removeWorker(draft, pod);
  }
}

function isUnfinishedReceiver(pod: Pod | undefined): boolean {
  const isCdis = pod !== undefined && annotationsOf(pod)[ANNOTATIONS.podCreatedByCdiUpload] !== undefined;
  return isCdis && endingOf(pod)?.how !== "complete";
}

function hasReceiver(claim: Claim | undefined, lookup: Lookup): boolean {
  if (claim === undefined) return false;
  return isUnfinishedReceiver(lookup.get("Pod", claim.metadata.namespace, workerName(claim.metadata.name, "clone")));
}

/** Ours has the same name, but its own role. */
function isSizeDetection({ metadata: { name, labels } }: Pod): boolean {
  return name.startsWith("size-detection-") && labels?.[LABELS.workerRole] === POD_ROLES.importer;
}
