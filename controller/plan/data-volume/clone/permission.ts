/**
 * The only check of a clone's permission. It runs in every pass that could move data: before a pod reads the source, before the
 * storage copies it, and before a PV is bound in another namespace. A grant covers one source, for one target PVC.
 */
import { cloneObjectNames } from "../../../api/clone-objects.ts";
import { storageSource, asSource, hasNoTarget, isSameSource, GRANT_REQUESTS } from "../../../api/clone-source.ts";
import type { CloneSource, Blocker } from "../../../api/clone-source.ts";
import type { KubeObject, Claim, Pod, Snapshot } from "../../../api/kube.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { mountedClaims } from "../../../api/pods.ts";
import type { ObservedDataVolume } from "../observed.ts";

const REASON = "CloneUnauthorized";
const REMEDY = `A user who has that permission can set the annotation ${ANNOTATIONS.cloneGrant} to "${GRANT_REQUESTS.renew}"`;

export function checkPermission(source: CloneSource, now: ObservedDataVolume): Blocker | undefined {
  const { namespace, grant, dataVolume, target } = now;
  if (source.namespace === namespace) return undefined;
  if (dataVolume === undefined || (target !== undefined && !isControlledBy(target, dataVolume))) {
    return { reason: REASON, message: "Only a DataVolume can clone from another namespace" };
  }
  if (!isSameSource(grant?.source, source)) return unauthorized(source.namespace);
  if (grant?.usedFor === undefined || grant.usedFor === target?.metadata.uid) return undefined;
  const account = dataVolume.spec.serviceAccountName || "default";
  const cause = hasNoTarget(grant.usedFor)
    ? `After a restore or an upgrade, this DataVolume's service account ${account} needs permission to clone from namespace ${source.namespace}`
    : `This DataVolume has used its grant, and has no permission to clone from namespace ${source.namespace} again`;
  return { reason: REASON, message: `${cause}. ${REMEDY}` };
}

export function unauthorized(namespace: string): Blocker {
  return {
    reason: REASON,
    message: `This DataVolume has no permission to clone from namespace ${namespace}. ${REMEDY}`,
  };
}

/** The same for a temporary object in another namespace. Others can create one there, so it must also copy the permitted source. */
export function checkTemporaryObject(object: KubeObject, now: ObservedDataVolume): Blocker | undefined {
  const { namespace = "", name } = object.metadata;
  const { target, grant, lookup } = now;
  if (namespace === now.namespace) return undefined;
  const source = grant?.source?.namespace === namespace ? grant.source : undefined;
  const denied = checkPermission(source ?? asSource(object), now);
  if (denied !== undefined) return denied;

  const names = cloneObjectNames(target?.metadata.uid ?? "");
  const isPermitted = (origin: CloneSource, depth: number): boolean => {
    if (isSameSource(origin, source)) return true;
    const isTemporary = origin.namespace === namespace && Object.values<string>(names).includes(origin.name);
    const found = lookup.get(
      origin.kind === "pvc" ? "PersistentVolumeClaim" : "VolumeSnapshot",
      namespace,
      origin.name,
    );
    return isTemporary && depth < MAX_ORIGINS && originsOf(found).every((next) => isPermitted(next, depth + 1));
  };
  if (originsOf(object).every((origin) => isPermitted(origin, 0))) return undefined;
  return { reason: REASON, message: `${object.kind} ${namespace}/${name} is not a copy of this clone's source` };
}

/** The longest chain: a pod mounts a PVC, which was restored from a snapshot of the source. */
const MAX_ORIGINS = 2;

function originsOf(object: KubeObject | undefined): readonly CloneSource[] {
  if (object === undefined) return [];
  if (object.kind !== "Pod") return [storageSource(object as Claim | Snapshot)].filter((one) => one !== undefined);
  return mountedClaims(object as Pod).map((name) => ({
    kind: "pvc",
    namespace: object.metadata.namespace ?? "",
    name,
  }));
}
