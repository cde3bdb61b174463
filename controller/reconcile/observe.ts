/**
 * Builds a planner's input from the cache alone. It makes no API calls, so it is cheap, and concurrent plans see the
 * same state.
 */
import type { DataVolume } from "../api/cdi.ts";
import type { Claim, KubeObject, Pod, Volume } from "../api/kube.ts";
import { annotationsOf, isTerminating } from "../api/metadata.ts";
import {
  ANNOTATIONS,
  CONFIG_NAME,
  GROUP,
  operationOfKind,
  POPULATOR_KINDS,
  populatorSourceName,
  LABELS,
} from "../api/names.ts";
import { isControlledBy } from "../api/ownership.ts";
import { POD_ROLES, isWorker, hasEnded } from "../api/pods.ts";
import type { ClusterCache } from "../kube/cache.ts";
import { nameKey } from "../kube/store.ts";
import { activeCdi } from "../plan/cdi-config/plan-cdi.ts";
import type { ClusterFacts, ControllerSettings, FoundCertificates } from "../plan/common/cluster-facts.ts";
import { primeRef, requestedOperation } from "../plan/data-volume/claim-to-fill.ts";
import type { ObservedDataVolume } from "../plan/data-volume/observed.ts";
import { endingOf } from "../plan/data-volume/worker/ending.ts";
import { scratchName, workerNameOf } from "../plan/data-volume/worker/object-name.ts";
import { Turns } from "./turns.ts";

export type UncachedFacts = Pick<
  ObservedDataVolume,
  | "pending"
  | "proxyCopy"
  | "rejected"
  | "progress"
  | "waitingFor"
  | "speed"
  | "grant"
  | "primeEvents"
  | "lostNodes"
  | "workerAnswer"
>;

export interface ObserveOptions {
  readonly namespace: string;
  readonly name: string;
  readonly now: Date;
  readonly uncached: UncachedFacts;
  readonly facts: ClusterFacts;
}

export function observe(cache: ClusterCache, options: ObserveOptions): ObservedDataVolume {
  const { namespace, name, now, uncached, facts } = options;
  const dataVolume = cache.dataVolumes.get(namespace, name);
  const target = cache.claims.get(namespace, name);
  const ref = target && primeRef(target);
  const prime = ref && cache.claims.get(ref.namespace, ref.name);
  const filled = prime ?? target;
  const worker = filled === undefined ? undefined : workerOf(filled, cache);
  return {
    now,
    namespace,
    name,
    dataVolume,
    target,
    source: populatorSourceOf(dataVolume, target, namespace, cache),
    prime,
    worker,
    orphans: orphansOf(nameKey(namespace, name), target, worker, cache),
    scratch: filled === undefined ? undefined : cache.claims.get(namespace, scratchName(filled.metadata.name)),
    volume: volumeOf(prime, target, cache),
    reserved: cache.volumes.by("meantFor", nameKey(namespace, name)),
    users: filled === undefined ? [] : usersOf(filled, worker, cache),
    cloneObjects: cloneObjectsOf(nameKey(namespace, name), target, cache),
    lookup: cache,
    ...uncached,
    cluster: facts,
  };
}

function populatorSourceOf(
  dataVolume: DataVolume | undefined,
  target: Claim | undefined,
  namespace: string,
  cache: ClusterCache,
): ObservedDataVolume["source"] {
  const reference = target?.spec.dataSourceRef?.apiGroup === GROUP ? target.spec.dataSourceRef : undefined;
  const operation = operationOfKind(reference?.kind) ?? (dataVolume && requestedOperation(dataVolume));
  if (operation === undefined || operation === "clone") return undefined;
  const name = reference?.name ?? populatorSourceName(operation, dataVolume?.metadata.uid ?? "");
  return cache.get(POPULATOR_KINDS[operation], namespace, name);
}

