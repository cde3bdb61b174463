/**
 * The labels and annotations that a temporary PVC must inherit from the PVC that it stands in for. Provisioners read
 * them from the PVC that they provision: to encrypt the volume, for example, or to find a Secret.
 */
import type { Claim, StringMap } from "../../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../../api/metadata.ts";
import { LABELS } from "../../../api/names.ts";
import { withoutTracking } from "../../common/tracking.ts";

export interface ForeignMetadata {
  readonly labels: StringMap;
  readonly annotations: StringMap;
}

/** Keys in these domains are not inherited, since they hold one PVC's own state, such as its binding or its import. */
const STATE_DOMAINS =
  /^(?:[^/]+\.)?(?:kubernetes\.io|k8s\.io|velero\.io|decant\.dev|cdi\.kubevirt\.io|cdi\.Kubervirt\.io)\//;

const KUBEVIRT_DOMAINS = /^(?:[^/]+\.)?kubevirt\.io\//;

/** Settings that name no Secret, volume or other object, and so mean the same in every namespace. */
const PORTABLE_ANNOTATIONS: ReadonlySet<string> = new Set([
  "kubevirt.io/provisionOnNode",
  "px/secure",
  "trident.netapp.io/blockSize",
  "trident.netapp.io/snapshotDirectory",
  "trident.netapp.io/snapshotPolicy",
  "trident.netapp.io/snapshotReserve",
  "trident.netapp.io/unixPermissions",
]);

/**
 * The metadata that a temporary PVC inherits. KubeVirt's labels are left out: they describe the disk, and are copied in
 * the other direction, from the image to the prime to the target.
 */
export function foreignMetadata(claim: Claim): ForeignMetadata {
  const isForeign = (name: string): boolean => !STATE_DOMAINS.test(name);
  return {
    labels: filterKeys(
      withoutTracking(claim.metadata.labels),
      (name) => isForeign(name) && !KUBEVIRT_DOMAINS.test(name) && name !== LABELS.app,
    ),
    annotations: filterKeys(withoutTracking(annotationsOf(claim)), isForeign),
  };
}

/** The metadata that may be copied to another tenant's namespace. */
export function portableMetadata(claim: Claim): ForeignMetadata {
  return { labels: {}, annotations: filterKeys(annotationsOf(claim), (name) => PORTABLE_ANNOTATIONS.has(name)) };
}

/**
 * The keys of the PVC's labels and annotations that are not copied into another namespace, for a warning to the user.
 * KubeVirt's keys are left out, since every disk has them.
 */
export function unportableNames(claim: Claim): readonly string[] {
  const { labels, annotations } = foreignMetadata(claim);
  const names = Object.keys(annotations).filter(
    (name) => !PORTABLE_ANNOTATIONS.has(name) && !KUBEVIRT_DOMAINS.test(name),
  );
  return [...names, ...Object.keys(labels)];
}
