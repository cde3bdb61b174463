/**
 * Names a clone's temporary objects. They live in the source's namespace, so they cannot always have an owner reference
 * to the target PVC. They are recognised by name instead: each name contains the target's UID, which nobody can choose.
 * A label would not be enough, since anybody can put it on another object.
 */
import type { KubeObject } from "./kube.ts";
import { LABELS } from "./names.ts";
import { POD_ROLES } from "./pods.ts";

export function cloneObjectNames(targetUid: string) {
  return {
    /** The clone's prime: the temporary PVC that is filled, and whose PV is then rebound to the target. */
    claim: `tmp-pvc-${targetUid}`,
    /** The PVC that is created from a source snapshot, because the pods that copy a disk cannot mount a snapshot. */
    restored: `tmp-source-pvc-${targetUid}`,
    snapshot: `tmp-snapshot-${targetUid}`,
    sender: `${targetUid}-source-pod`,
    receiver: `cdi-upload-tmp-pvc-${targetUid}`,
    prep: `prep-${targetUid}`,
  } as const;
}

/** The UID of the target that a temporary object was made for; undefined for any other object. */
export function cloneTargetUid({ metadata: { name, labels } }: KubeObject): string | undefined {
  const uid = labels?.[LABELS.ownedByUid];
  return uid !== undefined && Object.values<string>(cloneObjectNames(uid)).includes(name) ? uid : undefined;
}

/** For a sender pod that CDI left, which has no label with a UID: the UID of the PVC that its receiver fills. */
export function cdiSenderClaimUid(pod: KubeObject): string | undefined {
  const { name, labels } = pod.metadata;
  const suffix = cloneObjectNames("").sender;
  const isSender = labels?.[LABELS.workerRole] === POD_ROLES.sender && name.endsWith(suffix);
  return isSender && cloneTargetUid(pod) === undefined ? name.slice(0, -suffix.length) : undefined;
}
