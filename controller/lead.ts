/**
 * The controller's leading half: waits for the Lease (leader.ts), fills the cache, and reconciles until it is stopped or loses the Lease.
 * A process leads only once, so that no old reconcile can race a new one. The next leader starts from the cluster's state alone.
 */
import { CACHED_KINDS, type CachedKind } from "./api/kinds.ts";
import { CLAIM_POLICY } from "./api/names.ts";
import { removeCdiOwner } from "./crds/cdi-owner.ts";
import { installCrds } from "./crds/install-crds.ts";
import { ApiClient, type CallObserver } from "./kube/api-client.ts";
import { ClusterCache } from "./kube/cache.ts";
import { WITHOUT_CLAIM_POLICY, hasClaimPolicy } from "./kube/claim-policy.ts";
import type { Connection } from "./kube/cluster.ts";
import { EventWriter } from "./kube/event-writer.ts";
import {
  becomeLeader,
  findOtherController,
  refuseOtherController,
  releaseLease,
  stayLeader,
  type LeaderOptions,
} from "./kube/leader.ts";
import type { Log } from "./kube/log.ts";
import type { Metrics } from "./kube/metrics.ts";
import { runPeriodically, abortableSleep } from "./kube/periodic.ts";
import { WorkQueue, type Clock } from "./kube/queue.ts";
import { reflect } from "./kube/reflector.ts";
import type { Keyring } from "./pki/keyring.ts";
import { healthOf, type InstallationHealth } from "./plan/cdi-config/installation-health.ts";
import type { Installation } from "./plan/cdi-config/plan-config.ts";
import type { ControllerSettings } from "./plan/common/cluster-facts.ts";
import { Backlog } from "./reconcile/backlog.ts";
import { addClusterMetrics } from "./reconcile/cluster-metrics.ts";
import {
  publishBundle,
  publishInstallation,
  readInstalledParts,
  registerPopulators,
} from "./reconcile/installation.ts";
import { clusterFacts } from "./reconcile/observe.ts";
import { Progress, metricsEndpointOf, type MetricsEndpoint } from "./reconcile/progress.ts";
import { Reconciler } from "./reconcile/reconciler.ts";
import { callWorker } from "./reconcile/ask-worker.ts";
import { CONFIG_KEY, affectedKeys, identityOf, isNewImport, parseKey } from "./reconcile/keys.ts";

export interface LeadOptions {
  readonly connection: Connection;
  readonly settings: ControllerSettings;
  /** The namespace of the leader's Lease, and of the Secret with the controller's CA and token key. */
  readonly namespace: string;
  /** The name that this replica uses in the Lease. It must be unique. */
  readonly identity: string;
  /** The namespaces in which to look for the Lease of CDI or of another decant installation. */
  readonly peerNamespaces: readonly string[];
  readonly log: Log;
  readonly clock: Clock;
  /** Shuts the controller down gracefully. */
  readonly signal: AbortSignal;
  readonly keyring: Keyring;
  readonly metrics: Metrics;
  /** Called before each API call; if it throws, the call is not made. */
  readonly onCall: CallObserver;
  /** Called after each attempt that did not get the Lease. */
  readonly onStandby: () => void;
  /** Called once the cache is filled. */
  readonly onStarted: () => void;
}

/** `lost` means that the Lease was lost. Another replica may be the leader, so the process must exit. */
export type RunEnd = "stopped" | "lost";

/** How many keys of the work queue are reconciled concurrently. */
const CONCURRENT_KEYS = 16;
/** How many of the concurrent reconciles may be for DataVolumes that have no PVC yet. */
const CONCURRENT_NEW_KEYS = 4;
/** The queue depth from which status writes are throttled. */
const DEEP_QUEUE = 100;
const PROGRESS_MS = 2_000;

