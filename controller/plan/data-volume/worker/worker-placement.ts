/**
 * Where the pods of a DataVolume run, given the volumes that they mount.
 */
import type { Placement } from "../../../api/cdi.ts";
import type { Claim, Pod, Toleration, Volume } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import {
  readNodeSelection,
  readPlacement,
  placementAnnotation,
  type ParsedPlacement,
} from "../../common/pod/placement.ts";
import { findClass, waitsForFirstConsumer } from "../../common/storage-class.ts";
import { tiedNode, topologyOf } from "../../common/topology.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { userAnnotations } from "../user-annotations.ts";

export const TOLERATE_ALL: Toleration = { operator: "Exists" };

/** Where the worker that fills `claim` may run. */
export function workerPlacement(observed: ObservedDataVolume, claim: Claim): ParsedPlacement {
  const parsed = requestedPlacement(observed, claim);
  if ("refused" in parsed) return parsed;
  const { target, volume, cluster } = observed;
  const isFixed = (pinnedNode(claim, target, cluster) ?? nodeOfVolume(volume, cluster)) !== undefined;
  return isFixed ? { placement: toleratingAll(parsed.placement) } : parsed;
}

function requestedPlacement(observed: ObservedDataVolume, claim: Claim): ParsedPlacement {
  const read = claim.metadata.namespace === observed.namespace ? readPlacement : readNodeSelection;
  return read(observed.cluster.cdi, userAnnotations(observed));
}

/**
 * Tolerates every taint, for a pod whose volume dictates its node. The VM or pod that chose that node may tolerate
 * taints that would otherwise keep this pod out.
 */
export function toleratingAll(placement: Placement): Placement {
  return { ...placement, tolerations: [...(placement.tolerations ?? []), TOLERATE_ALL] };
}

/**
 * The node that a prime's pods are pinned to. They bypass the scheduler, because the volume must be where the target's
 * consumer will run. In an Immediate class no consumer has chosen the selected node: some provisioners write their own.
 */
export function pinnedNode(claim: Claim, target: Claim | undefined, facts: ClusterFacts): string | undefined {
  const node = selectedNodeOfPrime(claim, target);
  return node && waitsForFirstConsumer(findClass(facts, claim.spec.storageClassName)) ? node : undefined;
}

export function selectedNodeOfPrime(claim: Claim, target: Claim | undefined): string | undefined {
  const isPrime = claim.metadata.uid !== target?.metadata.uid;
  return (isPrime && annotationsOf(claim)[ANNOTATIONS.selectedNode]) || undefined;
}

export function nodeOfVolume(volume: Volume | undefined, { nodeLabels }: ClusterFacts): string | undefined {
  return tiedNode(topologyOf(volume), nodeLabels);
}

/**
 * Whether the placement has changed since the pod was created. One difference is ignored: once the pod is scheduled,
 * its volume may be tied to that node, and workerPlacement then adds a toleration for every taint.
 */
export function hasOutdatedPlacement(observed: ObservedDataVolume, claim: Claim, pod: Pod): boolean {
  const { placementHash } = ANNOTATIONS;
  const differs = (parsed: ParsedPlacement): boolean =>
    "placement" in parsed && placementAnnotation(parsed.placement)[placementHash] !== annotationsOf(pod)[placementHash];
  return (
    differs(workerPlacement(observed, claim)) &&
    (pod.spec.nodeName === undefined || differs(requestedPlacement(observed, claim)))
  );
}
