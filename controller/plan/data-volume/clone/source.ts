/**
 * Finds a clone's source, and checks that the clone may read it. Permission comes first, so that no
 * message reveals the state of a PVC or snapshot in another namespace.
 */
import type { ContentType, DataVolume } from "../../../api/cdi.ts";
import {
  describeSource,
  directSource,
  isSameSource,
  referencedDataSource,
  lookUpDataSource,
  type Blocker,
  type CloneGrant,
  type CloneSource,
} from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim, Pod, Snapshot, SnapshotContent, Volume, VolumeMode } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { endTime, hasEnded, writtenClaims } from "../../../api/pods.ts";
import { bindRestoredClaim } from "../../common/binding-pod.ts";
import { claimProblem, diskState, isPopulated } from "../../common/claim-state.ts";
import { snapshotNotReady } from "../../common/snapshots.ts";
import { claimBlocker } from "../../common/helper-objects.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { RENEWAL, checkPermission, unauthorized } from "./permission.ts";

/** The retry interval for changes that do not requeue a clone, such as those of a VolumeSnapshotContent. */
export const SOURCE_RETRY_MS = 10_000;

export interface ClaimSource extends CloneSource {
  readonly kind: "pvc";
  readonly object: Claim;
  readonly volume: Volume | undefined;
}

export interface SnapshotSource extends CloneSource {
  readonly kind: "snapshot";
  readonly object: Snapshot;
  readonly content: SnapshotContent;
}

export type FoundSource = ClaimSource | SnapshotSource;

export function withoutSource(message: string): Blocker {
  return { reason: "CloneWithoutSource", message };
}

/**
 * The source that the spec names directly, or else the source in the grant: what the DataSource pointed to when the
 * grant was signed, even if it has changed since.
 */
export function fixedSource(dataVolume: DataVolume, grant: CloneGrant | undefined): CloneSource | undefined {
  return directSource(dataVolume) ?? grant?.source;
}

/** The PVC or snapshot that a DataVolume asks to clone, or why it cannot be determined. */
export function requestedSource(dataVolume: DataVolume, observed: ObservedDataVolume): CloneSource | Blocker {
  const { lookup, grant } = observed;
  const named = fixedSource(dataVolume, grant);
  if (named !== undefined) return named;
  const { namespace = "", name = "" } = referencedDataSource(dataVolume) ?? {};
  const dataSource = lookup.get("DataSource", namespace, name);
  const resolved = dataSource && lookUpDataSource(dataSource, lookup);
  if (resolved !== undefined && !("reason" in resolved)) return resolved;
  if (namespace !== observed.namespace && grant?.namespace !== namespace) return unauthorized(namespace);
  const state = resolved === undefined ? "does not exist" : `is not ready: ${resolved.message}`;
  return withoutSource(`DataSource ${namespace}/${name} ${state}`);
}

export function findSource(source: CloneSource, observed: ObservedDataVolume): FoundSource | Blocker {
  const { lookup } = observed;
  const { kind, namespace, name } = source;
  const denied = checkPermission(source, observed);
  if (denied !== undefined) return denied;
  const renewal = observed.grant === undefined ? undefined : movedRemedy(source, observed);
  const missing = withoutSource(
    `The source ${kind} ${name} doesn't exist in namespace ${namespace}: the clone starts when it does${renewal ? `. ${renewal}` : ""}`,
  );
  if (kind === "pvc") {
    const object = lookup.get("PersistentVolumeClaim", namespace, name);
    if (object !== undefined) return claimSource(object, lookup);
    if (namespace !== observed.namespace || name !== observed.name) return missing;
    return withoutSource(
      `A DataVolume cannot clone itself: ${describeSource(source)} is its own target. Create it again with another name or source`,
    );
  }

  const object = lookup.get("VolumeSnapshot", namespace, name);
  return object === undefined ? missing : snapshotSource(object, lookup);
}

export function snapshotSource(object: Snapshot, lookup: Lookup): SnapshotSource | Blocker {
  const { namespace = "", name } = object.metadata;
  const content = lookup.get("VolumeSnapshotContent", undefined, object.status?.boundVolumeSnapshotContentName ?? "");
  if (object.status?.readyToUse !== true || content === undefined)
    return snapshotNotReady(
      object,
      "The clone starts when it is. If it has failed, create a DataVolume from another source",
    );
  return { kind: "snapshot", namespace, name, object, content };
}

