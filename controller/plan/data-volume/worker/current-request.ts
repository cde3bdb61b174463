/**
 * What a new worker would be asked to do now: the request in the PVC's annotations, with the DataVolume's editable
 * settings. Also checks whether an existing worker was created for the same request.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { WORKER_ANNOTATIONS } from "../../../api/worker-annotations.ts";
import type { Overrides } from "../../../api/worker-annotations.ts";
import { hasOverrides } from "../../common/pod/environment.ts";
import type { WorkerRequest } from "../../common/pod/worker-request.ts";
import { diskIdentity, readOverrides, readRequest } from "../../common/pod/worker-request.ts";
import { operationOfFilled } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";

export function currentRequest(observed: ObservedDataVolume, claim: Claim): WorkerRequest {
  return { ...readRequest(claim), ...overridesOf(observed, claim) };
}

export function requestHash(observed: ObservedDataVolume, claim: Claim): string {
  return diskIdentity(currentRequest(observed, claim));
}

export function isForCurrentRequest(pod: Pod, observed: ObservedDataVolume, claim: Claim): boolean {
  const hash = annotationsOf(pod)[ANNOTATIONS.requestHash];
  if (hash !== undefined) return hash === requestHash(observed, claim);
  // A pod from CDI or an earlier release has no hash, so compare its environment variables instead.
  return hasOverrides(
    pod,
    overridesOf(observed, claim),
    rowsFor(claim).filter(({ affectsDisk }) => affectsDisk),
  );
}

/**
 * Copies the annotations that configure the worker, such as the format, from the DataVolume to its unfinished PVC after
 * an edit. The PVC may outlive the DataVolume, and later shows which settings its disk was made with.
 */
export function recordOverrides(draft: DataVolumeDraft, claim: Claim): void {
  const { target = claim } = draft.observed;
  const [wanted, recorded] = [overridesOf(draft.observed, claim), readOverrides(target)];
  for (const { key } of rowsFor(claim)) {
    if (wanted[key] !== recorded[key]) draft.annotate(target, { [ANNOTATIONS[key]]: wanted[key] });
  }
}

/**
 * The names of the DataVolume's annotations that affect the disk, but differ from those that the PVC was filled with.
 */
export function unappliedOverrides(dataVolume: DataVolume, target: Claim): readonly string[] {
  const [wanted, recorded] = [readOverrides(dataVolume), readOverrides(target)];
  return WORKER_ANNOTATIONS.filter(
    ({ key, affectsDisk }) => affectsDisk && wanted[key] !== undefined && wanted[key] !== recorded[key],
  ).map(({ key }) => ANNOTATIONS[key]);
}

function overridesOf(observed: ObservedDataVolume, claim: Claim): Overrides {
  const { dataVolume, target = claim } = observed;
  // Read the DataVolume's annotations only if it controls the PVC; sharing the PVC's name is not enough.
  const isOwner = dataVolume !== undefined && isControlledBy(target, dataVolume);
  return readOverrides(isOwner ? dataVolume : target, rowsFor(claim));
}

function rowsFor(claim: Claim): typeof WORKER_ANNOTATIONS {
  return WORKER_ANNOTATIONS.filter(({ operations }) => operations.includes(operationOfFilled(claim)));
}
