/**
 * Some drivers restore a snapshot, or clone a volume, only on its source's node or in its zone. Nothing tells them from
 * the others until they refuse.
 */
import type { Placement } from "../../../api/cdi.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { sourceTopologyOf } from "../../common/snapshot-source.ts";
import { isOutside, tiedNode, topologyOf, type Topology } from "../../common/topology.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasLastingRefusal, isSizeRefused } from "./refusal.ts";
import type { FoundSource } from "./source.ts";

/** The highest weight that Kubernetes allows for a preference. */
const MAX_WEIGHT = 100;

/** Marks a target whose source's snapshot must be restored on the source's node. */
export const RESTORE_AT_SOURCE = { [ANNOTATIONS.restoreAtSource]: "true" };

export function topologyOfSource(source: FoundSource, { lookup }: ObservedDataVolume): Topology {
  return source.kind === "pvc" ? topologyOf(source.volume) : sourceTopologyOf(source.object, lookup);
}

/** The name of the Node that the source's volume is or was tied to, if that Node still exists. */
export function nodeOfSource(source: FoundSource, observed: ObservedDataVolume): string | undefined {
  const { nodeLabels } = observed.cluster;
  const node = tiedNode(topologyOfSource(source, observed), nodeLabels);
  return node !== undefined && nodeLabels(node) !== undefined ? node : undefined;
}

/** The source's node, if it is cordoned. No pod could read a volume there. */
export function cordonedNodeOf(source: FoundSource, observed: ObservedDataVolume): string | undefined {
  const node = nodeOfSource(source, observed);
  return node !== undefined && observed.cluster.isCordoned?.(node) === true ? node : undefined;
}

/** Whether the driver keeps refusing the PVC, and trying the source's place instead may help. */
export function mayNeedSourcePlace(source: FoundSource, claim: Claim, observed: ObservedDataVolume): boolean {
  if (!hasLastingRefusal(claim, observed) || isSizeRefused(claim, observed)) return false;
  return cordonedNodeOf(source, observed) === undefined;
}

/** Whether the driver keeps refusing the PVC on a node that cannot reach the source's volume. */
export function isRefusedAwayFrom(source: FoundSource, claim: Claim, observed: ObservedDataVolume): boolean {
  const node = annotationsOf(claim)[ANNOTATIONS.selectedNode];
  if (node === undefined || !mayNeedSourcePlace(source, claim, observed)) return false;
  return isOutside(topologyOfSource(source, observed), node, observed.cluster.nodeLabels);
}

/** Adds a preference for the nodes of a topology, so that the scheduler can still avoid one that is unusable. */
export function preferring(topology: Topology, placement: Placement): Placement {
  if (topology.size === 0) return placement;
  const matchExpressions = [...topology].map(([key, value]) => ({ key, operator: "In", values: [value] }));
  const field = "preferredDuringSchedulingIgnoredDuringExecution";
  const own = placement.affinity?.["nodeAffinity"] as { readonly [field]?: readonly object[] } | undefined;
  const preferred = [...(own?.[field] ?? []), { weight: MAX_WEIGHT, preference: { matchExpressions } }];
  return { ...placement, affinity: { ...placement.affinity, nodeAffinity: { ...own, [field]: preferred } } };
}
