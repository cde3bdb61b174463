/**
 * The only way in which a planner deletes a PVC, snapshot or DataVolume. Deletion needs positive evidence: decant
 * created the object, it has failed or a policy retires it, and nothing refers to it or reads it. Being unfinished
 * right now is not enough, because backups drop statuses and a snapshot's readyToUse can flap.
 */
import type { DataVolume, DataImportCron } from "../../api/cdi.ts";
import { cloneTargetUid } from "../../api/clone-objects.ts";
import { storageSource, asSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { KubeObject, Claim, Snapshot, Pod } from "../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS, LABELS, primeName } from "../../api/names.ts";
import { controllerOf, isControlledBy } from "../../api/ownership.ts";
import { hasPodRole } from "../../api/pods.ts";
import type { ActionList } from "./action-list.ts";
import { diskState } from "./claim-state.ts";
import { holdsStage } from "./checkpoints.ts";

export type DataObject = Claim | Snapshot | DataVolume;

export interface Evidence {
  /** The owner that the object must have been created for. "target" accepts a temporary object of any target PVC. */
  readonly madeFor: DataImportCron | DataVolume | "target";
  /**
   * Why the object is deleted. An object that may have held a finished disk is deleted only if the cause is `retired`.
   * `replaced` means that the object will be recreated under the same name. References to it then stay valid, so only a
   * scheduled pod that uses it delays the deletion.
   */
  readonly cause: "failed" | "replaced" | "retired";
  /** The permitted, unfinished clones that read the object. They delay its deletion. */
  readonly clones?: readonly KubeObject[];
}

/**
 * The interval at which the deletion of an object in use is retried. Its last user may go away without triggering a
 * plan.
 */
const HELD_RETRY_MS = 30_000;

/**
 * Matches the shortened digest that ends the name of a DataImportCron's import. For a source PVC the digest is a UID,
 * and names that CDI created keep the UID's first dash.
 */
const IMPORT_SUFFIX = /^-(?:[0-9a-f]{12}|[0-9a-f]{8}-[0-9a-f]{3})$/;

/**
 * Deletes the object if the evidence allows it.
 * @returns the users of the object that delay its deletion
 */
export function deleteData(
  list: ActionList,
  object: DataObject,
  evidence: Evidence,
  lookup: Lookup,
): readonly KubeObject[] {
  if (isTerminating(object) || !isMadeFor(object, evidence.madeFor)) return [];
  // The snapshot of a copied stage is soon gone, so no evidence is enough.
  if (object.kind === "PersistentVolumeClaim" && holdsStage(object)) return [];
  if (evidence.cause !== "retired" && mayHaveFinished(object, lookup)) return [];
  const holders = [...usersOf(object, lookup), ...(evidence.clones ?? [])].filter(
    (holder) => !isTerminating(holder) && (evidence.cause !== "replaced" || isScheduledPod(holder)),
  );
  if (holders.length === 0) list.deleteUnchecked(object);
  else list.requeue(HELD_RETRY_MS);
  return holders;
}

function isScheduledPod(object: KubeObject): boolean {
  return object.kind === "Pod" && (object as Pod).spec.nodeName !== undefined;
}

/**
 * Whether decant created the object for `owner`. Labels and annotations get copied, so the object must also have the
 * name or the owner reference that decant would have given it.
 */
export function isMadeFor(object: DataObject, owner: Evidence["madeFor"]): boolean {
  const { name, labels } = object.metadata;
  if (owner === "target")
    return cloneTargetUid(object) !== undefined || name === primeName(controllerOf(object)?.uid ?? "");
  if (owner.kind === "DataVolume") {
    return (
      isControlledBy(object, owner) && annotationsOf(object)[ANNOTATIONS.createdForDataVolume] === owner.metadata.uid
    );
  }
  const prefix = owner.spec.managedDataSource;
  const isNamed = name.startsWith(prefix) && IMPORT_SUFFIX.test(name.slice(prefix.length));
  return isNamed && labels?.[LABELS.dataImportCron] === owner.metadata.name;
}

/**
 * Whether the object may hold, or have held, a finished disk, judged by evidence that survives a backup, such as
 * annotations. A snapshot has no such evidence, so it counts as unfinished only while it is not ready and its source
 * PVC still exists.
 */
export function mayHaveFinished(object: DataObject, lookup: Lookup): boolean {
  const { namespace, name } = asSource(object);
  if (object.kind === "VolumeSnapshot") {
    const claim = lookup.get("PersistentVolumeClaim", namespace, storageSource(object)?.name ?? "");
    return claim === undefined || isTerminating(claim) || object.status?.readyToUse === true;
  }
  if (object.kind === "DataVolume") {
    if (object.status?.phase === "Succeeded" || annotationsOf(object)[ANNOTATIONS.prePopulated] !== undefined)
      return true;
    const claim = lookup.get("PersistentVolumeClaim", namespace, name);
    return claim !== undefined && (!isMadeFor(claim, object) || mayHaveFinished(claim, lookup));
  }
  return diskState(object, lookup) !== "unfinished";
}

/**
 * The pods and other objects that use `object`, and so delay its deletion. Only those in its namespace count, or any
 * tenant could block the deletion by referring to it. decant's own pods do not count, because they only serve imports
 * and clones.
 */
function usersOf(object: DataObject, lookup: Lookup): readonly KubeObject[] {
  const source = asSource(object);
  const claim = source.kind === "pvc" ? lookup.get("PersistentVolumeClaim", source.namespace, source.name) : undefined;
  const pods = claim === undefined ? [] : lookup.podsUsing(claim).filter((pod) => !hasPodRole(pod));
  return [...pods, ...lookup.referrersTo(source).filter(({ metadata }) => metadata.namespace === source.namespace)];
}
