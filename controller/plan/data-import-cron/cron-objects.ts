/**
 * Builds the objects that a DataImportCron creates.
 */
import type { DataVolume, StorageProfile } from "../../api/cdi.ts";
import { defined } from "../../api/defined.ts";
import { fingerprint } from "../../api/fingerprint.ts";
import type { StringMap, ObjectMeta, Snapshot } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { API_VERSION, ANNOTATIONS, LABELS } from "../../api/names.ts";
import { controllerReference } from "../../api/ownership.ts";
import { formatTime } from "../../api/time.ts";
import { firmwareHint } from "../common/firmware-hint.ts";
import { kubevirtLabels } from "../common/kubevirt-labels.ts";
import { ownLabels } from "../common/own-labels.ts";
import { readOverrides } from "../common/pod/worker-request.ts";
import { sourceRecord } from "../common/snapshot-source.ts";
import { snapshotOf } from "../common/snapshots.ts";
import { findClass, defaultClass, profileOf } from "../common/storage-class.ts";
import { withoutState, withoutTracking } from "../common/tracking.ts";
import { importProblem, type CronImport } from "./cron-imports.ts";
import type { ObservedCron } from "./observed-cron.ts";
import { selectionOf, templateHash } from "./selection.ts";

/** Metadata for an object that the cron creates. The cron becomes its owner only with the retentionPolicy None. */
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

/** The storage class that new imports get. */
export function cronClass({ cron, cluster }: ObservedCron): string | undefined {
  const { pvc, storage } = cron.spec.template.spec;
  const named = (pvc ?? storage)?.storageClassName;
  const found =
    named === undefined && pvc === undefined ? defaultClass(cluster, "kubevirt") : findClass(cluster, named);
  return found?.metadata.name;
}

export function cronProfile(observed: ObservedCron): StorageProfile | undefined {
  return profileOf(cronClass(observed), observed.cluster);
}

export function importDataVolume(observed: ObservedCron, name: string, digest: string): DataVolume {
  const { template, serviceAccountName } = observed.cron.spec;
  const { source, storage } = template.spec;
  const url = source?.registry?.url?.replace(/@.*$/, "").replace(/:[^/:]*$/, "");
  const usesReadWriteOnce = annotationsOf(cronProfile(observed))[ANNOTATIONS.cronUsesReadWriteOnce] === "true";
  const annotations = {
    ...withoutState(template.metadata?.annotations),
    [ANNOTATIONS.immediateBind]: "true",
    [ANNOTATIONS.desiredDigest]: digest,
    [ANNOTATIONS.requestHash]: templateHash(observed),
    [ANNOTATIONS.recordsWarnings]: "true",
    [ANNOTATIONS.selection]: selectionOf(template),
    [ANNOTATIONS.lastUseTime]: formatTime(observed.now),
  };
  // Drop Velero's restore label, which would make the new import look restored.
  const { [LABELS.restoreName]: _, ...labels } = withoutTracking(template.metadata?.labels);
  return {
    apiVersion: API_VERSION,
    kind: "DataVolume",
    metadata: { ...cronMetadata(observed, name, labels), annotations },
    spec: {
      ...template.spec,
      ...defined({ serviceAccountName }),
      ...(url === undefined ? {} : { source: { registry: { ...source?.registry, url: `${url}@${digest}` } } }),
      ...(usesReadWriteOnce && storage !== undefined
        ? { storage: { accessModes: ["ReadWriteOnce"], ...storage } }
        : {}),
    },
  };
}

/** Whether an import was made from another template, by an earlier cron of the same name. */
export function differsFromTemplate(observed: ObservedCron, one: CronImport): boolean {
  const { name, dataVolume } = one;
  if (dataVolume === undefined) return false;
  const { [ANNOTATIONS.requestHash]: hash, [ANNOTATIONS.desiredDigest]: digest = "" } = annotationsOf(dataVolume);
  if (hash !== undefined) return hash !== templateHash(observed);
  // Imports from CDI and earlier releases have no hash, so compare the import's spec with the template's. Do so only if
  // the import has a problem, since a mutating webhook can make the specs differ even for the same template.
  const request = (object: DataVolume): string => fingerprint([object.spec, readOverrides(annotationsOf(object))]);
  return importProblem(one) !== undefined && request(dataVolume) !== request(importDataVolume(observed, name, digest));
}

export function importSnapshot(observed: ObservedCron, { name, dataVolume, claim }: CronImport): Snapshot {
  const profile = profileOf(claim?.spec.storageClassName, observed.cluster);
  const annotations = {
    [ANNOTATIONS.lastUseTime]: formatTime(observed.now),
    [ANNOTATIONS.selection]: selectionOf(observed.cron.spec.template),
    ...defined({ [ANNOTATIONS.recordsWarnings]: annotationsOf(claim)[ANNOTATIONS.recordsWarnings] }),
    ...firmwareHint(claim),
    ...(claim && sourceRecord(claim, observed.lookup)),
  };
  const metadata = { ...cronMetadata(observed, name, kubevirtLabels(dataVolume, claim)), annotations };
  return snapshotOf(
    metadata,
    name,
    annotationsOf(profile)[ANNOTATIONS.cronSnapshotClass] ?? profile?.status?.snapshotClass,
  );
}