/** How to get the current source of the DataVolume's DataSource; undefined unless that differs from `source`. */
export function movedRemedy(
  source: CloneSource,
  { dataVolume, grant, lookup }: ObservedDataVolume,
): string | undefined {
  const ref = dataVolume && referencedDataSource(dataVolume);
  const dataSource = ref && lookup.get("DataSource", ref.namespace, ref.name);
  const current = dataSource && lookUpDataSource(dataSource, lookup);
  if (current === undefined || "reason" in current || isSameSource(current, source)) return undefined;
  const step = grant === undefined ? "create the DataVolume again" : `a user with that permission can ${RENEWAL}`;
  return `To clone the DataSource's current source, ${step}`;
}

export function claimSource(object: Claim, lookup: Lookup): ClaimSource {
  const { namespace = "", name } = object.metadata;
  return {
    kind: "pvc",
    namespace,
    name,
    object,
    volume: lookup.get("PersistentVolume", undefined, object.spec.volumeName ?? ""),
  };
}

/**
 * Makes the clone wait for a source that is unbound or still being filled, which would be copied half written.
 * @param isNeeded whether the clone needs the data now. If so, a source that was restored from a snapshot or backup and
 *   waits for a first consumer gets a pod to bind it, although that pod then decides its node.
 */
export function waitForDisk(draft: DataVolumeDraft, source: ClaimSource, isNeeded: boolean): Blocker | undefined {
  const { object } = source;
  const { lookup } = draft.observed;
  const isBound = object.status?.phase === "Bound";
  if (isBound && isPopulated(object, lookup)) return undefined;
  const state = isBound || diskState(object, lookup) === "unfinished" ? "populated" : "bound";
  const message = `The source ${describeSource(source)} is not ${state} yet. ${sourceRemedy(source, draft.observed)}`;
  return (
    (isNeeded ? bindRestoredClaim(draft, object, draft.observed) : undefined) ?? {
      reason: "ImportPVCNotReady",
      message,
    }
  );
}

function sourceRemedy({ namespace, name, object }: ClaimSource, { lookup, cluster }: ObservedDataVolume): string {
  if (lookup.get("DataVolume", namespace, name) !== undefined) return "Its DataVolume says what it waits for";
  const trouble = claimProblem(object);
  if (trouble !== undefined && diskState(object, lookup) !== "unfinished") return `It reports: ${trouble}`;
  return trouble === undefined
    ? (claimBlocker(object, cluster)?.message ?? "See its events. If it waits for a consumer, start a pod that uses it")
    : `Repair or replace it (replacing destroys all data on it): ${trouble}`;
}

/**
 * Makes the clone wait while a pod may write the source. Pods that only read it are allowed.
 * @param copying the pods of a copy in progress. A writer that has ended since their creation also counts, because it
 *   may have come and gone between two plans.
 */
export function checkNoWriter(
  source: ClaimSource,
  { lookup, now }: ObservedDataVolume,
  copying: readonly Pod[] = [],
): Blocker | undefined {
  const start = Math.min(...copying.map(({ metadata }) => Date.parse(metadata.creationTimestamp ?? "")));
  const overlaps = (pod: Pod): boolean => {
    // Ignore an end time in the future: a node whose clock is ahead must not stop every later copy.
    const end = Date.parse(endTime(pod) ?? "");
    return Date.parse(pod.metadata.creationTimestamp ?? "") >= start || (end > start && end <= now.getTime());
  };
  const writer = lookup
    .podsMounting(source.object)
    .find((pod) => writtenClaims(pod).includes(source.name) && (!hasEnded(pod) || overlaps(pod)));
  if (writer === undefined) return undefined;
  const user = `pod ${source.namespace}/${writer.metadata.name} using PersistentVolumeClaim ${source.name}`;
  return { reason: "CloneSourceInUse", message: `${user}: the clone continues when that pod has ended` };
}

/**
 * Makes the clone wait if its source is terminating, since a new pod or PVC that needs the source would never start.
 */
export function checkNotDeleted(source: FoundSource): Blocker | undefined {
  return isTerminating(source.object)
    ? withoutSource(`The source ${describeSource(source)} is being deleted`)
    : undefined;
}

export function volumeModeOf(source: FoundSource): VolumeMode | undefined {
  if (source.kind === "pvc") return source.object.spec.volumeMode ?? "Filesystem";
  const noted = annotationsOf(source.object)[ANNOTATIONS.sourceVolumeMode];
  return source.content.spec.sourceVolumeMode ?? (noted === "Block" || noted === "Filesystem" ? noted : undefined);
}

export function contentOf(claim: Claim): ContentType {
  return annotationsOf(claim)[ANNOTATIONS.contentType] === "archive" ? "archive" : "kubevirt";
}
