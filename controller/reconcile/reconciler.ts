/**
 * Reconciles one key of the work queue: observe, plan, execute. An import's state is in the cluster; between passes the
 * reconciler keeps only recent rejections and the events of pending objects, to avoid repeating calls.
 */
import type { Action } from "../api/action.ts";
import type { NamespacedName } from "../api/cdi.ts";
import { cloneObjectNames } from "../api/clone-objects.ts";
import { directSource, lookUpDataSource, type CloneGrant } from "../api/clone-source.ts";
import type { Claim, Pod } from "../api/kube.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { nextDelayMs } from "../kube/backoff.ts";
import type { ClusterCache } from "../kube/cache.ts";
import { evictOldest } from "../kube/evict.ts";
import type { Log } from "../kube/log.ts";
import type { WorkResult } from "../kube/queue.ts";
import type { Keyring } from "../pki/keyring.ts";
import type { InstallationHealth } from "../plan/cdi-config/installation-health.ts";
import { planCdiStatus } from "../plan/cdi-config/plan-cdi-status.ts";
import { planCdi } from "../plan/cdi-config/plan-cdi.ts";
import { planConfig, type Installation } from "../plan/cdi-config/plan-config.ts";
import type { ClusterFacts, ControllerSettings } from "../plan/common/cluster-facts.ts";
import type { Rejection } from "../plan/common/rejection.ts";
import { planCron } from "../plan/data-import-cron/plan-cron.ts";
import { planDataSource } from "../plan/data-source/plan-data-source.ts";
import { fillPath } from "../plan/data-volume/claim-to-fill.ts";
import type { ObservedDataVolume } from "../plan/data-volume/observed.ts";
import { selectedNodes } from "../plan/data-volume/prime/deleted-node.ts";
import { isMeasured } from "../plan/data-volume/size/measure.ts";
import { nodesOfUnreadyPods } from "../plan/data-volume/stalled-objects.ts";
import { nodesOfWaitingVolume } from "../plan/data-volume/stranded-volume.ts";
import { claimUsingProxyConfigMap } from "../plan/data-volume/worker/proxy-config-map.ts";
import { planProfile } from "../plan/storage-profile/plan-profile.ts";
import { execute, NAMESPACE_TERMINATING, type Execution, type ExecutorOptions } from "./executor.ts";
import { LostNodes } from "./lost-nodes.ts";
import { NodeCache } from "./nodes.ts";
import type { WorkerProgress } from "./progress.ts";
import { observeCron, cloningDataVolumes } from "./observe-cron.ts";
import { clusterFacts, observe, type UncachedFacts } from "./observe.ts";
import { planWithOmitted, readOmitted } from "./omitted-annotations.ts";
import { PendingEvents } from "./pending-events.ts";
import { grantOf, mayObserve } from "./permissions.ts";
import { ProxyCertificates } from "./proxy-certificates.ts";
import { ProxyCopies } from "./proxy-copies.ts";
import { reread, risksData } from "./reread.ts";
import { askWorker, type callWorker } from "./ask-worker.ts";
import { Turns } from "./turns.ts";
import { identityOf, parseKey, type ParsedKey } from "./keys.ts";
import { WorkerSecrets } from "./worker-secrets.ts";

export interface ReconcilerOptions {
  readonly client: ApiClient;
  readonly cache: ClusterCache;
  readonly log: Log;
  readonly now: () => number;
  readonly events: ExecutorOptions["events"];
  /** The controller's namespace. */
  readonly namespace: string;
  readonly settings: ControllerSettings;
  readonly keyring: Keyring;
  readonly installation: () => Installation | undefined;
  readonly health?: () => InstallationHealth | undefined;
  readonly callWorker: typeof callWorker;
  readonly progressOf: (key: string) => WorkerProgress | undefined;
  /**
   * Whether the work queue has so many waiting keys that plans should save API calls by not writing short-lived states.
   */
  readonly isQueueDeep: () => boolean;
}

interface RecentRejection {
  readonly rejection: Rejection;
  readonly waitMs: number;
  /** When the rejected call is retried. */
  readonly until: number;
  /** How many scratch PVCs the namespace's uploads had. Each one that goes frees quota, which ends the backoff. */
  readonly scratchClaims: number;
  readonly identity: string;
}

