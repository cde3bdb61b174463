/**
 * Whether unwritten ranges of a class's volumes read as zeros, so that a worker may skip holes. Only cluster-scoped
 * objects can declare this, since a wrong answer would expose a deleted volume's data to a guest.
 */
import { parseGoBool } from "../../api/go-bool.ts";
import type { Claim, StorageClass } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { classOf, findClass, profileOf } from "./storage-class.ts";

export function unwrittenIsZero(claim: Claim, facts: ClusterFacts): boolean {
  // Treat an absent class name as "" (no class), not as the default class: such a PVC may be bound to any PV that has
  // no class.
  const storageClass = findClass(facts, classOf(claim) ?? "");
  if (claim.spec.volumeMode !== "Block" || storageClass === undefined) return false;
  return declarationOf(storageClass, facts) ?? isGuaranteedByDriver(storageClass);
}

/** The value of the unwritten-is-zero annotation, from the StorageProfile or else the class. Malformed means false. */
export function declarationOf(storageClass: StorageClass, facts: ClusterFacts): boolean | undefined {
  const profile = profileOf(storageClass.metadata.name, facts);
  const { unwrittenIsZero: name } = ANNOTATIONS;
  const value = (profile && annotationsOf(profile)[name]) ?? annotationsOf(storageClass)[name];
  return value === undefined ? undefined : parseGoBool(value) === true;
}

/**
 * True for Longhorn's v1 engine, whose replicas are chains of sparse files, so unwritten ranges read as zeros. See
 * pkg/replica/diff_disk.go in longhorn/longhorn-engine.
 */
function isGuaranteedByDriver({ provisioner, parameters }: StorageClass): boolean {
  return provisioner === "driver.longhorn.io" && (parameters?.["dataEngine"] ?? "v1") === "v1";
}
