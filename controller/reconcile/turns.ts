/**
 * Counts the importers that hold a turn under --max-imports, and shares free turns among namespaces.
 */
import type { Action } from "../api/action.ts";
import type { Pod } from "../api/kube.ts";
import { isWorker } from "../api/pods.ts";
import { ageMs } from "../api/time.ts";
import type { ClusterCache } from "../kube/cache.ts";
import type { WorkerCounts } from "../plan/common/cluster-facts.ts";
import { workerStatus } from "../plan/common/pod/running-state.ts";
import { workerNameOf } from "../plan/data-volume/worker/object-name.ts";

/** A worker that has not started by then gives up its turn. */
const STUCK_AFTER_MS = 120_000;

/** Waiting imports ask every five seconds. */
const WAITING_MS = 7000;

export class Turns {
  readonly #cache: ClusterCache;
  readonly #now: () => number;
  /** Pods whose creation is under way. */
  readonly #reserved = new Set<Pod>();
  /** By namespace: when it last asked for a turn without getting one. */
  readonly #askedAt = new Map<string, number>();

  constructor(cache: ClusterCache, now: () => number) {
    this.#cache = cache;
    this.#now = now;
  }

  get counts(): WorkerCounts {
    const { pods } = this.#cache;
    const known = [...pods.counts("workerNode").keys()]
      .flatMap((node) => pods.by("workerNode", node))
      .filter((pod) => this.#holdsTurn(pod));
    const holders = [
      ...known,
      ...[...this.#reserved].filter(({ metadata }) => pods.get(metadata.namespace, metadata.name) === undefined),
    ];
    const byNamespace = countBy(holders, ({ metadata }) => metadata.namespace);
    const yields = (namespace: string): boolean => {
      const now = this.#now();
      for (const [other, at] of this.#askedAt) if (now - at > WAITING_MS) this.#askedAt.delete(other);
      this.#askedAt.set(namespace, now);
      // Of namespaces with equally many, the one that has waited longest comes first in the map.
      const [first] = [...this.#askedAt.keys()].sort((a, b) => (byNamespace.get(a) ?? 0) - (byNamespace.get(b) ?? 0));
      return first !== namespace;
    };
    return { total: holders.length, byNode: countBy(holders, ({ spec }) => spec.nodeName), yields };
  }

  /** Holds turns for the importers that a plan creates. Call it before any other plan is made. @returns the release */
  reserve(actions: readonly Action[]): () => void {
    const pods = actions
      .flatMap((action) => (action.do === "create" && action.object.kind === "Pod" ? [action.object as Pod] : []))
      .filter(isWorker);
    for (const pod of pods) {
      this.#reserved.add(pod);
      this.#askedAt.delete(pod.metadata.namespace ?? "");
    }
    return () => pods.forEach((pod) => this.#reserved.delete(pod));
  }

  /** Anybody can label a pod, or ask for a worker that cannot start. */
  #holdsTurn(pod: Pod): boolean {
    const [claim] = this.#cache.claims.by("uid", pod.metadata.ownerReferences?.[0]?.uid ?? "");
    if (claim === undefined || claim.metadata.namespace !== pod.metadata.namespace) return false;
    if (workerNameOf(claim) !== pod.metadata.name) return false;
    const status = workerStatus(pod);
    if (status?.state?.running !== undefined) return true;
    return (status?.restartCount ?? 0) === 0 && ageMs(pod, new Date(this.#now())) < STUCK_AFTER_MS;
  }
}

function countBy(pods: readonly Pod[], key: (pod: Pod) => string | undefined): ReadonlyMap<string, number> {
  return new Map([...Map.groupBy(pods, (pod) => key(pod) ?? "")].map(([name, { length }]) => [name, length]));
}