/** @throws Refusal if another installation runs in this cluster; the signal's reason if it is aborted in a standby */
export async function lead(options: LeadOptions): Promise<RunEnd> {
  const { connection, log, clock, signal, namespace, identity, keyring, metrics } = options;
  let queue: WorkQueue | undefined;
  let reconciler: Reconciler | undefined;
  let otherController: string | undefined;
  const cache = new ClusterCache((kind, before, after) => {
    if (queue === undefined) return;
    if (after === undefined) reconciler?.forget(before?.metadata.uid ?? "");
    for (const key of affectedKeys(kind, before, after, cache)) queue.add(key);
  });
  metrics.observe({ queue: () => queue, cache });
  // Once another replica may be the leader, no call may start, be repeated, or go on waiting for its connection.
  const deposed = new AbortController();
  const client = new ApiClient(connection, options.onCall, deposed.signal);
  // A stop signal, a lost Lease or a failure shuts down every part.
  const ending = new AbortController();
  const shutdown = AbortSignal.any([signal, ending.signal]);
  const sleep = abortableSleep(clock, shutdown);
  const now = (): number => clock.now();
  const events = new EventWriter({ client, log, now: () => new Date(now()), identity });
  const leader: LeaderOptions = {
    client,
    log,
    namespace,
    identity,
    sleep,
    signal: shutdown,
    now,
    monotonic: () => clock.monotonic?.() ?? now(),
    peerNamespaces: options.peerNamespaces,
  };
  const parts: Parts = { ...options, client, cache, signal: shutdown, sleep };

  /** Does the leader's work until shutdown. */
  async function work(): Promise<void> {
    let installed: InstallationHealth | undefined;
    addClusterMetrics(metrics, { cache, facts: clusterFacts(cache, options.settings), health: () => installed });
    refuseOtherController(await findOtherController(leader));
    await installCrds({ client, cache, events, log, sleep, signal: shutdown });
    await runPeriodically("cannot remove CDI's owner reference", parts, async () => {
      await removeCdiOwner(client, namespace);
    });
    // Often, because calls fail from the moment that a tool replaces these objects with the manifest's.
    await runPeriodically("cannot publish the CA bundle", parts, async () => {
      await publishBundle({ client, keyring, namespace });
      return "again soon";
    });
    const reflectors = await fillCache(parts);
    const progress = new Progress({
      endpoints: () => workerEndpoints(cache),
      identityOf: (key) => identityOf(key, cache),
      onProgress: (key) => queue?.add(key),
      now,
    });
    const isQueueDeep = (): boolean => (queue?.depth ?? 0) >= DEEP_QUEUE;
    let installation: Installation | undefined;
    await runPeriodically("cannot publish the certificates", parts, async () => {
      installation = await publishInstallation({ client, cache, keyring, namespace });
      queue?.add(CONFIG_KEY);
    });
    await runPeriodically("cannot read the installation's state", parts, async () => {
      installed = healthOf(await readInstalledParts(client, namespace));
      queue?.add(CONFIG_KEY);
      return installed.rollouts.length + installed.outages.length > 0 ? "again soon" : undefined;
    });
    await runPeriodically("cannot read the admission policy", parts, async () => {
      if (!(await hasClaimPolicy(client)))
        log.warn(`admission policy or its binding is missing, so ${WITHOUT_CLAIM_POLICY}`, { policy: CLAIM_POLICY });
    });
    await registerPopulators(client).catch((error: unknown) => log.warn("cannot register the populators", { error }));
    void runPeriodically("cannot acquire leader lease", parts, async () => {
      otherController = await findOtherController(leader);
      if (otherController !== undefined) ending.abort();
    });
    reconciler = new Reconciler({
      ...parts,
      events,
      now,
      isQueueDeep,
      keyring,
      installation: () => installation,
      health: () => installed,
      callWorker,
      progressOf: (key) => progress.of(key),
    });
    await planCluster(reconciler, parts);
    queue = startQueue(parts, reconciler);
    for (const key of allKeys(cache)) queue.add(key);
    void pollProgress(progress, parts);
    log.info("cache synced", cache.sizes());
    options.onStarted();
    if (!shutdown.aborted) await new Promise((resolve) => shutdown.addEventListener("abort", resolve, { once: true }));
    await Promise.all([queue.stop(), ...reflectors]);
  }

  async function holdLease(): Promise<RunEnd> {
    const how = await stayLeader(leader);
    if (how === "lost") deposed.abort(new Error("the Lease is lost"));
    ending.abort();
    metrics.stopLeading();
    return how;
  }

  await becomeLeader(leader, options.onStandby);
  metrics.startLeading();
  // Start renewing the Lease now: installing the CRDs and listing a large cluster may take longer than it lasts.
  const holding = holdLease();
  try {
    await work();
  } catch (error) {
    if (!shutdown.aborted) throw error;
  } finally {
    ending.abort();
    const how = await holding;
    deposed.abort(new Error("the Lease is released"));
    if (how === "stopped") await releaseLease({ ...leader, client: new ApiClient(connection, options.onCall) });
  }
  refuseOtherController(otherController);
  return await holding;
}

