/**
 * Runs a plan's actions in order and stops at the first failure. Responses go into the cache at once, so that the next
 * plan sees them.
 */
import type { Action, Change } from "../api/action.ts";
import { defined } from "../api/defined.ts";
import { isCachedKind, kindOf } from "../api/kinds.ts";
import type { Claim, KubeObject, Pod } from "../api/kube.ts";
import { ANNOTATIONS } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { ApiError } from "../kube/api-error.ts";
import type { ClusterCache } from "../kube/cache.ts";
import type { EventWriter } from "../kube/event-writer.ts";
import { DATA_KINDS } from "../plan/common/action-list.ts";
import { isRejectionOf, subjectOf, type Rejection } from "../plan/common/rejection.ts";
import { avoidCordonedNode } from "./cordoned-nodes.ts";
import { createPod } from "./cpu-limit.ts";
import { selectScratchNode } from "./scratch-node.ts";
import type { WorkerSecrets } from "./worker-secrets.ts";

export interface ExecutorOptions {
  readonly client: ApiClient;
  readonly cache: ClusterCache;
  readonly events: Pick<EventWriter, "write">;
  /** Needed by plans that issue certificates. */
  readonly secrets?: Pick<WorkerSecrets, "issue">;
}

export type Execution =
  /** @param requeueAfterMs the shortest requeue delay in the plan */
  | { readonly end: "done"; readonly requeueAfterMs: number | undefined }
  /** A precondition failed, so the key must be planned again. */
  | { readonly end: "outdated" }
  | { readonly end: "rejected"; readonly rejection: Rejection }
  | { readonly end: "failed"; readonly error: unknown };

/** The rejection reason for a request in a namespace that is being deleted. That is routine, so it is not logged. */
export const NAMESPACE_TERMINATING = "NamespaceTerminating";

/** resourceVersions by UID. */
type Versions = Map<string, string | undefined>;

/**
 * @param actions planned from the cache as it is now
 * @param refused a recent rejection; execution stops at the rejected action without sending it again
 */
export async function execute(
  actions: readonly Action[],
  options: ExecutorOptions,
  refused?: Rejection,
): Promise<Execution> {
  let requeueAfterMs: number | undefined;
  const versions = requiredVersions(actions, options.cache);
  if (versions === undefined) return { end: "outdated" };
  for (const [index, action] of actions.entries()) {
    if (action.do === "requeue") {
      requeueAfterMs = Math.min(requeueAfterMs ?? Infinity, action.afterMs);
    } else if (action.do === "event") {
      if (!options.cache.isNamespaceTerminating(action.on.metadata.namespace))
        await options.events.write(action, index);
    } else {
      if (refused !== undefined && isRejectionOf(refused, action)) return { end: "rejected", rejection: refused };
      try {
        const conflict = await change(action, options, versions);
        if (conflict !== undefined) return { end: "rejected", rejection: conflict };
      } catch (error) {
        return classifyError(error, action);
      }
    }
  }
  return { end: "done", requeueAfterMs };
}

/** @returns a rejection that we detected ourselves, as opposed to the API server */
async function change(action: Change, options: ExecutorOptions, versions: Versions): Promise<Rejection | undefined> {
  const { client, cache } = options;
  if ("metadata" in action.object && cache.isNamespaceTerminating(action.object.metadata.namespace)) {
    const message = `namespace ${action.object.metadata.namespace} is being deleted`;
    return { ...subjectOf(action), reason: NAMESPACE_TERMINATING, message };
  }
  if (action.do === "create") return await create(action.object, options);
  if (action.do === "issue") {
    if (options.secrets === undefined) throw new Error("this executor cannot issue certificates");
    await options.secrets.issue(action.object, action.identity);
  } else if (action.do === "delete") {
    await remove(action, client, cache);
  } else {
    const { object, patch, uid, subresource } = action;
    const patched = await client.patch(object, patch, { uid, resourceVersion: versions.get(uid) }, subresource);
    if (versions.has(uid)) versions.set(uid, patched.metadata.resourceVersion);
    cache.apply(patched);
  }
  return undefined;
}

