/**
 * Asks the API server whether a user may do something.
 */
import { ACCESS_REVIEW } from "../api/kinds.ts";
import type { KubeObject } from "../api/kube.ts";
import type { ApiClient } from "../kube/api-client.ts";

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
