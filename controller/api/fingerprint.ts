/**
 * A short hash of the settings that an object was built from, which later shows whether they have changed. Comparing
 * them with the object would not work, because admission webhooks and API defaults modify the object.
 */
import { createHash } from "node:crypto";

/**
 * Ignores the order of keys, and unset fields. Hashes are stored in the cluster, so they must stay the same when a
 * later release adds an optional field.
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
