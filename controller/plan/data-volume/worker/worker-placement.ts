/**
 * Where the pods of a DataVolume run, given the volumes that they mount.
 */
import type { Placement } from "../../../api/cdi.ts";
import type { Claim, Pod, Toleration, Volume } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { readNodeSelection, readPlacement, placementAnnotation } from "../../common/pod/placement.ts";
import type { PlacementReading } from "../../common/pod/placement.ts";
import type { ObservedDataVolume } from "../observed.ts";

const TOLERATE_ALL: Toleration = { operator: "Exists" };

/** Where the worker of the claim to fill may run. */
export function workerPlacement(now: ObservedDataVolume, claim: Claim): PlacementReading {
  const read = claim.metadata.namespace === now.namespace ? readPlacement : readNodeSelection;
  const reading = read(now.cluster.cdi, annotationsOf(now.dataVolume ?? now.target));
  if ("refused" in reading) return reading;
  const isFixed = pinnedNode(claim, now.target) !== undefined || onlyHost(now.volume) !== undefined;
  return isFixed ? { placement: toleratingAll(reading.placement) } : reading;
}

/** For a pod whose volume decides its node: the consumer that chose the node tolerates its taints, so the pod must too. */
export function toleratingAll(placement: Placement): Placement {
  return { ...placement, tolerations: [...(placement.tolerations ?? []), TOLERATE_ALL] };
}

/** A prime's pods bypass the scheduler, because the volume belongs where the target's consumer will run. */
export function pinnedNode(claim: Claim, target: Claim | undefined): string | undefined {
  const isPrime = claim.metadata.uid !== target?.metadata.uid;
  return (isPrime && annotationsOf(claim)[ANNOTATIONS.selectedNode]) || undefined;
}

/** The host name of the one node that can mount a volume, if there is such a node. */
export function onlyHost(volume: Volume | undefined): string | undefined {
  const [term, another] = volume?.spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const match = term?.matchExpressions?.find(
    ({ key, operator }) => key === "kubernetes.io/hostname" && operator === "In",
  );
  return another === undefined && match?.values?.length === 1 ? match.values[0] : undefined;
}

/** Only a pod without a node is replaced for that. */
export function hasOutdatedPlacement(now: ObservedDataVolume, claim: Claim, pod: Pod): boolean {
  const isUnschedulable = pod.status?.conditions?.some(({ reason }) => reason === "Unschedulable") === true;
  if (!isUnschedulable || pod.spec.nodeName !== undefined) return false;
  const reading = workerPlacement(now, claim);
  const { placementHash } = ANNOTATIONS;
  return (
    "placement" in reading &&
    placementAnnotation(reading.placement)[placementHash] !== annotationsOf(pod)[placementHash]
  );
}