/**
 * A clone's temporary objects. Pods are listed first, since a PVC cannot be deleted while a pod uses it. The lookup
 * uses the target's UID as well as its name, because the objects that CDI created record only the UID.
 */
function cloneObjectsOf(targetKey: string, target: Claim | undefined, cache: ClusterCache): readonly KubeObject[] {
  const keys = [targetKey, target?.metadata.uid ?? ""];
  const stores = [cache.pods, cache.claims, cache.snapshots];
  return [...new Set(stores.flatMap((store) => keys.flatMap((key): KubeObject[] => store.by("cloneTarget", key))))];
}

/**
 * Finds a PVC's worker by the name derived from the PVC, not by the pod name annotation, which users can write. The pod
 * of that name may belong to another PVC.
 */
function workerOf(claim: Claim, cache: ClusterCache): Pod | undefined {
  return cache.pods.get(claim.metadata.namespace, workerNameOf(claim));
}

function orphansOf(
  key: string,
  target: Claim | undefined,
  worker: Pod | undefined,
  cache: ClusterCache,
): readonly Pod[] {
  const primes = cache.claims.by("target", key);
  const own = target === undefined ? [] : [target, ...primes.filter((prime) => isControlledBy(prime, target))];
  return [...new Set([...own, ...primes.filter(isTerminating)])].flatMap((claim) => {
    const writers = cache.pods.by("owner", claim.metadata.uid ?? "").filter((pod) => pod !== worker && isWriter(pod));
    // These other writer pods count as orphans while they run. One that has ended may be retained for its log, until
    // its PVC is being deleted.
    const retains = annotationsOf(claim)[ANNOTATIONS.podRetain] === "true" && !isTerminating(claim);
    return writers.filter((pod) => pod.metadata.namespace === claim.metadata.namespace && !(retains && hasExited(pod)));
  });
}

/** A pod's phase lags behind its worker's exit. */
function hasExited(pod: Pod): boolean {
  return hasEnded(pod) || endingOf(pod)?.how === "complete";
}

function isWriter(pod: Pod): boolean {
  return isWorker(pod) || pod.metadata.labels?.[LABELS.workerRole] === POD_ROLES.receiver;
}

function volumeOf(prime: Claim | undefined, target: Claim | undefined, cache: ClusterCache): Volume | undefined {
  const name = (prime?.spec.volumeName ?? "") === "" ? target?.spec.volumeName : prime?.spec.volumeName;
  return name === undefined || name === "" ? undefined : cache.volumes.get(undefined, name);
}

function usersOf(claim: Claim, worker: Pod | undefined, cache: ClusterCache): readonly Pod[] {
  return cache.podsUsing(claim).filter((pod) => pod.metadata.uid !== worker?.metadata.uid);
}

/** The facts are getters, since most plans read only two or three of them. */
export function clusterFacts(
  cache: ClusterCache,
  settings: ControllerSettings,
  certificates: { readonly found: FoundCertificates | undefined } = { found: undefined },
  isQueueDeep: () => boolean = () => false,
  turns: Turns = new Turns(cache, Date.now),
): ClusterFacts {
  return {
    get storageClasses() {
      return [...cache.storageClasses.all()];
    },
    get profiles() {
      return [...cache.profiles.all()];
    },
    get csiDrivers() {
      return [...cache.csiDrivers.all()];
    },
    get snapshotClasses() {
      return [...cache.snapshotClasses.all()];
    },
    get availableVolumes() {
      return cache.volumes.by("phase", "Available");
    },
    get config() {
      return cache.configs.get(undefined, CONFIG_NAME);
    },
    get cdi() {
      return activeCdi([...cache.cdis.all()]);
    },
    settings,
    nodeLabels: () => undefined,
    get isQueueDeep() {
      return isQueueDeep();
    },
    get proxyCertificates() {
      return certificates.found;
    },
    get workers() {
      return turns.counts;
    },
    get copies() {
      return turns.copies;
    },
  };
}
