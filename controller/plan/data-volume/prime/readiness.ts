/**
 * Whether a target's prime can be created. Problems that a user can fix are reported; transient ones are waited for silently.
 * Unlike in CDI, a class without a CSIDriver is refused. Such provisioners ignore the data source and bind an empty volume to the
 * target, which a guest would then boot.
 */
import type { Claim, StorageClass } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { bindsImmediately, findClass, waitsForFirstConsumer } from "../../common/storage-class.ts";

export type Readiness =
  /** With `selectedNode`, the prime's volume is created on that node and needs no consumer. */
  | { readonly is: "ready"; readonly selectedNode?: string }
  /** The PVC is waiting for a default storage class, or for the scheduler to select a node. */
  | { readonly is: "waiting" }
  /** `why` is a message for the user. */
  | { readonly is: "refused"; readonly why: string };

const IN_TREE_PREFIX = "kubernetes.io/";

export function primeReadiness(target: Claim, cluster: ClusterFacts): Readiness {
  const { storageClassName } = target.spec;
  // Kubernetes assigns the default class to the PVC as soon as the cluster has one.
  if (storageClassName === undefined) return { is: "waiting" };
  if (storageClassName === "") {
    return {
      is: "refused",
      why: "The PVC has no storage class, so no volume can be provisioned for it",
    };
  }
  const found = findClass(cluster, storageClassName);
  if (found === undefined) return { is: "refused", why: `Storage class ${storageClassName} does not exist` };
  const driver = driverOf(target, found);
  if (driver === undefined) {
    return {
      is: "refused",
      why: `Storage class ${storageClassName} uses ${found.provisioner}, which is an in-tree provisioner and takes no data source`,
    };
  }
  if (!cluster.csiDrivers.some(({ metadata }) => metadata.name === driver)) {
    return {
      is: "refused",
      why:
        `Storage class ${storageClassName} uses ${driver}, for which there is no CSIDriver: ` +
        "it would ignore the data source and bind an empty volume",
    };
  }
  if (!waitsForFirstConsumer(found)) return { is: "ready" };
  const node = annotationsOf(target)[ANNOTATIONS.selectedNode];
  if (node !== undefined && node !== "") return { is: "ready", selectedNode: node };
  return bindsImmediately(target) ? { is: "ready" } : { is: "waiting" };
}

/** The CSI driver's name; undefined for an in-tree provisioner that was not migrated to CSI. */
function driverOf(target: Claim, { provisioner }: StorageClass): string | undefined {
  if (!provisioner.startsWith(IN_TREE_PREFIX)) return provisioner;
  return annotationsOf(target)[ANNOTATIONS.migratedTo];
}

/**
 * The node on which provisioning has failed, if any. A provisioner signals that by removing the selected-node
 * annotation from the prime, while the target still has it.
 */
export function refusedNode(target: Claim, prime: Claim, facts: ClusterFacts): string | undefined {
  const readiness = primeReadiness(target, facts);
  const hasNode = annotationsOf(prime)[ANNOTATIONS.selectedNode] !== undefined;
  return readiness.is === "ready" && !hasNode ? readiness.selectedNode : undefined;
}