/**
 * The delays between retries of a rejected API call. `maxMs` bounds how late a corrected quota or permission is
 * noticed.
 */
const BACKOFF = { minMs: 1_000, maxMs: 30_000 };
/**
 * How long a key's backoff delay is remembered. A successful pass does not reset the delay, because successes and
 * rejections can alternate: if a clone's receiver pod is rejected, each retry first recreates the sender pod, which
 * succeeds.
 */
const REMEMBERED_MS = 300_000;

export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #executor: ExecutorOptions;
  readonly #facts: ClusterFacts;
  readonly #pending: PendingEvents;
  readonly #certificates: ProxyCertificates;
  readonly #copies: ProxyCopies;
  readonly #turns: Turns;
  readonly #nodes: LostNodes;
  readonly #nodeCache: NodeCache;
  /** Oldest first. */
  readonly #rejections = new Map<string, RecentRejection>();

  constructor(options: ReconcilerOptions) {
    const { client, cache, events, log, now, namespace, settings, isQueueDeep } = options;
    this.#options = options;
    this.#executor = { client, cache, events, secrets: new WorkerSecrets(options) };
    this.#turns = new Turns(cache, now);
    this.#nodes = new LostNodes(client, now);
    this.#nodeCache = new NodeCache(client, now);
    this.#certificates = new ProxyCertificates({ client, log, now, namespace });
    this.#copies = new ProxyCopies({ client, log });
    this.#facts = Object.assign(clusterFacts(cache, settings, this.#certificates, isQueueDeep, this.#turns), {
      warningOf: (object: Claim | Pod) => this.#pending.ask(object),
      nodeLabels: (name: string) => this.#nodeCache.labelsOf(name),
      isCordoned: (name: string) => this.#nodeCache.isCordoned(name),
    });
    this.#pending = new PendingEvents({ client, log, now, isQueueDeep });
  }

  /** Drops what is remembered about a deleted object. */
  forget(uid: string): void {
    this.#pending.forget(uid);
    this.#copies.forget(uid);
  }

  /** @throws Error only if a planner has a bug */
  async work(key: string): Promise<WorkResult> {
    const parsed = parseKey(key);
    const scratchClaims = parsed.of === "import" ? this.#options.cache.uploadScratchIn(parsed.namespace).length : 0;
    const identity = identityOf(key, this.#options.cache);
    const last = this.#rejections.get(key);
    if (last !== undefined && (last.identity !== identity || scratchClaims < last.scratchClaims))
      this.#rejections.delete(key);
    const recent = this.#rejections.get(key);
    const isBackingOff = recent !== undefined && recent.until > this.#options.now();
    const rejected = isBackingOff ? recent.rejection : undefined;
    const { plan, refreshInMs } = await this.#prepare(key, parsed, rejected);
    const plannedAt = this.#options.now();
    let actions = plan();
    // Nothing may be awaited between the last plan and its execution, or another plan could take the same turn.
    for (let isReread = false; ; actions = plan()) {
      const nodes = this.#nodeCache.takeMissing(plannedAt);
      if (nodes.length === 0 && (isReread || !risksData(parsed, actions))) break;
      isReread = nodes.length === 0;
      try {
        await (isReread ? reread(parsed, this.#options) : this.#nodeCache.fetch(nodes));
      } catch (error) {
        return this.#resultOf(key, { end: "failed", error }, undefined);
      }
    }
    const [askedDueInMs, execution] = await Promise.all([
      this.#pending.refreshAsked(),
      execute(actions, this.#executor, rejected).finally(this.#turns.reserve(actions)),
    ]);
    if (execution.end === "rejected" && execution.rejection !== rejected)
      return this.#backOff(key, execution.rejection, { scratchClaims, identity });
    return this.#resultOf(
      key,
      execution,
      soonest(refreshInMs, askedDueInMs, isBackingOff ? recent.until - this.#options.now() : undefined),
    );
  }

  /** Fetches what the key's plan needs beyond the cache. */
  async #prepare(key: string, parsed: ParsedKey, rejected: Rejection | undefined): Promise<Planned> {
    if (parsed.of === "config") return { plan: () => this.#planConfig() };
    if (parsed.of === "profile") return { plan: () => this.#planProfile(parsed.name) };
    if (parsed.of === "import") return await this.#prepareDataVolume(key, parsed, rejected);
    return parsed.of === "cron" ? await this.#prepareCron(parsed, rejected) : await this.#prepareDataSource(parsed);
  }

  async #prepareDataSource({ namespace, name }: NamespacedName): Promise<Planned> {
    const { cache, now } = this.#options;
    const dataSource = cache.dataSources.get(namespace, name);
    if (dataSource === undefined) return { plan: () => [] };
    const source = lookUpDataSource(dataSource, cache);
    const mayObserveSource = await mayObserve(dataSource, undefined, source, this.#options);
    return {
      plan: () => planDataSource({ dataSource, source, mayObserveSource, lookup: cache, now: new Date(now()) }),
    };
  }

  async #prepareCron({ namespace, name }: NamespacedName, rejected: Rejection | undefined): Promise<Planned> {
    const { cache, now } = this.#options;
    await this.#certificates.refresh(this.#facts.config);
    const cron = cache.crons.get(namespace, name);
    if (cron === undefined) return { plan: () => [] };
    const { template, serviceAccountName = template.spec.serviceAccountName } = cron.spec;
    const source = directSource({ metadata: cron.metadata, spec: template.spec });
    const mayObserveSource = await mayObserve(cron, serviceAccountName, source, this.#options);
    const grants = new Map<string | undefined, CloneGrant | undefined>();
    for (const dataVolume of cloningDataVolumes(cache, cron)) {
      const { namespace, name, uid } = dataVolume.metadata;
      grants.set(uid, await grantOf(dataVolume, cache.claims.get(namespace, name), this.#options));
    }
    const rest = { now: new Date(now()), rejected, cluster: this.#facts, mayObserveSource };
    // If the cron has changed meanwhile, nothing is planned: that change has already queued another pass.
    const isSame = (): boolean => cache.crons.get(namespace, name) === cron;
    return { plan: () => (isSame() ? planCron(observeCron(cache, cron, rest, grants)) : []) };
  }

  async #prepareDataVolume(
    key: string,
    { namespace, name }: NamespacedName,
    rejected: Rejection | undefined,
  ): Promise<Planned> {
    const { cache, now, progressOf } = this.#options;
    const observeWith = (known: Partial<UncachedFacts>): ObservedDataVolume => {
      const uncached = { pending: undefined, ...known, rejected, progress: undefined, ...progressOf(key) };
      return observe(cache, { namespace, name, now: new Date(now()), uncached, facts: this.#facts });
    };
    const first = observeWith({});
    const { dataVolume, target, prime, cloneObjects } = first;
    const verified = dataVolume && (await grantOf(dataVolume, target, this.#options));
    const omitted = await readOmitted(observeWith({ grant: verified }), this.#options);
    const plan = (known: Partial<UncachedFacts>) => (): readonly Action[] => {
      // The DataVolume or its grant may have been replaced while the grant was being verified.
      const current = cache.dataVolumes.get(namespace, name);
      const isSame =
        current?.metadata.uid === dataVolume?.metadata.uid &&
        annotationsOf(current)[ANNOTATIONS.cloneGrant] === annotationsOf(dataVolume)[ANNOTATIONS.cloneGrant];
      return isSame ? planWithOmitted(observeWith({ ...known, grant: verified }), omitted) : [];
    };
    if (target === undefined && dataVolume !== undefined && isMeasured(dataVolume)) {
      await this.#certificates.refresh(this.#facts.config);
      return { plan: plan({}) };
    }
    // A PVC that is not ours to fill needs only the cache.
    if (target === undefined || (dataVolume === undefined && fillPath(target) === "none")) return { plan: plan({}) };

    // In a clone from a snapshot, the snapshot is first restored to a temporary PVC. That PVC may be the one that is
    // stuck Pending, so its events are looked up too.
    const restored = cloneObjects.find(
      ({ metadata }) => metadata.name === cloneObjectNames(target.metadata.uid ?? "").restored,
    ) as Claim | undefined;
    const waiting = [restored, prime ?? target].filter((claim) => claim !== undefined);
    await this.#certificates.refresh(this.#facts.config);
    const copied = claimUsingProxyConfigMap(first);
    const certificatesDue = copied === undefined ? undefined : this.#certificates.dueInMs;
    const proxyCopy = copied === undefined ? undefined : await this.#copies.fetch(copied, this.#certificates.found);
    const claimsDue = await Promise.all(waiting.map(async (claim) => await this.#pending.refresh(claim)));
    const claim = waiting.find((one) => this.#pending.newestWarning(one) !== undefined) ?? prime ?? target;
    const event = this.#pending.newestWarning(claim) ?? this.#pending.newest(claim);
    const pending = event === undefined ? undefined : { claim: claim.metadata.name, ...event };
    const nodes = [selectedNodes(first), nodesOfUnreadyPods(first), nodesOfWaitingVolume(first)];
    const lostNodes = await this.#nodes.among(nodes.flat());
    const primeEvents = prime === undefined ? [] : await this.#pending.takeNew(prime);
    const workerAnswer = await askWorker(first, this.#options).catch((error: unknown) => {
      this.#options.log.warn("cannot ask an upload worker whether it is idle", { unit: key, cause: String(error) });
      return undefined;
    });
    return {
      plan: plan({ pending, proxyCopy, primeEvents, lostNodes, workerAnswer }),
      refreshInMs: soonest(...claimsDue, certificatesDue),
    };
  }

  #planConfig(): readonly Action[] {
    const { cache, installation, now } = this.#options;
    const health = this.#options.health?.();
    const cdis = [...cache.cdis.all()];
    const { config, cdi, storageClasses } = this.#facts;
    return [
      ...planConfig({ config, cdi, storageClasses, installation: installation() }),
      ...(health === undefined ? [] : cdis.flatMap((one) => planCdiStatus(one, health, new Date(now())))),
      ...planCdi(cdis),
    ];
  }

  #planProfile(name: string): readonly Action[] {
    const { cache, now } = this.#options;
    return planProfile({
      now: new Date(now()),
      storageClass: cache.storageClasses.get(undefined, name),
      profile: cache.profiles.get(undefined, name),
      volumes: cache.volumes.all(),
      snapshotClasses: this.#facts.snapshotClasses,
    });
  }

  /**
   * Records a rejected API call and when to retry it. The key is requeued at once, so that the next pass can report the
   * rejection; that pass does not repeat the call.
   */
  #backOff(key: string, rejection: Rejection, state: Pick<RecentRejection, "scratchClaims" | "identity">): WorkResult {
    const { log, now } = this.#options;
    evictOldest(this.#rejections, ({ until }) => now() - until >= REMEMBERED_MS);
    const waitMs = nextDelayMs(BACKOFF, this.#rejections.get(key)?.waitMs);
    const isFirst = !this.#rejections.delete(key);
    this.#rejections.set(key, { rejection: { ...rejection, isFirst }, waitMs, until: now() + waitMs, ...state });
    if (rejection.reason !== NAMESPACE_TERMINATING) log.warn("API request rejected", { unit: key, ...rejection });
    return { result: "done", requeueAfterMs: 0 };
  }

  #resultOf(key: string, execution: Execution, requeueAfterMs: number | undefined): WorkResult {
    const { log } = this.#options;
    if (execution.end === "done") {
      return { result: "done", requeueAfterMs: soonest(requeueAfterMs, execution.requeueAfterMs) };
    }
    if (execution.end === "rejected") return { result: "done", requeueAfterMs };
    if (execution.end === "failed") log.warn("an action failed", { unit: key, error: execution.error });
    else log.detail("update conflict", { unit: key });
    return { result: "failed" };
  }
}

interface Planned {
  /**
   * Makes the plan. It reads the cache at the time of the call, so it sees changes that arrived during the preparation.
   */
  readonly plan: () => readonly Action[];
  readonly refreshInMs?: number | undefined;
}

function soonest(...times: readonly (number | undefined)[]): number | undefined {
  const known = times.filter((one) => one !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}
