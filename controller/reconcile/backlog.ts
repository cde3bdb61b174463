/**
 * Counts unscheduled workers per namespace, to hold back new imports. More pods than can be scheduled only slow
 * everything down: kube-controller-manager lists all pods of a namespace for each deleted PVC, and lists, watches and
 * the API server's memory grow with them.
 */
import type { ClusterCache } from "../kube/cache.ts";

/** Per namespace. Half as many leave the cluster idle at times, and more are no faster. */
const MAX_UNSCHEDULED = 64;
/** A worker that has waited longer is unlikely to be scheduled soon, and no longer counts. */
const MAX_AGE_MS = 30_000;
const RECOUNT_MS = 100;

export class Backlog {
  readonly #cache: ClusterCache;
  readonly #now: () => number;
  #countedAt = -Infinity;
  /** Unscheduled workers, by namespace. */
  #waiting = new Map<string, number>();

  constructor(cache: ClusterCache, now: () => number) {
    this.#cache = cache;
    this.#now = now;
  }

  /** True while no new import should start in the namespace. */
  isFull(namespace: string): boolean {
    const now = this.#now();
    if (now >= this.#countedAt + RECOUNT_MS) {
      this.#countedAt = now;
      this.#waiting = this.#count(now);
    }
    return (this.#waiting.get(namespace) ?? 0) >= MAX_UNSCHEDULED;
  }

  #count(now: number): Map<string, number> {
    const waiting = new Map<string, number>();
    for (const { metadata } of this.#cache.pods.by("workerNode", "")) {
      const { namespace = "", creationTimestamp = "" } = metadata;
      const isRecent = now - Date.parse(creationTimestamp) < MAX_AGE_MS;
      if (isRecent) waiting.set(namespace, (waiting.get(namespace) ?? 0) + 1);
    }
    return waiting;
  }
}
