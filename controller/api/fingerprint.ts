/**
 * A short hash that shows whether a value has changed since an object was made from it. The object itself cannot show that,
 * because admission webhooks and defaults change it.
 */
import { createHash } from "node:crypto";

/**
 * Hashes are stored in the cluster and must stay stable, so this ignores the order of keys, and unset fields, which a
 * later release may add.
 */
export function fingerprint(value: object): string {
  return createHash("sha256")
    .update(JSON.stringify(leaves(value, [])))
    .digest("hex")
    .slice(0, 16);
}

function leaves(value: unknown, path: readonly string[]): unknown[][] {
  if (typeof value !== "object" || value === null) return value ? [[...path, value]] : [];
  return Object.entries(value)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, part]) => leaves(part, [...path, key]));
}
