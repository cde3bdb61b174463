/**
 * The units of reconciliation, and which of them a changed object affects. A unit is a name, not an event: each pass reads the
 * whole state again.
 */
import type { DataVolume } from "../api/cdi.ts";
import { cloneTargetUid } from "../api/clone-objects.ts";
import { sourceKey } from "../api/clone-source.ts";
import type { CloneSource } from "../api/clone-source.ts";
import type { CachedKind } from "../api/kinds.ts";
import type { Claim, KubeObject, Pod, Volume } from "../api/kube.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS, CONFIG_NAME, DATA_VOLUME, LABELS, NO_PROVISIONER, primeName } from "../api/names.ts";
import { controllerOf, nameMeantFor } from "../api/ownership.ts";
import { mountedClaims, writtenClaims } from "../api/pods.ts";
import type { ClusterCache } from "../kube/cache.ts";
import { nameKey } from "../kube/store.ts";
import { fillPath } from "../plan/data-volume/claim-to-fill.ts";

export type Unit =
  /** The DataVolume, or the claim, of this name. */
  | { readonly of: "import"; readonly namespace: string; readonly name: string }
  /** The StorageProfile of a StorageClass. */
  | { readonly of: "profile"; readonly name: string }
  /** A DataImportCron or a DataSource. */
  | { readonly of: "cron" | "datasource"; readonly namespace: string; readonly name: string }
  /** CDIConfig. */
  | { readonly of: "config" };

export const CONFIG_KEY = "config";

const PRIME_PREFIX = primeName("");
const SCRATCH_SUFFIX = "-scratch";

function importKey(namespace: string | undefined, name: string): string {
  return `import/${nameKey(namespace, name)}`;
}

function cronKey(namespace: string | undefined, name: string): string {
  return `cron/${nameKey(namespace, name)}`;
}

function dataSourceKey({ metadata }: KubeObject): string {
  return `datasource/${nameKey(metadata.namespace, metadata.name)}`;
}

function profileKey(storageClass: string): string {
  return `profile/${storageClass}`;
}

export function unitOfKey(key: string): Unit {
  const [of, first = "", second = ""] = key.split("/");
  if (of === "import" || of === "cron" || of === "datasource") return { of, namespace: first, name: second };
  return of === "profile" ? { of, name: first } : { of: "config" };
}

/** True for a DataVolume that has no PVC yet. */
export function isNewUnit(key: string, cache: ClusterCache): boolean {
  const unit = unitOfKey(key);
  if (unit.of !== "import") return false;
  const { namespace, name } = unit;
  return cache.dataVolumes.get(namespace, name) !== undefined && cache.claims.get(namespace, name) === undefined;
}

/** The keys of the units that have to be planned again. */
export function concernedUnits(
  kind: CachedKind,
  before: KubeObject | undefined,
  after: KubeObject | undefined,
  cache: ClusterCache,
): ReadonlySet<string> {
  const versions = [before, after].filter((object) => object !== undefined);
  return new Set(versions.flatMap((object) => unitsOf(kind, object, cache)));
}

function unitsOf(kind: CachedKind, object: KubeObject, cache: ClusterCache): readonly string[] {
  const { namespace, name } = object.metadata;
  switch (kind) {
    case "DataVolume":
      return [importKey(namespace, name), ...ofCronImport(object), ...dependants("pvc", namespace, name, cache)];
    case "PersistentVolumeClaim":
      return [
        ...ofClaim(object as Claim, cache),
        ...ofCronImport(object),
        ...dependants("pvc", namespace, name, cache),
      ];
    case "Pod":
      return [...ofPod(object as Pod, cache), ...ofWriter(object as Pod, cache)];
    case "VolumeSnapshot":
      return [
        ...ofCloneObject(object, cache),
        ...ofCronImport(object),
        ...dependants("snapshot", namespace, name, cache),
      ];
    case "DataSource":
      return ofDataSource(object, cache);
    case "Namespace":
    case "VolumeSnapshotContent":
      return [];
    case "PersistentVolume":
      return ofVolume(object as Volume, cache);
    case "VolumeImportSource":
    case "VolumeUploadSource":
    case "VolumeCloneSource":
      return ofSource(object, cache);
    case "StorageClass":
    case "StorageProfile":
      return [
        profileKey(name),
        CONFIG_KEY,
        ...waiting(cache),
        ...[...cache.crons.all()].map(({ metadata }) => cronKey(metadata.namespace, metadata.name)),
      ];
    case "CSIDriver":
      return [...allProfiles(cache), ...waiting(cache)];
    case "VolumeSnapshotClass":
      return allProfiles(cache);
    case "DataImportCron":
      return [cronKey(namespace, name)];
    case "CDI":
      return [CONFIG_KEY, ...waiting(cache)];
    case "CDIConfig":
      return name === CONFIG_NAME ? [CONFIG_KEY, ...waiting(cache)] : [];
    default:
      return kind satisfies never;
  }
}

