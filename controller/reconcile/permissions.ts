/**
 * Finds out for planners what is permitted across namespaces. That takes signature checks and API calls, which planners
 * cannot make themselves.
 */
import type { DataVolume } from "../api/cdi.ts";
import type { CloneSource, Blocker, CloneGrant } from "../api/clone-source.ts";
import type { Lookup } from "../api/kinds.ts";
import type { KubeObject, Claim } from "../api/kube.ts";
import { mayClone, serviceAccount } from "../kube/access-review.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { verifyGrant } from "../pki/clone-grants.ts";
import type { Keyring } from "../pki/keyring.ts";
import { hasFinishedTarget } from "../plan/common/claim-state.ts";

export interface PermissionsOptions {
  readonly client: Pick<ApiClient, "create">;
  readonly cache: Lookup;
  readonly keyring: Pick<Keyring, "keys">;
  readonly now: () => number;
}

/**
 * Returns the DataVolume's verified grant. A grant that was already used for an earlier target PVC is valid for the
 * current PVC only if the grant's user may still clone the source.
 */
export async function grantOf(
  dataVolume: DataVolume,
  target: Claim | undefined,
  { client, cache, keyring, now }: PermissionsOptions,
): Promise<CloneGrant | undefined> {
  const state = await verifyGrant(dataVolume, keyring.keys.verifyingKey, new Date(now()));
  if (state === undefined) return undefined;
  const { grant: signed, used: usedFor } = state;
  const { user = serviceAccount(dataVolume.metadata.namespace, dataVolume.spec.serviceAccountName), ...grant } = signed;
  const isSpent =
    usedFor !== undefined && usedFor !== target?.metadata.uid && !hasFinishedTarget({ target, lookup: cache });
  if (!isSpent) return { ...grant, usedFor };
  return (await mayClone(client, user, grant)) ? grant : { ...grant, usedFor, holder: user.username };
}

/**
 * Whether the status of a DataSource or DataImportCron may show the state of its source. Without this check, a tenant
 * could learn from that status which objects exist in other namespaces.
 */
export async function mayObserve(
  { metadata }: KubeObject,
  account: string | undefined,
  source: CloneSource | Blocker<string> | undefined,
  { client }: PermissionsOptions,
): Promise<boolean> {
  if (source === undefined || "reason" in source || source.namespace === metadata.namespace) return true;
  return await mayClone(client, serviceAccount(metadata.namespace, account), { namespace: source.namespace, source });
}
