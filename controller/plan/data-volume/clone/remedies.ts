/** What a user can do about a temporary PVC or snapshot that the storage does not finish. */
import { describeSource, storageSource, type Blocker } from "../../../api/clone-source.ts";
import type { Claim, Snapshot } from "../../../api/kube.ts";
import { isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { externalReason } from "../../../api/reasons.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { isSizeRefused, refusalOf } from "./refusal.ts";
import { sizeRemedy } from "./restore-size.ts";
import { cordonedNodeOf } from "./source-place.ts";
import { claimSource, snapshotSource } from "./source.ts";

/** The PVC or snapshot that the storage copies into `copy`, if it still exists. */
export function originOf(copy: Claim | Snapshot, { lookup }: ObservedDataVolume): Claim | Snapshot | undefined {
  const source = storageSource(copy);
  const kind = source?.kind === "pvc" ? "PersistentVolumeClaim" : "VolumeSnapshot";
  return source && lookup.get(kind, source.namespace, source.name);
}

/**
 * Replaces every remedy while the origin of an unfinished copy is terminating. The origin stays only as long as that
 * copy does, and no new one can be started from it.
 */
export function lastCopyWarning(copy: Claim | Snapshot, observed: ObservedDataVolume): string | undefined {
  const source = storageSource(copy);
  if (source === undefined || !isTerminating(originOf(copy, observed))) return undefined;
  return `The source ${describeSource(source)} is being deleted, so deleting or changing this clone may destroy the last copy of the disk`;
}

/** The provisioner's warning about a pending temporary PVC. @param remedy applies unless the cause has its own */
export function provisioningError(claim: Claim, remedy: string, observed: ObservedDataVolume): Blocker | undefined {
  const { namespace, name } = claim.metadata;
  const { pending } = observed;
  if (pending?.claim !== name || pending.isWarning !== true || claim.status?.phase !== "Pending") return undefined;
  const advice = lastCopyWarning(claim, observed) ?? refusalRemedy(claim, remedy, observed);
  return {
    reason: externalReason(pending.reason),
    message: `PVC ${namespace}/${name} is Pending: ${pending.message}. ${advice}`,
  };
}

function refusalRemedy(claim: Claim, remedy: string, observed: ObservedDataVolume): string {
  const origin = originOf(claim, observed);
  if (origin === undefined || refusalOf(claim, observed) === undefined) return remedy;
  if (origin.kind === "VolumeSnapshot" && isSizeRefused(claim, observed)) return sizeRemedy(origin, claim, observed);
  const { lookup } = observed;
  const source = origin.kind === "VolumeSnapshot" ? snapshotSource(origin, lookup) : claimSource(origin, lookup);
  const node = "reason" in source ? undefined : cordonedNodeOf(source, observed);
  return node === undefined ? remedy : `The source's node ${node} is tried only once it is uncordoned. ${remedy}`;
}

export function copyRemedy({ metadata }: Claim): string {
  const command = `kubectl annotate --overwrite -n ${metadata.namespace} pvc ${metadata.name} ${ANNOTATIONS.cloneType}=copy`;
  return `If the driver cannot make this clone, let pods copy it: ${command}`;
}
