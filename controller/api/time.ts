import type { KubeObject } from "./kube.ts";

/** Formats a time to the second, as in conditions, events and metadata. Leases use microseconds instead. */
export function formatTime(time: Date): string {
  return time.toISOString().replace(/\.\d+Z$/, "Z");
}

/** The time since the object was created; 0 if it has no creation time. */
export function ageMs({ metadata: { creationTimestamp } }: KubeObject, now: Date): number {
  const created = Date.parse(creationTimestamp ?? "");
  return Number.isNaN(created) ? 0 : now.getTime() - created;
}

/** An unknown time counts as infinitely long ago. */
export function sinceMs(time: string | undefined, now: Date): number {
  const at = Date.parse(time ?? "");
  return Number.isNaN(at) ? Number.MAX_SAFE_INTEGER : now.getTime() - at;
}

/** False if either object has no creation time. */
export function isOlder(a: KubeObject, b: KubeObject): boolean {
  return Date.parse(a.metadata.creationTimestamp ?? "") < Date.parse(b.metadata.creationTimestamp ?? "");
}
