/**
 * A PVC that is restored from a snapshot or backup in a WaitForFirstConsumer class stays unbound until a pod uses it. A
 * DataImportCron or clone that needs the PVC's disk therefore creates such a pod. The pod is deleted later, when the
 * PVC itself is reconciled.
 */
import { storageSource, type Blocker } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim, Pod } from "../../api/kube.ts";
import { isTerminating } from "../../api/metadata.ts";
import { controllerReference, isControlledBy } from "../../api/ownership.ts";
import { POD_ROLES, hasEnded } from "../../api/pods.ts";
import type { ActionList } from "./action-list.ts";
import { diskState } from "./claim-state.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { claimBlocker, createHelper, supervisePod } from "./helper-objects.ts";
import { taskPod } from "./pod/task-pod.ts";
import type { Rejection } from "./rejection.ts";
import { findClass, waitsForFirstConsumer } from "./storage-class.ts";

interface Observed {
  readonly now: Date;
  readonly lookup: Lookup;
  readonly cluster: ClusterFacts;
  readonly rejected: Rejection | undefined;
}

/** Velero's data mover puts this label in a PVC's selector, so that the PVC binds the volume that the mover fills. */
const DATA_MOVER_LABEL = "velero.io/dynamic-pv-restore";

/**
 * How often a DataImportCron or clone checks the pod that it created to get a PVC bound. It has to poll, because a
 * change of that pod requeues the PVC, but not the cron or clone.
 */
const RETRY_MS = 30_000;

/**
 * Creates a pod that gets the PVC bound, if the PVC needs one.
 * @returns why the PVC is not bound yet
 */
export function bindRestoredClaim(list: ActionList, claim: Claim, observed: Observed): Blocker | undefined {
  const { lookup, cluster } = observed;
  if (!needsConsumer(claim, observed)) return undefined;
  list.requeue(RETRY_MS);
  const pod = lookup.get("Pod", claim.metadata.namespace, podName(claim));
  if (pod !== undefined) {
    const unstarted = supervisePod(list, pod, observed);
    const blocker = claimBlocker(claim, cluster) ?? unstarted;
    // The reason Pending means that the pod has no problem of its own: the scheduler is waiting for the provisioner. So
    // point the user to the PVC.
    const message = `PVC ${claim.metadata.namespace}/${claim.metadata.name} has no volume yet: see its events`;
    return blocker?.reason === "Pending" ? { reason: "ImportPVCNotReady", message } : blocker;
  }
  // Another pod, such as a starting VM's, already uses the PVC and should decide the node.
  if (lookup.podsUsing(claim).length > 0) return undefined;
  // Do not create the pod while a write of another object is backing off after a rejection. Only the latest rejection
  // is remembered, so a rejected pod would erase that backoff, and the other write would be retried too early.
  const mayCreate = observed.rejected === undefined || observed.rejected.name === podName(claim);
  return mayCreate ? createHelper(list, bindingPod(claim, cluster), observed) : undefined;
}

export function removeBindingPod(list: ActionList, claim: Claim, lookup: Lookup): void {
  const pod = lookup.get("Pod", claim.metadata.namespace, podName(claim));
  if (pod === undefined || !isControlledBy(pod, claim) || isTerminating(pod)) return;
  if (claim.status?.phase !== "Pending" || isTerminating(claim) || hasEnded(pod)) list.delete(pod);
}

/** Whether the PVC waits for a first consumer, and will get its data from a snapshot or Velero's data mover. */
function needsConsumer(claim: Claim, { lookup, cluster }: Observed): boolean {
  const { spec, status } = claim;
  if (status?.phase !== "Pending" || spec.volumeName || isTerminating(claim)) return false;
  const bringsData =
    storageSource(claim)?.kind === "snapshot" || DATA_MOVER_LABEL in (spec.selector?.matchLabels ?? {});
  const waits = waitsForFirstConsumer(findClass(cluster, spec.storageClassName));
  return bringsData && waits && diskState(claim, lookup) !== "unfinished";
}

/** The pod lists the PVC without mounting it, which is enough for the scheduler to bind it. */
function bindingPod(claim: Claim, cluster: ClusterFacts): Pod {
  const { namespace = "", name: claimName } = claim.metadata;
  const metadata = { namespace, name: podName(claim), ownerReferences: [controllerReference(claim)] };
  const placement = cluster.cdi?.spec.workload ?? {};
  const pod = taskPod({ role: POD_ROLES.prep, metadata, args: ["--version"], placement }, cluster);
  const volumes = [{ name: "disk", persistentVolumeClaim: { claimName, readOnly: true } }];
  return { ...pod, spec: { ...pod.spec, volumes } };
}

function podName({ metadata }: Claim): string {
  return `bind-${metadata.uid}`;
}
