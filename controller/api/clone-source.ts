/**
 * What a clone copies, and how a DataVolume or a DataSource leads to it.
 */
import type { DataSource, DataVolume, NamespacedName } from "./cdi.ts";
import type { Lookup } from "./kinds.ts";
import type { Claim } from "./kube.ts";
import { ANNOTATIONS } from "./names.ts";

export interface CloneSource extends NamespacedName {
  readonly kind: "pvc" | "snapshot";
}

/** Why a step cannot continue, for a condition. */
export interface Blocker {
  readonly reason: string;
  readonly message: string;
}

/** What the admission webhook has authorised. It is only ever built from a verified signature. */
export interface CloneGrant {
  readonly namespace: string;
  /** Absent: any source in the namespace. Given for a DataSource that named no source yet. */
  readonly source?: CloneSource;
}

/** In the webhook's refusal, as in CDI's. */
export const CLONE_DENIED = "has insufficient permissions in clone source namespace";

const SOURCE_KEY = /^(pvc|snapshot)\/([a-z0-9-]{1,63})\/([a-z0-9.-]{1,253})$/;

export function sourceKey({ kind, namespace, name }: CloneSource): string {
  return `${kind}/${namespace}/${name}`;
}

export function parseSourceKey(text: string | undefined): CloneSource | undefined {
  const [, kind, namespace = "", name = ""] = SOURCE_KEY.exec(text ?? "") ?? [];
  return kind === undefined ? undefined : { kind: kind as CloneSource["kind"], namespace, name };
}

/** The source that a target PVC records. Tenants can write it, so it proves no permission. */
export function recordedSource({ metadata }: Claim): CloneSource | undefined {
  return parseSourceKey(metadata.annotations?.[ANNOTATIONS.cloneSource]);
}

export function describeSource({ kind, namespace, name }: CloneSource): string {
  return `${kind === "pvc" ? "PVC" : "VolumeSnapshot"} ${namespace}/${name}`;
}

export function covers(grant: CloneGrant | undefined, source: CloneSource): boolean {
  if (grant?.namespace !== source.namespace) return false;
  return grant.source === undefined || sourceKey(grant.source) === sourceKey(source);
}

/** The PVC or snapshot that a spec names itself. */
export function directSource({ metadata, spec }: DataVolume | DataSource): CloneSource | undefined {
  const kind = spec.source?.pvc === undefined ? "snapshot" : "pvc";
  const place = spec.source?.[kind];
  return place && { kind, namespace: place.namespace || (metadata.namespace ?? ""), name: place.name };
}

/** The DataSource that a spec refers to. */
export function referencedDataSource(object: DataVolume | DataSource): NamespacedName | undefined {
  const place = object.kind === "DataVolume" ? object.spec.sourceRef : object.spec.source?.dataSource;
  return place && { namespace: place.namespace || (object.metadata.namespace ?? ""), name: place.name };
}

/**
 * Reads specs only, because tenants can write a DataSource's status.
 * @param referenced the DataSource that this one refers to, if it exists
 */
export function resolveDataSource(dataSource: DataSource, referenced: DataSource | undefined): CloneSource | Blocker {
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

export function lookUpDataSource(dataSource: DataSource, lookup: Lookup): CloneSource | Blocker {
  const next = referencedDataSource(dataSource);
  return resolveDataSource(dataSource, next && lookup.get("DataSource", next.namespace, next.name));
}
