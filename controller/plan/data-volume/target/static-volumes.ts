/**
 * Static PVs that an administrator or backup tool created for a future PVC. Their content is kept, so nothing is imported into
 * them.
 */
import { quantityInBytes } from "../../../../importer/contract/quantity.ts";
import type { Claim, ClaimSpec, Volume } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { findClass } from "../../common/storage-class.ts";
import { storageRequest } from "./claim-size.ts";

/** Kubernetes' limit for all annotations of an object. The controller cannot have written a longer list of volumes. */
const MAX_LIST_LENGTH = 256 * 1024;

/** A provisioner sets this on the PVs that it creates. */
const PROVISIONED_BY = "pv.kubernetes.io/provisioned-by";

/** The sorted names of the available PVs whose claimRef names this PVC, and that would satisfy its spec. */
export function preboundVolumes(facts: ClusterFacts, namespace: string, name: string, spec: ClaimSpec): string[] {
  return facts.availableVolumes
    .filter(({ spec: { claimRef } }) => claimRef?.namespace === namespace && claimRef.name === name)
    .filter((volume) => satisfies(facts, volume, spec))
    .map(({ metadata }) => metadata.name)
    .sort();
}

/** The first PV by name that the claim could bind, for a class name without a StorageClass. */
export function firstAvailableVolume(
  facts: ClusterFacts,
  namespace: string,
  name: string,
  spec: ClaimSpec,
): Volume | undefined {
  return bindableVolumes(facts, namespace, name, spec).sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))[0];
}

/** The available volumes that would satisfy the claim, and are not reserved for another. */
export function bindableVolumes(facts: ClusterFacts, namespace: string, name: string, spec: ClaimSpec): Volume[] {
  return facts.availableVolumes
    .filter(({ spec: { claimRef: to } }) => to === undefined || (to.namespace === namespace && to.name === name))
    .filter((volume) => satisfies(facts, volume, spec));
}

/** The PV names in a claim's volumeList annotation; undefined without one. */
export function listedVolumes(claim: Claim): readonly string[] | undefined {
  const text = annotationsOf(claim)[ANNOTATIONS.volumeList];
  if (text === undefined) return undefined;
  if (text.length > MAX_LIST_LENGTH) return [];
  try {
    const list: unknown = JSON.parse(text);
    return Array.isArray(list) ? list.filter((name) => typeof name === "string") : [];
  } catch {
    return [];
  }
}

/** True if the PV was dynamically provisioned for this PVC, and so holds no earlier data. */
export function wasProvisionedFor(claim: Claim, volume: Volume | undefined): boolean {
  const made = volume?.metadata.creationTimestamp;
  const claimed = claim.metadata.creationTimestamp;
  return (
    volume !== undefined &&
    volume.metadata.name === claim.spec.volumeName &&
    annotationsOf(volume)[PROVISIONED_BY] !== undefined &&
    made !== undefined &&
    claimed !== undefined &&
    made >= claimed
  );
}

/** Whether the PV meets the PVC's spec. Properties that the spec leaves unset are not compared. */
function satisfies(facts: ClusterFacts, volume: Volume, spec: ClaimSpec): boolean {
  const { capacity, storageClassName = "", volumeMode = "Filesystem", accessModes = [] } = volume.spec;
  const wantedClass = spec.storageClassName ?? findClass(facts, undefined)?.metadata.name ?? "";
  const wanted = quantityInBytes(storageRequest(spec.resources) ?? "0") ?? 0;
  const size = quantityInBytes(capacity?.["storage"] ?? "0") ?? 0;
  return (
    storageClassName === wantedClass &&
    size >= wanted &&
    (spec.volumeMode === undefined || spec.volumeMode === volumeMode) &&
    (spec.accessModes ?? []).every((mode) => accessModes.includes(mode))
  );
}