/**
 * The resourceVersions that the plan's patches take as preconditions. Besides the patches that specify a version, two
 * kinds get the cached one:
 * - A patch of the pod phase annotation, since a stale patch could overwrite a later phase with an earlier one.
 * - A status patch, since the API server ignores its UID and could apply it to a new object of the same name.
 * @returns undefined if the object of such a patch has been deleted
 */
function requiredVersions(actions: readonly Action[], cache: ClusterCache): Versions | undefined {
  const versions: Versions = new Map();
  for (const action of actions) {
    if (action.do !== "patch" || versions.has(action.uid)) continue;
    const { object, uid, patch, resourceVersion, subresource } = action;
    const { annotations } = (patch["metadata"] ?? {}) as { readonly annotations?: object };
    if (resourceVersion !== undefined) versions.set(uid, resourceVersion);
    else if (isCachedKind(object.kind) && (subresource !== undefined || ANNOTATIONS.podPhase in (annotations ?? {}))) {
      const found = cache.get(object.kind, object.namespace, object.name);
      if (found?.metadata.uid !== uid) return undefined;
      versions.set(uid, found.metadata.resourceVersion);
    }
  }
  return versions;
}

/**
 * Creates an object. Names are deterministic, so it may already exist without being cached. That counts as success if
 * it has the expected owners, as after an earlier pass, and as a rejection otherwise.
 */
async function create(object: KubeObject, { client, cache }: ExecutorOptions): Promise<Rejection | undefined> {
  let placed = object;
  if (object.kind === "Pod") placed = await avoidCordonedNode(object as Pod, client, cache);
  if (object.kind === "PersistentVolumeClaim") placed = await selectScratchNode(object as Claim, client, cache);
  try {
    cache.apply(await (object.kind === "Pod" ? createPod(placed as Pod, client, cache) : client.create(placed)));
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError && error.alreadyExists)) throw error;
  }
  const { kind, metadata } = object;
  const found = await client.get(kindOf(object), metadata.name, metadata.namespace);
  cache.apply(found);
  if (isOfSameOwner(found, object)) return undefined;
  const remedy = DATA_KINDS.includes(kind) ? "it may hold a disk, so import under another name" : "delete it";
  const message = `${kind} ${metadata.name} exists and does not belong to this import: ${remedy}`;
  return { do: "create", kind, name: metadata.name, reason: "AlreadyExists", message };
}

/** Whether the existing object has every owner that the new one would. */
function isOfSameOwner(found: KubeObject, { metadata: { ownerReferences = [] } }: KubeObject): boolean {
  const owners = (found.metadata.ownerReferences ?? []).map(({ uid }) => uid);
  return ownerReferences.every(({ uid }) => owners.includes(uid));
}

async function remove(action: Extract<Action, { do: "delete" }>, client: ApiClient, cache: ClusterCache) {
  const { object, uid } = action;
  const { apiVersion, kind, namespace, name } = object;
  const gone: KubeObject = { apiVersion, kind, metadata: { name, uid, ...defined({ namespace }) } };
  try {
    const left = await client.delete(object, { uid });
    if (left === undefined) cache.forget(gone);
    else cache.apply(left);
  } catch (error) {
    // A conflict means that another object has the name now.
    if (!(error instanceof ApiError && (error.isNotFound || error.isConflict))) throw error;
    cache.forget(gone);
  }
}

function classifyError(error: unknown, action: Change): Execution {
  if (!(error instanceof ApiError)) return { end: "failed", error };
  if (error.isConflict || error.isNotFound) return { end: "outdated" };
  if (!error.isRefusal) return { end: "failed", error };
  const { reason, message } = error;
  return { end: "rejected", rejection: { ...subjectOf(action), reason, message } };
}
