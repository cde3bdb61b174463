/**
 * Owner references, which drive garbage collection and identify our objects. They are compared by UID, because names are reused.
 */
import type { KubeObject, OwnerReference, Volume } from "./kube.ts";
import { ANNOTATIONS, RECEIVER_PREFIX } from "./names.ts";

/** @param owner must have been created, since the reference needs its UID */
export function controllerReference(owner: KubeObject): OwnerReference {
  const { name, uid } = owner.metadata;
  if (uid === undefined) throw new Error(`${owner.kind} ${name} does not exist yet`);
  return { apiVersion: owner.apiVersion, kind: owner.kind, name, uid, controller: true, blockOwnerDeletion: true };
}

export function controllerOf(object: KubeObject): OwnerReference | undefined {
  return object.metadata.ownerReferences?.find(({ controller }) => controller === true);
}

export function isControlledBy(object: KubeObject, owner: KubeObject): boolean {
  return owner.metadata.uid !== undefined && controllerOf(object)?.uid === owner.metadata.uid;
}

/** Whether an upload's worker owns the PVC. */
export function isUploadScratch(claim: KubeObject): boolean {
  const owner = controllerOf(claim);
  return owner?.kind === "Pod" && owner.name.startsWith(`${RECEIVER_PREFIX}-`);
}

/**
 * The namespace and name of the target PVC that a PV is reserved for, without its UID; undefined if the PV is not
 * reserved.
 */
export function reservedFor(volume: Volume): { readonly namespace: string; readonly name: string } | undefined {
  const [namespace, name] = (volume.metadata.annotations?.[ANNOTATIONS.meantFor] ?? "").split("/");
  return namespace === undefined || name === undefined ? undefined : { namespace, name };
}
