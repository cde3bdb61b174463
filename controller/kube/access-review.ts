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
  /** If absent, the permission must hold for objects of any name. */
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

/** Whether the user may clone `source`. If `source` is undefined, the permission must cover the whole namespace. */
export async function mayClone(
  client: Pick<ApiClient, "create">,
  user: UserInfo,
  { namespace, source }: Pick<CloneGrant, "namespace" | "source">,
): Promise<boolean> {
  const may = async (what: Omit<Permission, "namespace">): Promise<boolean> =>
    await mayCreate(client, user, { namespace, name: source?.name, ...what });
  if (await may({ group: GROUP, resource: "datavolumes", subresource: "source" })) return true;
  // A user who can create pods can mount a source PVC and read it anyway. To read a snapshot that way, the user must
  // also be able to create a PVC from it.
  return (
    (await may({ resource: "pods" })) && (source?.kind === "pvc" || (await may({ resource: "persistentvolumeclaims" })))
  );
}

const ACCOUNT_PREFIX = "system:serviceaccount:";

/**
 * Whether the user is a service account of another namespace. Such an account, for example a backup tool's, may be
 * submitting an object that a tenant wrote.
 */
export function isForeignAccount({ username }: UserInfo, namespace: string | undefined): boolean {
  return username.startsWith(ACCOUNT_PREFIX) && !username.startsWith(`${ACCOUNT_PREFIX}${namespace}:`);
}

export function serviceAccount(namespace: string | undefined, name?: string): UserInfo {
  const groups = ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"];
  return { username: `${ACCOUNT_PREFIX}${namespace}:${name || "default"}`, groups };
}