interface Parts extends LeadOptions {
  readonly client: ApiClient;
  readonly cache: ClusterCache;
  readonly sleep: (ms: number) => Promise<void>;
}

/**
 * Starts a watch for each cached kind, and waits until every kind has been listed.
 * @returns the watches' promises, which resolve when the signal is aborted
 * @throws the signal's reason if it is aborted before the cache is full
 */
async function fillCache({ client, cache, log, signal, sleep }: Parts): Promise<Promise<void>[]> {
  signal.throwIfAborted();
  const missing = new Set(Object.keys(CACHED_KINDS));
  const reflectors: Promise<void>[] = [];
  await new Promise<void>((resolve) => {
    const onSynced = (kind: CachedKind): void => {
      missing.delete(kind);
      if (missing.size === 0) resolve();
    };
    signal.addEventListener("abort", () => resolve(), { once: true });
    const options = { client, cache, log, signal, onSynced, sleep };
    for (const kind of Object.keys(CACHED_KINDS) as CachedKind[]) reflectors.push(reflect(kind, options));
  });
  signal.throwIfAborted();
  return reflectors;
}

function startQueue({ cache, log, clock, metrics }: Parts, reconciler: Reconciler): WorkQueue {
  const backlog = new Backlog(cache, () => clock.now());
  return new WorkQueue({
    work: async (key) => {
      const result = await reconciler.work(key);
      if (result.result === "failed") metrics.countFailure(keyType(key));
      return result;
    },
    onError: (key, error) => {
      metrics.countFailure(keyType(key));
      log.error("reconcile failed", { unit: key, error });
    },
    onWorked: (key, waitedMs, workedMs) => {
      metrics.observePlan(keyType(key), workedMs);
      log.detail("planned", { unit: key, waitedMs, workedMs });
    },
    concurrency: CONCURRENT_KEYS,
    isNew: (key) => isNewImport(key, cache),
    identityOf: (key) => identityOf(key, cache),
    concurrencyOfNew: CONCURRENT_NEW_KEYS,
    mayBegin: (key) => {
      const parsed = parseKey(key);
      return parsed.of !== "import" || !backlog.isFull(parsed.namespace);
    },
    clock,
  });
}

async function pollProgress(progress: Progress, { sleep, signal }: Parts): Promise<void> {
  while (!signal.aborted) {
    await progress.scrapeAll();
    await sleep(PROGRESS_MS);
  }
}

/** Reconciles the cluster-wide objects first, so that no import reports them as missing. */
async function planCluster(reconciler: Reconciler, { cache, log, signal }: Parts): Promise<void> {
  for (const key of allKeys(cache)) {
    const { of } = parseKey(key);
    if (of !== "config" && of !== "profile") continue;
    signal.throwIfAborted();
    try {
      await reconciler.work(key);
      // Reconcile twice: the first pass may create the object, and the API server ignores the status in a create.
      await reconciler.work(key);
    } catch (error) {
      log.error("reconcile failed", { unit: key, error });
    }
  }
}

function allKeys(cache: ClusterCache): ReadonlySet<string> {
  const keys = new Set([CONFIG_KEY]);
  for (const [kind, object] of cache.everything()) {
    for (const key of affectedKeys(kind, undefined, object, cache)) keys.add(key);
  }
  return keys;
}

function workerEndpoints(cache: ClusterCache): ReadonlyMap<string, MetricsEndpoint> {
  const endpoints = new Map<string, MetricsEndpoint>();
  for (const pod of cache.pods.all()) {
    const endpoint = metricsEndpointOf(pod);
    const [key] = endpoint === undefined ? [] : affectedKeys("Pod", undefined, pod, cache);
    if (endpoint !== undefined && key !== undefined) endpoints.set(key, endpoint);
  }
  return endpoints;
}

/** The first part of a queue key: `import`, `profile`, `cron`, `datasource` or `config`. */
function keyType(key: string): string {
  return key.split("/", 1)[0] ?? key;
}
