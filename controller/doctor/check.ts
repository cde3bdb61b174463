/**
 * What the checks of a cluster share.
 */
import type { Kind } from "../api/kinds.ts";
import type { KubeObject } from "../api/kube.ts";
import type { ApiClient, ListOptions } from "../kube/api-client.ts";
import { ApiError } from "../kube/api-error.ts";

export interface Check {
  readonly name: string;
  readonly found: string;
  /** Set if the check found a problem. */
  readonly remedy?: string | undefined;
}

export type Client = Pick<ApiClient, "list" | "find" | "dryRun">;

const MAX_NAMES = 10;

/** Returns an empty list if the kind's CRD is not installed. */
export async function listAll<T extends KubeObject>(
  client: Client,
  kind: Kind,
  options: ListOptions = {},
): Promise<readonly T[]> {
  try {
    return (await client.list(kind, options)).items as readonly T[];
  } catch (error) {
    if (error instanceof ApiError && error.isNotFound) return [];
    throw error;
  }
}

export function namesOf(objects: readonly KubeObject[]): string {
  const names = objects
    .slice(0, MAX_NAMES)
    .map(({ metadata: { namespace, name } }) => (namespace === undefined ? name : `${namespace}/${name}`));
  return objects.length > MAX_NAMES ? `${names.join(", ")} and ${objects.length - MAX_NAMES} more` : names.join(", ");
}

/** Reports a 403 as a check, and throws any other error. */
export function notPermitted(error: unknown): readonly Check[] {
  if (!(error instanceof ApiError && error.status === 403)) throw error;
  return [{ name: "not checked", found: error.message, remedy: "Run this as a cluster administrator" }];
}
