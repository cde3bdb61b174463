/**
 * Asks the API server whether a user may do something.
 */
import type { CloneGrant } from "../api/clone-source.ts";
import { ACCESS_REVIEW } from "../api/kinds.ts";
import type { KubeObject } from "../api/kube.ts";
import { GROUP } from "../api/names.ts";
import type { ApiClient } from "./api-client.ts";

export interface UserInfo {
  readonly username: string;
  readonly uid?: string;
  readonly groups?: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
}

export interface Permission {
  readonly namespace: string;
  readonly group?: string;
  readonly resource: string;
  readonly subresource?: string;
  /** Absent: for every name. */
  readonly name?: string | undefined;
}

export async function mayCreate(
  client: Pick<ApiClient, "create">,
  { username, uid, groups, extra }: UserInfo,
  what: Permission,
): Promise<boolean> {
  const { apiVersion, kind } = ACCESS_REVIEW;
  const spec = { user: username, uid, groups, extra, resourceAttributes: { verb: "create", ...what } };
  const review = await client.create({ apiVersion, kind, metadata: { name: "" }, spec } as KubeObject);
  return (review as { readonly status?: { readonly allowed?: unknown } }).status?.allowed === true;
}

/** @param source undefined: any source in the namespace */
export async function mayClone(
  client: Pick<ApiClient, "create">,
  user: UserInfo,
  { namespace, source }: Pick<CloneGrant, "namespace" | "source">,
): Promise<boolean> {
  const may = async (what: Omit<Permission, "namespace">): Promise<boolean> =>
    await mayCreate(client, user, { namespace, name: source?.name, ...what });
  if (await may({ group: GROUP, resource: "datavolumes", subresource: "source" })) return true;
  // Whoever can mount the source can read it anyway. A snapshot has to be restored first.
  return (
    (await may({ resource: "pods" })) && (source?.kind === "pvc" || (await may({ resource: "persistentvolumeclaims" })))
  );
}

const ACCOUNT_PREFIX = "system:serviceaccount:";

/** A service account of another namespace, which may be acting on what a tenant wrote. */
export function isForeignAccount({ username }: UserInfo, namespace: string | undefined): boolean {
  return username.startsWith(ACCOUNT_PREFIX) && !username.startsWith(`${ACCOUNT_PREFIX}${namespace}:`);
}

export function serviceAccount(namespace: string | undefined, name?: string): UserInfo {
  const groups = ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"];
  return { username: `${ACCOUNT_PREFIX}${namespace}:${name || "default"}`, groups };
}
