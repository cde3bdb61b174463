/**
 * Enforces --max-imports and --max-clones. A turn is one of the slots that these limits allow. This counts the imports
 * and clones that hold a turn, and shares the free turns among namespaces.
 */
import type { Action } from "../api/action.ts";
import { cloneObjectNames } from "../api/clone-objects.ts";
import { recordedSource } from "../api/clone-source.ts";
import type { Claim, Pod } from "../api/kube.ts";
import { copyTargetUid, isWorker } from "../api/pods.ts";
import { ageMs } from "../api/time.ts";
import type { ClusterCache } from "../kube/cache.ts";
import type { CopyCounts, TurnCounts, WorkerCounts } from "../plan/common/cluster-facts.ts";
import { workerStatus } from "../plan/common/pod/running-state.ts";
import { STUCK_AFTER_MS } from "../plan/data-volume/clone/turn.ts";
import { measuringPodName } from "../plan/data-volume/size/measuring-pod.ts";
import { workerNameOf } from "../plan/data-volume/worker/object-name.ts";

/**
 * A namespace that has not asked for a turn for this long no longer counts as waiting. Waiting imports ask every five
 * seconds.
 */
const WAITING_MS = 7000;

/** By namespace: when it last asked for a turn without getting one. */
type Waiting = Map<string, number>;

export class Turns {
  readonly #cache: ClusterCache;
  readonly #now: () => number;
  /** Pods whose creation is under way. */
  readonly #reserved = new Set<Pod>();
  readonly #waitingImports: Waiting = new Map();
  readonly #waitingCopies: Waiting = new Map();

  constructor(cache: ClusterCache, now: () => number) {
    this.#cache = cache;
    this.#now = now;
  }

  get counts(): WorkerCounts {
    const holders = [
      ...this.#indexed("workerNode").filter((pod) => this.#isWorking(pod)),
      ...this.#uncached().filter(isWorker),
    ];
    return { ...this.#share(holders, this.#waitingImports), byNode: countBy(holders, ({ spec }) => spec.nodeName) };
  }

  /** A clone's sender and receiver share one turn. It counts for the target's namespace, wherever the pods run. */
  get copies(): CopyCounts {
    // A sender keeps running until it is deleted, so a running sender does not show that its clone is active. It counts
    // towards the clone limit only while it is new, when its receiver may still be starting.
    const pods = this.#indexed("copy").filter(
      (pod) => this.#isWorking(pod) || (this.#isSender(pod) && this.#isNew(pod)),
    );
    const targets = new Set([...pods, ...this.#uncached()].flatMap((pod) => this.#targetOf(pod) ?? []));
    return {
      ...this.#share([...targets], this.#waitingCopies),
      unpairedSenders: (namespace) => this.#unpairedSenders(namespace),
    };
  }

  #unpairedSenders(namespace: string): readonly Pod[] {
    const all = [...this.#indexed("copy"), ...this.#uncached()];
    const counts = countBy(all, copyTargetUid);
    return all.filter(
      (pod) =>
        pod.metadata.namespace === namespace && counts.get(copyTargetUid(pod) ?? "") === 1 && this.#isSender(pod),
    );
  }

  /**
   * Holds turns for the pods that a plan creates. Call it before any other plan is made.
   * @returns a function that releases the turns
   */
  reserve(actions: readonly Action[]): () => void {
    const pods = actions.flatMap((action) =>
      action.do === "create" && action.object.kind === "Pod" ? [action.object as Pod] : [],
    );
    for (const pod of pods) {
      this.#reserved.add(pod);
      if (isWorker(pod)) this.#waitingImports.delete(pod.metadata.namespace ?? "");
      else this.#waitingCopies.delete(this.#targetOf(pod)?.metadata.namespace ?? "");
    }
    return () => pods.forEach((pod) => this.#reserved.delete(pod));
  }

  #share(holders: readonly (Pod | Claim)[], waiting: Waiting): TurnCounts {
    const byNamespace = countBy(holders, ({ metadata }) => metadata.namespace);
    const mustYield = (namespace: string): boolean => {
      const now = this.#now();
      for (const [other, at] of waiting) if (now - at > WAITING_MS) waiting.delete(other);
      waiting.set(namespace, now);
      // Break ties by waiting time: the map lists the longest-waiting namespace first, and the sort is stable.
      const [first] = [...waiting.keys()].sort((a, b) => (byNamespace.get(a) ?? 0) - (byNamespace.get(b) ?? 0));
      return first !== namespace;
    };
    return { total: holders.length, mustYield };
  }

  #indexed(index: "workerNode" | "copy"): Pod[] {
    const { pods } = this.#cache;
    return [...pods.counts(index).keys()].flatMap((key) => pods.by(index, key));
  }

  #uncached(): Pod[] {
    const { pods } = this.#cache;
    return [...this.#reserved].filter(({ metadata }) => pods.get(metadata.namespace, metadata.name) === undefined);
  }

  #targetOf(pod: Pod): Claim | undefined {
    return this.#cache.claims.by("uid", copyTargetUid(pod) ?? "")[0];
  }

  /**
   * Whether a pod counts towards the limits. It must have a real worker's name, because anybody can put a worker's
   * labels on a pod. It must also be running or new, or a pod that can never start would block other imports forever.
   */
  #isWorking(pod: Pod): boolean {
    if (this.#expectedName(pod) !== pod.metadata.name) return false;
    const status = workerStatus(pod);
    if (status?.state?.running !== undefined) return true;
    return (status?.restartCount ?? 0) === 0 && this.#isNew(pod);
  }

  /** The name that a real worker would have, given the PVC or DataVolume that owns this pod. */
  #expectedName({ metadata: { namespace, ownerReferences: [owner] = [] } }: Pod): string | undefined {
    const [claim] = this.#cache.claims.by("uid", owner?.uid ?? "");
    if (claim !== undefined) return claim.metadata.namespace === namespace ? workerNameOf(claim) : undefined;
    const dataVolume = this.#cache.dataVolumes.get(namespace, owner?.name ?? "");
    return dataVolume && measuringPodName(dataVolume);
  }

  #isSender(pod: Pod): boolean {
    const target = this.#targetOf(pod);
    if (target === undefined || pod.metadata.name !== cloneObjectNames(target.metadata.uid ?? "").sender) return false;
    return recordedSource(target)?.namespace === pod.metadata.namespace;
  }

  #isNew(pod: Pod): boolean {
    return ageMs(pod, new Date(this.#now())) < STUCK_AFTER_MS;
  }
}

function countBy<T>(items: readonly T[], key: (item: T) => string | undefined): ReadonlyMap<string, number> {
  return new Map([...Map.groupBy(items, (item) => key(item) ?? "")].map(([name, { length }]) => [name, length]));
}
