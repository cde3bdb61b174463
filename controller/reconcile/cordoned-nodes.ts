/**
 * Keeps new workers off cordoned nodes. A worker that must run on its volume's node tolerates every taint and may set
 * nodeName, so after an eviction it would return to the node that is being drained. If that node is cordoned, the pod
 * is left to the scheduler instead, which finds another node that can reach the volume, or waits for this one.
 */
import { isDeepStrictEqual } from "node:util";
import { defined } from "../api/defined.ts";
import type { Lookup } from "../api/kinds.ts";
import type { Node, Pod } from "../api/kube.ts";
import { applyPatch } from "../api/merge-patch.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS } from "../api/names.ts";
import { mountedClaims } from "../api/pods.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { TOLERATE_ALL } from "../plan/data-volume/worker/worker-placement.ts";
import { findNode, findTiedNode, isCordoned } from "./nodes.ts";

/** The prefix of the taints that Kubernetes itself sets, for a cordon and for a node's conditions. */
const BUILT_IN_TAINTS = "node.kubernetes.io/";

/**
 * The Node is fetched on every call. A drain evicts pods right after it cordons, so a cached Node could be stale.
 * @returns the pod to create
 */
export async function avoidCordonedNode(pod: Pod, client: Pick<ApiClient, "find">, lookup: Lookup): Promise<Pod> {
  const { nodeName, tolerations = [] } = pod.spec;
  if (!isDeepStrictEqual(tolerations.at(-1), TOLERATE_ALL)) return pod;
  const node = await (nodeName === undefined ? nodeOfVolumes(pod, client, lookup) : findNode(nodeName, client));
  if (node?.spec === undefined || !isCordoned(node)) return pod;
  const ownTaints = (node.spec.taints ?? [])
    .filter(({ key }) => !key.startsWith(BUILT_IN_TAINTS))
    .map(({ key, value, effect }) => defined({ key, value, effect }));
  return applyPatch(pod, {
    metadata: { annotations: { [ANNOTATIONS.cordonedNode]: node.metadata.name } },
    spec: { nodeName: null, tolerations: [...tolerations.slice(0, -1), ...ownTaints] },
  });
}

async function nodeOfVolumes(pod: Pod, client: Pick<ApiClient, "find">, lookup: Lookup): Promise<Node | undefined> {
  for (const name of mountedClaims(pod)) {
    const claim = lookup.get("PersistentVolumeClaim", pod.metadata.namespace, name);
    const tied = await findTiedNode(lookup.get("PersistentVolume", undefined, claim?.spec.volumeName ?? ""), client);
    // If the PV gives a host name that is not the Node's name, the PVC's selected node may have that.
    if (tied !== undefined)
      return tied.node ?? (await findNode(annotationsOf(claim)[ANNOTATIONS.selectedNode] ?? "", client));
  }
  return undefined;
}
