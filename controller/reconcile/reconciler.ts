/**
 * Reconciles one unit: observe, plan, execute. An import's state is in the cluster; between passes this keeps only recent
 * rejections and the events of pending objects, to avoid repeating calls.
 */
import type { Action } from "../api/action.ts";
import type { NamespacedName } from "../api/cdi.ts";
import { cloneObjectNames } from "../api/clone-objects.ts";
import { directSource, lookUpDataSource } from "../api/clone-source.ts";
import type { CloneGrant } from "../api/clone-source.ts";
import type { Claim } from "../api/kube.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import type { ClusterCache } from "../kube/cache.ts";
import type { Log } from "../kube/log.ts";
import type { WorkResult } from "../kube/queue.ts";
import type { Keyring } from "../pki/keyring.ts";
import type { InstallationHealth } from "../plan/cdi-config/installation-health.ts";
import { planCdiStatus } from "../plan/cdi-config/plan-cdi-status.ts";
import { planCdi } from "../plan/cdi-config/plan-cdi.ts";
import { planConfig } from "../plan/cdi-config/plan-config.ts";
import type { Installation } from "../plan/cdi-config/plan-config.ts";
import type { ClusterFacts, ControllerSettings } from "../plan/common/cluster-facts.ts";
import type { Rejection } from "../plan/common/rejection.ts";
import { planCron } from "../plan/data-import-cron/plan-cron.ts";
import { planDataSource } from "../plan/data-source/plan-data-source.ts";
import { fillPath } from "../plan/data-volume/claim-to-fill.ts";
import type { ObservedDataVolume } from "../plan/data-volume/observed.ts";
import { selectedNodes } from "../plan/data-volume/prime/deleted-node.ts";
import { nodesOfUnreadyPods } from "../plan/data-volume/stalled-objects.ts";
import { claimWithProxyCopy } from "../plan/data-volume/worker/proxy-config-map.ts";
import { planProfile } from "../plan/storage-profile/plan-profile.ts";
import { execute, NAMESPACE_TERMINATING } from "./executor.ts";
import type { Execution, ExecutorOptions } from "./executor.ts";
import { LostNodes } from "./lost-nodes.ts";
import { observeCron, cloningDataVolumes } from "./observe-cron.ts";
import { clusterFacts, observe } from "./observe.ts";
import type { Asides } from "./observe.ts";
import { planWithOmitted, readOmitted } from "./omitted-annotations.ts";
import { PendingEvents } from "./pending-events.ts";
import { grantOf, mayObserve } from "./permissions.ts";
import { ProxyCertificates } from "./proxy-certificates.ts";
import { ProxyCopies } from "./proxy-copies.ts";
import { reread, risksData } from "./reread.ts";
import { Turns } from "./turns.ts";
import { unitOfKey } from "./units.ts";
import type { Unit } from "./units.ts";
import { WorkerSecrets } from "./worker-secrets.ts";

export interface ReconcilerOptions {
  readonly client: ApiClient;
  readonly cache: ClusterCache;
  readonly log: Log;
  readonly now: () => number;
  readonly events: ExecutorOptions["events"];
  /** The controller's. */
  readonly namespace: string;
  readonly settings: ControllerSettings;
  readonly keyring: Keyring;
  readonly installation: () => Installation | undefined;
  readonly health?: () => InstallationHealth | undefined;
  readonly progressOf: (key: string) => string | undefined;
  /** See ClusterFacts. */
  readonly isCrowded: () => boolean;
}

interface Refused {
  readonly rejection: Rejection;
  readonly waitMs: number;
  /** When the rejected call is retried. */
  readonly until: number;
}

