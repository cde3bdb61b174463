/**
 * The labels and annotations of a PVC that a temporary PVC in its place must have too. Provisioners read them from the PVC that
 * they provision: to encrypt the volume, for example, or to find a Secret.
 */
import type { Claim, StringMap } from "../../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../../api/metadata.ts";
import { LABELS } from "../../../api/names.ts";
import { withoutTracking } from "../../common/tracking.ts";

export interface ForeignMetadata {
  readonly labels: StringMap;
  readonly annotations: StringMap;
}

/** These hold the state of one PVC: its binding, its import, or its restore from a backup. */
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

/** KubeVirt's labels describe the disk, and travel the other way: from the image to the prime to the target. */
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

/** The names that portableMetadata drops, except those that KubeVirt puts on every disk. */
export function unportableNames(claim: Claim): readonly string[] {
  const { labels, annotations } = foreignMetadata(claim);
  const names = Object.keys(annotations).filter(
    (name) => !PORTABLE_ANNOTATIONS.has(name) && !KUBEVIRT_DOMAINS.test(name),
  );
  return [...names, ...Object.keys(labels)];
}
