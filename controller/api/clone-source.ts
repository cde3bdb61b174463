/** The PVC or snapshot that a clone copies, and how it is found from a DataVolume or a DataSource. */
import type { DataSource, DataVolume, NamespacedName } from "./cdi.ts";
import type { Lookup } from "./kinds.ts";
import type { Claim, KubeObject, Snapshot } from "./kube.ts";
import { annotationsOf } from "./metadata.ts";
import { ANNOTATIONS } from "./names.ts";
import type { Reason } from "./reasons.ts";
import { ownsRecordedState } from "./recorded-state.ts";

export interface CloneSource extends NamespacedName {
  readonly kind: "pvc" | "snapshot";
}

/** Why a step cannot continue, as the reason and message of a status condition. */
export interface Blocker<R extends string = Reason> {
  readonly reason: R;
  readonly message: string;
}

/** The permission to clone that the admission webhook has given. It is only ever built from a verified signature. */
export interface CloneGrant {
  readonly namespace: string;
  /**
   * The one PVC or snapshot that may be cloned. Absent if the DataVolume's DataSource named no source when the grant
   * was signed. Such a grant permits nothing until the webhook has signed it again for one source.
   */
  readonly source?: CloneSource;
  /** The UID of the target PVC that the grant was used for. Once this is set, the grant covers no other PVC. */
  readonly usedFor?: string | undefined;
  /** The user whose permission is checked again before the clone may fill a PVC other than `usedFor`. */
  readonly holder?: string;
}

/**
 * Values of the grant annotation that are requests to the webhook: `renew` asks for a new grant, and `narrow` asks to
 * limit the existing grant to a single source.
 */
export const GRANT_REQUESTS = { renew: "renew", narrow: "narrow" } as const;

/**
 * A value for the clone-grant-used annotation, which normally holds the UID of the PVC that a grant covers. This value
 * means that the grant covers no PVC, so the clone may proceed only while the DataVolume's service account has
 * permission to clone. It is recognised anywhere in the annotation, since a tenant can append text.
 */
const NO_TARGET = "none";

export function hasNoTarget(used: string | undefined): boolean {
  return used?.includes(NO_TARGET) === true;
}

/** Adds NO_TARGET to a clone-grant-used annotation. It appends, because the webhook allows no other change. */
export function withNoTarget(used?: string): string {
  if (used === undefined) return NO_TARGET;
  return hasNoTarget(used) ? used : `${used}/${NO_TARGET}`;
}

/** Part of the message with which the webhook denies a clone. The wording is CDI's. */
export const CLONE_DENIED = "has insufficient permissions in clone source namespace";

export const CLONE_REMEDY =
  "It needs create on datavolumes/source there, as in the ClusterRole cdi.kubevirt.io:clone-sourcer";

const SOURCE_KEY = /^(pvc|snapshot)\/([a-z0-9-]{1,63})\/([a-z0-9.-]{1,253})$/;

export function sourceKey({ kind, namespace, name }: CloneSource): string {
  return `${kind}/${namespace}/${name}`;
}

export function parseSourceKey(text: string | undefined): CloneSource | undefined {
  const [, kind, namespace = "", name = ""] = SOURCE_KEY.exec(text ?? "") ?? [];
  return kind === undefined ? undefined : { kind: kind as CloneSource["kind"], namespace, name };
}

/** The clone source recorded on a target PVC. Tenants can write that annotation, so it proves no permission. */
export function recordedSource(claim: Claim): CloneSource | undefined {
  return ownsRecordedState(claim) ? parseSourceKey(annotationsOf(claim)[ANNOTATIONS.cloneSource]) : undefined;
}

/** The PVC or snapshot that the storage driver copies to create `object`, according to the spec of `object`. */
export function storageSource(object: Claim | Snapshot): CloneSource | undefined {
  const { namespace = "" } = object.metadata;
  if (object.kind === "VolumeSnapshot") {
    const name = object.spec.source?.persistentVolumeClaimName;
    return name === undefined ? undefined : { kind: "pvc", namespace, name };
  }
  const from = object.spec.dataSourceRef ?? object.spec.dataSource;
  if (from?.kind !== "PersistentVolumeClaim" && from?.kind !== "VolumeSnapshot") return undefined;
  return asSource({ kind: from.kind, metadata: { namespace: from.namespace ?? namespace, name: from.name } });
}

/** Converts a PVC, DataVolume or snapshot to a CloneSource. A DataVolume is treated as the PVC of the same name. */
export function asSource({ kind, metadata }: Pick<KubeObject, "kind" | "metadata">): CloneSource {
  return {
    kind: kind === "VolumeSnapshot" ? "snapshot" : "pvc",
    namespace: metadata.namespace ?? "",
    name: metadata.name,
  };
}

export function isSameSource(a: CloneSource | undefined, b: CloneSource | undefined): boolean {
  return a !== undefined && b !== undefined && sourceKey(a) === sourceKey(b);
}

export function describeSource({ kind, namespace, name }: CloneSource): string {
  return `${kind === "pvc" ? "PVC" : "VolumeSnapshot"} ${namespace}/${name}`;
}

/** The PVC or snapshot that a spec names directly, rather than through a DataSource. */
export function directSource({
  metadata,
  spec,
}: Pick<DataVolume | DataSource, "metadata" | "spec">): CloneSource | undefined {
  const kind = spec.source?.pvc === undefined ? "snapshot" : "pvc";
  const ref = spec.source?.[kind];
  return ref && { kind, namespace: ref.namespace || (metadata.namespace ?? ""), name: ref.name };
}

/** The DataSource that a spec refers to. */
export function referencedDataSource(object: DataVolume | DataSource): NamespacedName | undefined {
  const ref = object.kind === "DataVolume" ? object.spec.sourceRef : object.spec.source?.dataSource;
  return ref && { namespace: ref.namespace || (object.metadata.namespace ?? ""), name: ref.name };
}

/**
 * Finds the PVC or snapshot that a DataSource stands for. It reads specs only, because tenants can write a DataSource's
 * status.
 * @param referenced the DataSource that `dataSource` refers to, if it exists
 */
export function resolveDataSource(
  dataSource: DataSource,
  referenced: DataSource | undefined,
): CloneSource | Blocker<string> {
  const next = referencedDataSource(dataSource);
  if (next === undefined) return directSource(dataSource) ?? { reason: "NoSource", message: "No source PVC set" };
  const { namespace, name } = dataSource.metadata;
  if (next.namespace !== namespace) {
    return { reason: "CrossNamespaceReference", message: "A DataSource cannot refer to one in another namespace" };
  }
  if (next.name === name) return { reason: "SelfReference", message: "A DataSource cannot refer to itself" };
  if (referenced === undefined) return { reason: "NotFound", message: `DataSource ${next.name} not found` };
  if (referencedDataSource(referenced) === undefined) return resolveDataSource(referenced, undefined);
  return { reason: "MaxReferenceDepthReached", message: `DataSource ${next.name} refers to yet another DataSource` };
}

export function lookUpDataSource(dataSource: DataSource, lookup: Lookup): CloneSource | Blocker<string> {
  const next = referencedDataSource(dataSource);
  return resolveDataSource(dataSource, next && lookup.get("DataSource", next.namespace, next.name));
}