const FIRST_REFUSED_MS = 1_000;
/** The longest backoff, so a fixed quota or permission is noticed within this time. */
const LAST_REFUSED_MS = 30_000;
/** A backoff outlasts passes that succeed: a copy creates its sender again before each try of its receiver. */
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
  /** Oldest first. */
  readonly #refused = new Map<string, Refused>();

  constructor(options: ReconcilerOptions) {
    const { client, cache, events, log, now, namespace, settings, isCrowded } = options;
    this.#options = options;
    this.#executor = { client, cache, events, secrets: new WorkerSecrets(options) };
    this.#turns = new Turns(cache, now);
    this.#nodes = new LostNodes(client, now);
    this.#certificates = new ProxyCertificates({ client, log, now, namespace });
    this.#copies = new ProxyCopies({ client, log });
    this.#facts = clusterFacts(cache, settings, this.#certificates, isCrowded, this.#turns);
    this.#pending = new PendingEvents({ client, log, now, isCrowded });
  }

  /** Drops what is remembered about a deleted object. */
  forget(uid: string): void {
    this.#pending.forget(uid);
    this.#copies.forget(uid);
  }

  /** @throws Error only for a bug of a plan */
  async work(key: string): Promise<WorkResult> {
    const unit = unitOfKey(key);
    const refused = this.#refused.get(key);
    const isEarly = refused !== undefined && refused.until > this.#options.now();
    const told = isEarly ? refused.rejection : undefined;
    const { plan, askAgainMs } = await this.#prepare(key, unit, told);
    let actions = plan();
    if (risksData(unit, actions)) {
      try {
        await reread(unit, this.#options);
      } catch (error) {
        return this.#resultOf(key, { end: "failed", error }, undefined);
      }
      actions = plan();
    }
    const execution = await execute(actions, this.#executor, told).finally(this.#turns.reserve(actions));
    if (execution.end === "rejected" && execution.rejection !== told) return this.#refuse(key, execution.rejection);
    return this.#resultOf(
      key,
      execution,
      soonest(askAgainMs, isEarly ? refused.until - this.#options.now() : undefined),
    );
  }

  /** Fetches what the unit's plan needs beyond the cache. */
  async #prepare(key: string, unit: Unit, rejected: Rejection | undefined): Promise<Planned> {
    if (unit.of === "config") return { plan: () => this.#planConfig() };
    if (unit.of === "profile") return { plan: () => this.#planProfile(unit.name) };
    if (unit.of === "import") return await this.#prepareDataVolume(key, unit, rejected);
    return unit.of === "cron" ? await this.#prepareCron(unit, rejected) : await this.#prepareDataSource(unit);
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
    // A change of the cron has queued another pass.
    const isSame = (): boolean => cache.crons.get(namespace, name) === cron;
    return { plan: () => (isSame() ? planCron(observeCron(cache, cron, rest, grants)) : []) };
  }

  async #prepareDataVolume(
    key: string,
    { namespace, name }: NamespacedName,
    rejected: Rejection | undefined,
  ): Promise<Planned> {
    const { cache, now, progressOf } = this.#options;
    const look = (told: Partial<Asides>): ObservedDataVolume => {
      const asides = { pending: undefined, ...told, rejected, progress: progressOf(key) };
      return observe(cache, { namespace, name, now: new Date(now()), asides, facts: this.#facts });
    };
    const first = look({});
    const { dataVolume, target, prime, worker, cloneObjects } = first;
    const verified = dataVolume && (await grantOf(dataVolume, target, this.#options));
    const omitted = await readOmitted(look({ grant: verified }), this.#options);
    const plan = (told: Partial<Asides>) => (): readonly Action[] => {
      // The DataVolume or its grant may have been replaced while that was being verified.
      const current = cache.dataVolumes.get(namespace, name);
      const isSame =
        current?.metadata.uid === dataVolume?.metadata.uid &&
        annotationsOf(current)[ANNOTATIONS.cloneGrant] === annotationsOf(dataVolume)[ANNOTATIONS.cloneGrant];
      return isSame ? planWithOmitted(look({ ...told, grant: verified }), omitted) : [];
    };
    // A PVC that is not ours to fill needs only the cache.
    if (target === undefined || (dataVolume === undefined && fillPath(target) === "none")) return { plan: plan({}) };

    // A copy of a snapshot first waits for the PVC that this is restored to.
    const restored = cloneObjects.find(
      ({ metadata }) => metadata.name === cloneObjectNames(target.metadata.uid ?? "").restored,
    ) as Claim | undefined;
    const waiting = [restored, prime ?? target].filter((claim) => claim !== undefined);
    await this.#certificates.refresh(this.#facts.config);
    const copied = claimWithProxyCopy(first);
    const certificatesDue = copied === undefined ? undefined : this.#certificates.dueInMs;
    const proxyCopy = copied === undefined ? undefined : await this.#copies.look(copied, this.#certificates.found);
    const claimsDue = await Promise.all(waiting.map(async (claim) => await this.#pending.refresh(claim)));
    const claim = waiting.find((one) => this.#pending.newestWarning(one) !== undefined) ?? prime ?? target;
    const workerDue = worker === undefined ? undefined : await this.#pending.refresh(worker);
    const said = this.#pending.newestWarning(claim) ?? this.#pending.newest(claim);
    const pending = said === undefined ? undefined : { claim: claim.metadata.name, ...said };
    const workerWarning = worker === undefined ? undefined : this.#pending.newestWarning(worker);
    const lostNodes = await this.#nodes.among([...selectedNodes(first), ...nodesOfUnreadyPods(first)]);
    const primeEvents = prime === undefined ? [] : await this.#pending.takeNew(prime);
    return {
      plan: plan({ pending, workerWarning, proxyCopy, primeEvents, lostNodes }),
      askAgainMs: soonest(...claimsDue, workerDue, certificatesDue),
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

  /** Requeues at once to report the rejection; a later pass retries the call. */
  #refuse(key: string, rejection: Rejection): WorkResult {
    const { log, now } = this.#options;
    for (const [other, { until }] of this.#refused) {
      if (now() - until < REMEMBERED_MS) break;
      this.#refused.delete(other);
    }
    const waitMs = Math.min((this.#refused.get(key)?.waitMs ?? FIRST_REFUSED_MS / 2) * 2, LAST_REFUSED_MS);
    this.#refused.delete(key);
    this.#refused.set(key, { rejection, waitMs, until: now() + waitMs });
    if (rejection.reason !== NAMESPACE_TERMINATING) log.warn("the API server refused", { unit: key, ...rejection });
    return { result: "done", againAfterMs: 0 };
  }

  #resultOf(key: string, execution: Execution, againAfterMs: number | undefined): WorkResult {
    const { log } = this.#options;
    if (execution.end === "done") {
      return { result: "done", againAfterMs: soonest(againAfterMs, execution.againAfterMs) };
    }
    if (execution.end === "rejected") return { result: "done", againAfterMs };
    if (execution.end === "failed") log.warn("an action failed", { unit: key, error: execution.error });
    else log.detail("somebody else changed an object first", { unit: key });
    return { result: "failed" };
  }
}

interface Planned {
  /** Reads the cache as it is when it is called. */
  readonly plan: () => readonly Action[];
  readonly askAgainMs?: number | undefined;
}

function soonest(...times: readonly (number | undefined)[]): number | undefined {
  const known = times.filter((one) => one !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}
