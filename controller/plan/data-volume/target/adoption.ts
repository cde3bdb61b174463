/**
 * Adopts PVCs that existed before their DataVolume: restored, cloned by hand, or retained. Nothing is imported into them,
 * unless they are known to be unfinished (take-over.ts).
 */
import type { DataVolume } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import { parseGoBool } from "../../../api/go-bool.ts";
import type { Claim, KubeObject, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, GATE_CLAIM_ADOPTION } from "../../../api/names.ts";
import { controllerOf, controllerReference } from "../../../api/ownership.ts";
import type { ActionList } from "../../common/action-list.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";

/**
 * Whether the DataVolume may adopt an existing PVC with its content. If the PVC was created for this same DataVolume,
 * somebody has removed its owner reference, and only the `populatedFor` annotation allows adopting it again.
 */
export function isAdoptable(claim: Claim, dataVolume: DataVolume, { config }: ClusterFacts): boolean {
  const { name, uid } = dataVolume.metadata;
  const { [ANNOTATIONS.populatedFor]: populatedFor, [ANNOTATIONS.createdForDataVolume]: madeFor } =
    annotationsOf(claim);
  const byDefault = config?.spec.featureGates?.includes(GATE_CLAIM_ADOPTION) ? "true" : "false";
  const isAllowed = parseGoBool(annotationsOf(dataVolume)[ANNOTATIONS.allowClaimAdoption] ?? byDefault) === true;
  return populatedFor === name || (isAllowed && (madeFor === undefined || madeFor !== uid));
}

/**
 * True for an adoptable PVC that has the same controller, usually a VM, as the DataVolume. Such PVCs exist because CDI
 * 1.55 and 1.56 made the VM the owner of a finished PVC.
 */
export function isSiblingClaim(claim: Claim, dataVolume: DataVolume, facts: ClusterFacts): boolean {
  const owner = controllerOf(claim);
  return owner !== undefined && owner.uid === controllerOf(dataVolume)?.uid && isAdoptable(claim, dataVolume, facts);
}

/** Makes the DataVolume the controller of an object that has none. */
export function adopt(list: ActionList, dataVolume: DataVolume, object: KubeObject, annotations?: StringMap): void {
  if (controllerOf(object) !== undefined) return;
  const ownerReferences = [...(object.metadata.ownerReferences ?? []), controllerReference(dataVolume)];
  list.patch(object, { metadata: defined({ ownerReferences, annotations }) }, { checked: true });
}
