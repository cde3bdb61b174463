/**
 * The only way in which a planner deletes a PVC, snapshot or DataVolume. It takes positive evidence: the object is ours, it has
 * failed or a policy retires it, and nothing names or reads it. That an object is not finished right now is no evidence, because
 * backups drop statuses and a snapshot's readyToUse can flap.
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

export type DataObject = Claim | Snapshot | DataVolume;

export interface Evidence {
  /** What the object was made for; `target`: it is a temporary object of some target PVC. */
  readonly madeFor: DataImportCron | DataVolume | "target";
  /**
   * Only `retired` counts for an object that may have held a finished disk. A `replaced` one is created again under its name,
   * so whatever only waits for it does not hold it.
   */
  readonly cause: "failed" | "replaced" | "retired";
  /** Permitted, unfinished clones of it. */
  readonly clones?: readonly KubeObject[];
}

/** Polled, because nothing may requeue this key when the object's last user goes. */
const HELD_RETRY_MS = 30_000;

/** The digest in the name of a cron's import. CDI keeps the dash in a source PVC's UID. */
const IMPORT_SUFFIX = /^-(?:[0-9a-f]{12}|[0-9a-f]{8}-[0-9a-f]{3})$/;

/** @returns the objects that keep it from being deleted now */
export function deleteData(
  list: ActionList,
  object: DataObject,
  evidence: Evidence,
  lookup: Lookup,
): readonly KubeObject[] {
  if (isTerminating(object) || !isMadeFor(object, evidence.madeFor)) return [];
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

/** Labels and annotations get copied, so the object must also have the name or the owner that we would have given it. */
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

/** Judges by marks that survive a backup. A snapshot has none, so only the PVC that it is being taken of shows that it is new. */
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

/** Only its own namespace counts, since any tenant can name an object. Our own pods stand for imports and clones, not for users. */
function usersOf(object: DataObject, lookup: Lookup): readonly KubeObject[] {
  const source = asSource(object);
  const claim = source.kind === "pvc" ? lookup.get("PersistentVolumeClaim", source.namespace, source.name) : undefined;
  const pods = claim === undefined ? [] : lookup.podsUsing(claim).filter((pod) => !hasPodRole(pod));
  return [...pods, ...lookup.referrersTo(source).filter(({ metadata }) => metadata.namespace === source.namespace)];
}
