/**
 * The imports of a DataImportCron: one DataVolume per digest, kept as it is or as a snapshot, and collected when outdated.
 */
import type { DataImportCron, DataVolume, StorageProfile } from "../../api/cdi.ts";
import { sourceKey } from "../../api/clone-source.ts";
import type { CloneSource } from "../../api/clone-source.ts";
import { defined } from "../../api/defined.ts";
import type { KubeObject, ObjectMeta, Snapshot, StringMap } from "../../api/kube.ts";
import { annotationsOf, isLeaving } from "../../api/metadata.ts";
import { ANNOTATIONS, API_VERSION, LABELS } from "../../api/names.ts";
import { controllerReference } from "../../api/ownership.ts";
import { timeText } from "../../api/time.ts";
import type { ActionList } from "../common/action-list.ts";
import { kubevirtLabels } from "../common/kubevirt-labels.ts";
import { ownLabels } from "../common/own-labels.ts";
import { snapshotOf } from "../common/snapshots.ts";
import { defaultClass, findClass, profileOf } from "../common/storage-class.ts";
import type { ObservedCron } from "./observed-cron.ts";

const DIGEST = /^(?:sha256:[0-9a-f]{12,64}|uid:[0-9a-f-]{36})$/;
const SUFFIX = /^-[0-9a-f]{12}$/;
const DEFAULT_IMPORTS_TO_KEEP = 3;

/** An outdated import that a clone still reads is looked at again after this long. */
const IN_USE_RETRY_MS = 30_000;

/** Undefined for a text that is no digest. */
export function importName({ spec }: DataImportCron, digest: string | undefined): string | undefined {
  if (digest === undefined || !DIGEST.test(digest)) return undefined;
  return `${spec.managedDataSource}-${digest.replace(/^.*:/, "").replaceAll("-", "").slice(0, 12)}`;
}

/** The label alone is not enough: an object must also have the name that this cron would give it. */
export function importsOf({ cron, labelled }: ObservedCron): readonly (DataVolume | Snapshot)[] {
  const prefix = cron.spec.managedDataSource;
  return labelled.filter(({ metadata: { name } }) => name.startsWith(prefix) && SUFFIX.test(name.slice(prefix.length)));
}

export function sourceOfImport({ kind, metadata: { namespace = "", name } }: DataVolume | Snapshot): CloneSource {
  return { kind: kind === "DataVolume" ? "pvc" : "snapshot", namespace, name };
}

export function isFinished(object: DataVolume | Snapshot): boolean {
  if (isLeaving(object)) return false;
  return object.kind === "DataVolume" ? object.status?.phase === "Succeeded" : object.status?.readyToUse === true;
}

export function newestFirst(a: KubeObject, b: KubeObject): number {
  const lastUse = (object: KubeObject): string => annotationsOf(object)[ANNOTATIONS.lastUseTime] ?? "";
  return lastUse(b).localeCompare(lastUse(a));
}

/** What the cron makes goes with it only if its retention policy says so. */
export function cronMetadata({ cron, cluster }: ObservedCron, name: string, labels: StringMap = {}): ObjectMeta {
  const ownerReferences =
    cron.spec.retentionPolicy === "None" ? [{ ...controllerReference(cron), controller: false }] : undefined;
  return {
    name,
    ...defined({ namespace: cron.metadata.namespace, ownerReferences }),
    labels: {
      ...ownLabels(cluster.settings),
      ...kubevirtLabels(cron),
      ...labels,
      [LABELS.dataImportCron]: cron.metadata.name,
    },
  };
}

/** Of the storage class that the imports get. */
export function cronProfile({ cron, cluster }: ObservedCron): StorageProfile | undefined {
  const { pvc, storage } = cron.spec.template.spec;
  const named = (pvc ?? storage)?.storageClassName;
  const found =
    named === undefined && pvc === undefined ? defaultClass(cluster, "kubevirt") : findClass(cluster, named);
  return profileOf(found?.metadata.name, cluster);
}

export function importDataVolume(observed: ObservedCron, name: string, digest: string): DataVolume {
  const { template, serviceAccountName } = observed.cron.spec;
  const { source, storage } = template.spec;
  const url = source?.registry?.url?.replace(/@.*$/, "").replace(/:[^/:]*$/, "");
  const needsOneNode = annotationsOf(cronProfile(observed))[ANNOTATIONS.cronUsesReadWriteOnce] === "true";
  const annotations = {
    ...template.metadata?.annotations,
    [ANNOTATIONS.immediateBind]: "true",
    [ANNOTATIONS.desiredDigest]: digest,
    [ANNOTATIONS.lastUseTime]: timeText(observed.now),
  };
  return {
    apiVersion: API_VERSION,
    kind: "DataVolume",
    metadata: { ...cronMetadata(observed, name, template.metadata?.labels), annotations },
    spec: {
      ...template.spec,
      ...defined({ serviceAccountName }),
      ...(url === undefined ? {} : { source: { registry: { ...source?.registry, url: `${url}@${digest}` } } }),
      ...(needsOneNode && storage !== undefined ? { storage: { accessModes: ["ReadWriteOnce"], ...storage } } : {}),
    },
  };
}

export function importSnapshot(observed: ObservedCron, dataVolume: DataVolume): Snapshot {
  const { namespace, name } = dataVolume.metadata;
  const claim = observed.lookup.get("PersistentVolumeClaim", namespace, name);
  const profile = profileOf(claim?.spec.storageClassName, observed.cluster);
  const annotations = {
    [ANNOTATIONS.lastUseTime]: timeText(observed.now),
    [ANNOTATIONS.sourceVolumeMode]: claim?.spec.volumeMode ?? "Filesystem",
  };
  const metadata = { ...cronMetadata(observed, name, kubevirtLabels(dataVolume, claim)), annotations };
  return snapshotOf(
    metadata,
    name,
    annotationsOf(profile)[ANNOTATIONS.cronSnapshotClass] ?? profile?.status?.snapshotClass,
  );
}

/** @param kept the sources that must stay: the newest import, and what the DataSource names */
export function collectGarbage(
  list: ActionList,
  observed: ObservedCron,
  kept: readonly (CloneSource | undefined)[],
): void {
  const { garbageCollect, importsToKeep = DEFAULT_IMPORTS_TO_KEEP } = observed.cron.spec;
  const finished = importsOf(observed).filter(isFinished);
  const isKept = (object: DataVolume | Snapshot): boolean =>
    kept.some((source) => source && sourceKey(source) === sourceKey(sourceOfImport(object)));
  const hasSnapshot = ({ kind, metadata }: KubeObject): boolean =>
    kind === "DataVolume" && finished.some((other) => other.kind !== kind && other.metadata.name === metadata.name);
  const ranked = finished
    .filter((object) => !hasSnapshot(object))
    .sort((a, b) => Number(isKept(b)) - Number(isKept(a)) || newestFirst(a, b));
  const outdated = garbageCollect === "Never" ? [] : ranked.slice(importsToKeep);

  for (const object of [...finished.filter(hasSnapshot), ...outdated]) {
    if (isKept(object)) continue;
    if (observed.isBeingCloned(sourceOfImport(object))) list.again(IN_USE_RETRY_MS);
    else list.delete(object);
  }
}
