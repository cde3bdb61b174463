/**
 * The labels and annotations by which deployment tools recognise their objects. The objects that decant creates must
 * not inherit them: the tool could prune such an object, or adopt it and then delete its owner. Marks that protect an
 * object, such as helm.sh/resource-policy, are inherited.
 */
import type { Claim, StringMap } from "../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../api/metadata.ts";
import { ANNOTATIONS, annotationsThatAre, GROUP, LABELS, LAST_APPLIED } from "../../api/names.ts";
import { controllerOf } from "../../api/ownership.ts";
import type { ActionList, MapChange } from "./action-list.ts";

const prefixed = (prefix: string, ...names: string[]): string[] => names.map((name) => `${prefix}/${name}`);

const TRACKING_BY_TOOL = {
  kubectl: [LABELS.applySet, LAST_APPLIED],
  // Helm also checks the label app.kubernetes.io/managed-by. It is not listed here, because users select by it.
  Helm: [ANNOTATIONS.helmRelease, ANNOTATIONS.helmNamespace],
  // Argo CD's older method tracks by the label app.kubernetes.io/instance. It is not listed here, because users set it
  // too.
  "Argo CD": [ANNOTATIONS.argoTrackingId, "argocd.argoproj.io/installation-id"],
  Flux: ["kustomize", "helm"].flatMap((part) => prefixed(`${part}.toolkit.fluxcd.io`, "name", "namespace")),
  kapp: prefixed("kapp.k14s.io", "app", "association", "identity", "original", "original-diff-md5"),
  Fleet: prefixed("objectset.rio.cattle.io", "hash", "id", "applied", "owner-gvk", "owner-name", "owner-namespace"),
  kpt: ["config.k8s.io/owning-inventory"],
};

const TRACKING: readonly string[] = Object.values(TRACKING_BY_TOOL).flat();

const STATE = new Set(annotationsThatAre("state"));

/** The annotations that an object inherits from its DataVolume or template. */
export function withoutState(annotations: StringMap = {}): StringMap {
  return filterKeys(
    withoutTracking(annotations),
    (name) => !STATE.has(name) && !name.startsWith(ANNOTATIONS.checkpointCopied),
  );
}

/** @param metadata labels or annotations */
export function withoutTracking(metadata: StringMap | undefined): StringMap {
  return filterKeys(metadata, (name) => !TRACKING.includes(name));
}

/**
 * Removes the labels and annotations of deployment tools that CDI and earlier releases copied from a DataVolume to its
 * PVC. A PVC that no DataVolume owns any more may really be managed by such a tool, so it loses only those that would
 * get it pruned.
 */
export function dropInheritedTracking(list: ActionList, claim: Claim): void {
  const { [ANNOTATIONS.createdForDataVolume]: madeFor, [ANNOTATIONS.argoTrackingId]: id } = annotationsOf(claim);
  // Argo CD's tracking ID contains the object's API group, so an ID with CDI's group was copied from a DataVolume.
  if (id?.includes(`:${GROUP}/`) === true) list.annotate(claim, { [ANNOTATIONS.argoTrackingId]: undefined });
  if (madeFor === undefined) return;
  const isOwned = controllerOf(claim)?.kind === "DataVolume";
  const names = isOwned ? TRACKING.filter((name) => !name.startsWith("argocd.")) : [LABELS.applySet];
  const removal = (found: StringMap = {}): MapChange =>
    Object.fromEntries(names.filter((name) => name in found).map((name) => [name, undefined]));
  list.label(claim, removal(claim.metadata.labels));
  list.annotate(claim, removal(claim.metadata.annotations));
}