/** A clone's temporary object belongs to its target, even one that is gone. */
function ofCloneObject(object: KubeObject, cache: ClusterCache): readonly string[] {
  const uid = cloneTargetUid(object);
  if (uid === undefined) return [];
  const [target] = cache.claims.by("uid", uid);
  if (target !== undefined) return [importKey(target.metadata.namespace, target.metadata.name)];
  const [namespace, name, ...rest] = (annotationsOf(object)[ANNOTATIONS.cloneTarget] ?? "").split("/");
  return name === undefined || rest.length > 0 ? [] : [importKey(namespace, name)];
}

function ofCronImport({ metadata: { namespace, labels } }: KubeObject): readonly string[] {
  const cron = labels?.[LABELS.dataImportCron];
  return cron === undefined ? [] : [cronKey(namespace, cron)];
}

/** Whatever waits for a PVC or snapshot, or reads it: clones, DataSources, DataImportCrons. */
function dependants(
  kind: CloneSource["kind"],
  namespace: string | undefined,
  name: string,
  cache: ClusterCache,
): readonly string[] {
  const key = sourceKey({ kind, namespace: namespace ?? "", name });
  const claims = cache.claims
    .by("cloneSource", key)
    .map(({ metadata }) => importKey(metadata.namespace, metadata.name));
  return [
    ...claims,
    ...usersOf(key, cache),
    ...cache.dataSources.by("source", key).flatMap((one) => ofDataSource(one, cache)),
  ];
}

function ofDataSource(dataSource: KubeObject, cache: ClusterCache): readonly string[] {
  const keyOf = ({ metadata }: KubeObject): string => nameKey(metadata.namespace, metadata.name);
  const chain = [dataSource, ...cache.dataSources.by("source", keyOf(dataSource))];
  return chain.flatMap((one) => [dataSourceKey(one), ...usersOf(keyOf(one), cache)]);
}

/** @param key of a source, or `<namespace>/<name>` of a DataSource */
function usersOf(key: string, cache: ClusterCache): readonly string[] {
  return [
    ...cache.dataVolumes.by("cloneSource", key).map(({ metadata }) => importKey(metadata.namespace, metadata.name)),
    ...cache.crons.by("related", key).map(({ metadata }) => cronKey(metadata.namespace, metadata.name)),
  ];
}

/** Readers are left out: each sender would otherwise requeue every other clone of its source. */
function ofWriter(pod: Pod, cache: ClusterCache): readonly string[] {
  return writtenClaims(pod).flatMap((name) => dependants("pvc", pod.metadata.namespace, name, cache));
}

/** A prime belongs to its target, scratch space to its worker's claim, any other claim to its own name. */
function ofClaim(claim: Claim, cache: ClusterCache): readonly string[] {
  const { namespace, name } = claim.metadata;
  const owner = controllerOf(claim);
  if (cloneTargetUid(claim) !== undefined) return ofCloneObject(claim, cache);
  if (owner?.kind === "PersistentVolumeClaim") return [importKey(namespace, owner.name)];
  // A generic ephemeral volume is owned by its pod, and may ask to be filled.
  if (owner?.kind === "Pod" && fillPath(claim) === "none") {
    const pod = cache.pods.get(namespace, owner.name);
    if (pod !== undefined) return ofPod(pod, cache, (one) => controllerOf(one)?.kind !== "Pod");
    // A scratch PVC briefly outlives its pod. If its name was truncated, the import waits for its next requeue.
    return name.endsWith(SCRATCH_SUFFIX) ? ofClaimName(namespace, name.slice(0, -SCRATCH_SUFFIX.length), cache) : [];
  }
  return [importKey(namespace, name), ...ofPrimeName(name, cache)];
}

