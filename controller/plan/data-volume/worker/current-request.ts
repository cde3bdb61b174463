/**
 * What a new worker would be asked to do now: the request in the PVC's annotations, with the DataVolume's editable
 * settings. Also checks whether an existing worker was created for the same request.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../../../api/names.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import { WORKER_ANNOTATIONS, type Overrides } from "../../../api/worker-annotations.ts";
import { hasOverrides, isStrict, overridesOfPod } from "../../common/pod/environment.ts";
import { diskIdentity, readOverrides, readRequest, type WorkerRequest } from "../../common/pod/worker-request.ts";
import { operationOfFilled } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { userAnnotations } from "../user-annotations.ts";
import { endingOf } from "./ending.ts";

export function currentRequest(observed: ObservedDataVolume, claim: Claim): WorkerRequest {
  return { ...readRequest(claim), ...overridesOf(observed, claim) };
}

export function requestHash(observed: ObservedDataVolume, claim: Claim): string {
  return diskIdentity(currentRequest(observed, claim));
}

export function isForCurrentRequest(pod: Pod, observed: ObservedDataVolume, claim: Claim): boolean {
  const hash = annotationsOf(pod)[ANNOTATIONS.requestHash];
  const request = withStrictOf(pod, currentRequest(observed, claim));
  if (hash !== undefined) return hash === diskIdentity(request);
  // A pod from CDI or an earlier release has no hash, so compare its environment variables instead.
  return hasOverrides(
    pod,
    request,
    rowsFor(claim).filter(({ affectsDisk }) => affectsDisk),
  );
}

/**
 * A request that is not strict is also met by a pod with another value of that setting, unless the pod refuses disks
 * for it: a strict importer that has failed, or a strict upload worker, which stays after a refusal.
 * @returns the request with the pod's value in that case
 */
export function withStrictOf(pod: Pod, request: WorkerRequest): WorkerRequest {
  const { strict } = overridesOfPod(pod);
  const isReceiver = pod.metadata.labels?.[LABELS.workerRole] === POD_ROLES.receiver;
  const refuses = isStrict({ strict }) && (isReceiver || endingOf(pod)?.how === "terminal");
  return isStrict(request) || refuses ? request : { ...request, strict };
}

/**
 * Copies the annotations that configure the worker, such as the format, from the DataVolume to its unfinished PVC after
 * an edit. The PVC may outlive the DataVolume, and later shows which settings its disk was made with.
 */
export function recordOverrides(draft: DataVolumeDraft, claim: Claim): void {
  const { target = claim } = draft.observed;
  const [wanted, recorded] = [overridesOf(draft.observed, claim), readOverrides(annotationsOf(target))];
  for (const { key } of rowsFor(claim)) {
    if (wanted[key] !== recorded[key]) draft.annotate(target, { [ANNOTATIONS[key]]: wanted[key] });
  }
}

/**
 * The names of the DataVolume's annotations that affect the disk, but differ from those that the PVC was filled with.
 */
export function unappliedOverrides(dataVolume: DataVolume, target: Claim): readonly string[] {
  const [asked, recorded] = [readOverrides(annotationsOf(dataVolume)), readOverrides(annotationsOf(target))];
  const wanted = isStrict(asked) ? asked : { ...asked, strict: undefined };
  return WORKER_ANNOTATIONS.filter(
    ({ key, affectsDisk }) => affectsDisk && wanted[key] !== undefined && wanted[key] !== recorded[key],
  ).map(({ key }) => ANNOTATIONS[key]);
}

function overridesOf({ dataVolume, target }: ObservedDataVolume, claim: Claim): Overrides {
  return readOverrides(userAnnotations({ dataVolume, target: target ?? claim }), rowsFor(claim));
}

function rowsFor(claim: Claim): typeof WORKER_ANNOTATIONS {
  return WORKER_ANNOTATIONS.filter(({ operations }) => operations.includes(operationOfFilled(claim)));
}
