/**
 * Whether a class's volumes keep unwritten ranges zero, so that a worker may leave holes unwritten. Only cluster-scoped objects
 * declare it, since a wrong answer lets a deleted volume's data into a guest.
 */
import { parseGoBool } from "../../api/go-bool.ts";
import type { Claim, StorageClass } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { findClass, profileOf } from "./storage-class.ts";

export function unwrittenIsZero(claim: Claim, facts: ClusterFacts): boolean {
  // A PVC without a class may be bound to any PV without one, so the default class says nothing about it.
  const name = annotationsOf(claim)[ANNOTATIONS.legacyStorageClass] ?? claim.spec.storageClassName ?? "";
  const storageClass = findClass(facts, name);
  if (claim.spec.volumeMode !== "Block" || storageClass === undefined) return false;
  return declarationOf(storageClass, facts) ?? isGuaranteedByDriver(storageClass);
}

/** The profile's annotation overrides the class's. A malformed value means false. */
export function declarationOf(storageClass: StorageClass, facts: ClusterFacts): boolean | undefined {
  const profile = profileOf(storageClass.metadata.name, facts);
  const { unwrittenIsZero: name } = ANNOTATIONS;
  const value = (profile && annotationsOf(profile)[name]) ?? annotationsOf(storageClass)[name];
  return value === undefined ? undefined : parseGoBool(value) === true;
}

/** Each replica of Longhorn's v1 engine is a chain of sparse files: pkg/replica/diff_disk.go in longhorn/longhorn-engine. */
function isGuaranteedByDriver({ provisioner, parameters }: StorageClass): boolean {
  return provisioner === "driver.longhorn.io" && (parameters?.["dataEngine"] ?? "v1") === "v1";
}