/** @param counts selects the PVCs to follow; one that the pod owns would lead back to the pod */
function ofPod(pod: Pod, cache: ClusterCache, counts: (claim: Claim) => boolean = () => true): readonly string[] {
  const { namespace } = pod.metadata;
  const owner = controllerOf(pod);
  if (cloneTargetUid(pod) !== undefined) return ofCloneObject(pod, cache);
  if (owner?.kind === "DataImportCron") return [cronKey(namespace, owner.name)];
  const mounted = mountedClaims(pod);
  const names = owner?.kind === "PersistentVolumeClaim" ? [owner.name, ...mounted] : mounted;
  const counted = names.filter((name) => {
    const claim = cache.claims.get(namespace, name);
    return claim === undefined || counts(claim);
  });
  return counted.flatMap((name) => ofClaimName(namespace, name, cache));
}

function ofVolume(volume: Volume, cache: ClusterCache): readonly string[] {
  const { claimRef } = volume.spec;
  const keys = claimRef?.name === undefined ? [] : ofClaimName(claimRef.namespace, claimRef.name, cache);
  const meantFor = nameMeantFor(volume);
  const promised = meantFor === undefined ? [] : [importKey(meantFor.namespace, meantFor.name)];
  const available = volume.status?.phase === "Available" ? waiting(cache) : [];
  return [...keys, ...promised, ...available, ...ofVolumeClass(volume, cache)];
}

/** The profile of a class without a provisioner depends on its PVs. */
function ofVolumeClass({ spec: { storageClassName = "" } }: Volume, cache: ClusterCache): readonly string[] {
  const storageClass = cache.storageClasses.get(undefined, storageClassName);
  return storageClass?.provisioner === NO_PROVISIONER ? [profileKey(storageClassName)] : [];
}

function allProfiles(cache: ClusterCache): readonly string[] {
  return [...cache.storageClasses.all()].map(({ metadata }) => profileKey(metadata.name));
}

function ofSource(source: KubeObject, cache: ClusterCache): readonly string[] {
  const { namespace, name } = source.metadata;
  const claims = cache.claims.by("source", nameKey(namespace, name));
  const owner = controllerOf(source);
  const keys = claims.map(({ metadata }) => importKey(metadata.namespace, metadata.name));
  return owner?.kind === DATA_VOLUME ? [...keys, importKey(namespace, owner.name)] : keys;
}

function ofClaimName(namespace: string | undefined, name: string, cache: ClusterCache): readonly string[] {
  const claim = cache.claims.get(namespace, name);
  return claim === undefined ? [importKey(namespace, name), ...ofPrimeName(name, cache)] : ofClaim(claim, cache);
}

/** A prime that is gone, or one that somebody else made under its name. */
function ofPrimeName(name: string, cache: ClusterCache): readonly string[] {
  if (!name.startsWith(PRIME_PREFIX)) return [];
  const targets = cache.claims.by("uid", name.slice(PRIME_PREFIX.length));
  return targets.map(({ metadata }) => importKey(metadata.namespace, metadata.name));
}

/** Imports that may depend on cluster-wide state: unfinished DataVolumes, and unbound PVCs that are ours to fill. */
function waiting(cache: ClusterCache): readonly string[] {
  const dataVolumes: DataVolume[] = [...cache.dataVolumes.all()].filter(({ status }) => status?.phase !== "Succeeded");
  const claims = [...cache.claims.all()].filter((claim) => {
    return (
      claim.status?.phase === "Pending" &&
      controllerOf(claim)?.kind !== DATA_VOLUME &&
      cloneTargetUid(claim) === undefined &&
      controllerOf(claim)?.kind !== claim.kind &&
      fillPath(claim) !== "none"
    );
  });
  return [...dataVolumes, ...claims].map(({ metadata }) => importKey(metadata.namespace, metadata.name));
}
