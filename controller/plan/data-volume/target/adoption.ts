/**
 * Adopts PVCs that existed before their DataVolume: restored, cloned by hand, or retained. Nothing is imported into them,
 * unless they are known to be unfinished (take-over.ts).
 */
import type { DataVolume } from "../../../api/cdi.ts";
import { parseGoBool } from "../../../api/go-bool.ts";
import type { Claim, KubeObject } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, GATE_CLAIM_ADOPTION } from "../../../api/names.ts";
import { controllerOf, controllerReference } from "../../../api/ownership.ts";
import type { ActionList } from "../../common/action-list.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";

/** The annotation asserts that the PVC holds this DataVolume's disk. */
export function isPopulatedFor(claim: Claim, dataVolume: DataVolume): boolean {
  return annotationsOf(claim)[ANNOTATIONS.populatedFor] === dataVolume.metadata.name;
}

/** False for a claim that was made for this very DataVolume: that one is filled. */
function mayAdopt(claim: Claim, dataVolume: DataVolume, { config }: ClusterFacts): boolean {
  const madeFor = annotationsOf(claim)[ANNOTATIONS.createdForDataVolume];
  if (madeFor !== undefined && madeFor === dataVolume.metadata.uid) return false;
  const allowed = annotationsOf(dataVolume)[ANNOTATIONS.allowClaimAdoption];
  if (allowed !== undefined) return parseGoBool(allowed) ?? false;
  return config?.spec.featureGates?.includes(GATE_CLAIM_ADOPTION) === true;
}

/** False: the claim as it is fulfils the DataVolume, which is Succeeded. */
export function requiresWork(claim: Claim, dataVolume: DataVolume, facts: ClusterFacts): boolean {
  return !isPopulatedFor(claim, dataVolume) && !mayAdopt(claim, dataVolume, facts);
}

/** An adoptable PVC that the DataVolume's own controller owns: CDI 1.55 and 1.56 gave finished PVCs to their VM. */
export function isSiblingClaim(claim: Claim, dataVolume: DataVolume, facts: ClusterFacts): boolean {
  const owner = controllerOf(claim);
  return owner !== undefined && owner.uid === controllerOf(dataVolume)?.uid && !requiresWork(claim, dataVolume, facts);
}

/** Makes the DataVolume the controller of an object that has none. */
export function adopt(list: ActionList, dataVolume: DataVolume, object: KubeObject): void {
  if (controllerOf(object) !== undefined) return;
  const ownerReferences = [...(object.metadata.ownerReferences ?? []), controllerReference(dataVolume)];
  list.patch(object, { metadata: { ownerReferences } }, { checked: true });
}
