/**
 * Before a plan that could destroy a disk is executed, its objects are fetched from the API server and the plan is made
 * again. Each kind has its own watch, so the cache can show a combination of objects that never existed. A write's
 * precondition cannot catch that, since it covers only the object that is written.
 */
import type { Action } from "../api/action.ts";
import { CACHED_KINDS, type CachedKind } from "../api/kinds.ts";
import type { Claim, Pod } from "../api/kube.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS } from "../api/names.ts";
import { writtenClaims } from "../api/pods.ts";
import type { ApiClient } from "../kube/api-client.ts";
import type { ClusterCache } from "../kube/cache.ts";
import { trim } from "../kube/trim.ts";
import { DATA_KINDS } from "../plan/common/action-list.ts";
import type { ParsedKey } from "./keys.ts";

interface RereadOptions {
  readonly client: Pick<ApiClient, "find" | "list">;
  readonly cache: ClusterCache;
}

/**
 * The kinds to reread for a cron: its imports, and the objects in its namespace that may keep an import from being
 * deleted.
 */
const CRON_KINDS: readonly CachedKind[] = [
  "DataImportCron",
  "DataSource",
  "Pod",
  "VolumeSnapshot",
  "PersistentVolumeClaim",
  "DataVolume",
];

/** Whether an action deletes a user's disk, writes it, or gives it an owner that it is deleted with. */
export function risksData(parsed: ParsedKey, actions: readonly Action[]): boolean {
  if (parsed.of === "cron") return actions.some((one) => one.do === "delete" && DATA_KINDS.includes(one.object.kind));
  return parsed.of === "import" && actions.some((action) => risksClaim(action, parsed.name));
}

function risksClaim(action: Action, name: string): boolean {
  if (action.do === "create") {
    const { object } = action;
    if (object.kind === "Pod") return writtenClaims(object as Pod).includes(name);
    // Creating a PVC that may bind to an existing PV (it names one, or lists candidates in an annotation) is a risk
    // too. The PVC gets an owner, and deleting that owner would delete the disk on the PV.
    const volume = (object as Claim).spec?.volumeName ?? annotationsOf(object)[ANNOTATIONS.volumeList];
    return object.kind === "PersistentVolumeClaim" && volume !== undefined;
  }
  if (action.do !== "patch" && action.do !== "delete") return false;
  if (action.object.kind !== "PersistentVolumeClaim" || action.object.name !== name) return false;
  return action.do === "delete" || Object.hasOwn(action.patch["metadata"] ?? {}, "ownerReferences");
}

/** Brings the cache up to date for one key. */
export async function reread(parsed: ParsedKey, { client, cache }: RereadOptions): Promise<void> {
  if (parsed.of !== "cron" && parsed.of !== "import") return;
  const { namespace, name } = parsed;
  if (parsed.of === "cron") {
    for (const kind of CRON_KINDS) {
      // Snapshots are optional, and their CRD may be missing.
      if (kind === "VolumeSnapshot" && cache.snapshots.size === 0) continue;
      const { items, resourceVersion } = await client.list(CACHED_KINDS[kind], { namespace }, (one) => trim(kind, one));
      cache.replace(kind, items, resourceVersion, namespace);
    }
    return;
  }
  // The order matters. Deleting a DataVolume with --cascade=orphan first sets its deletionTimestamp, and then removes
  // the PVC's owner reference. Reading the DataVolume last ensures that if the PVC has lost its owner that way, we also
  // see that the DataVolume is being deleted.
  for (const kind of ["PersistentVolumeClaim", "DataVolume"] as const) {
    const cached = cache.get(kind, namespace, name);
    const found = await client.find(CACHED_KINDS[kind], name, namespace);
    if (found !== undefined) cache.apply(found);
    else if (cached !== undefined) cache.forget(cached);
  }
}
