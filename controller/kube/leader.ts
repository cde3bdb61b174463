/**
 * Leader election through a Lease. A leader that cannot renew it in time must assume that another replica leads, so it
 * stops writing, exits and restarts as a standby.
 * Other replicas' clocks are not trusted: a Lease has expired once it was seen unchanged for its whole duration.
 */
import { keyOf } from "../api/action.ts";
import { CACHED_KINDS, LEASE } from "../api/kinds.ts";
import type { KubeObject } from "../api/kube.ts";
import { ANNOTATIONS, CONFIG_NAME } from "../api/names.ts";
import type { ApiClient } from "./api-client.ts";
import { ApiError } from "./api-error.ts";
import type { Log } from "./log.ts";
import { Refusal } from "./refusal.ts";

export interface LeaderOptions {
  readonly client: ApiClient;
  readonly log: Log;
  readonly namespace: string;
  /** This replica's holderIdentity. */
  readonly identity: string;
  readonly now: () => number;
  /** A monotonic clock in milliseconds, for measuring durations. Defaults to `now`. */
  readonly monotonic?: () => number;
  /**
   * The namespaces to search for the Lease of another controller, such as CDI's. Leases in tenants' namespaces are
   * ignored, because a tenant could create one to stop this controller.
   */
  readonly peerNamespaces: readonly string[];
  readonly sleep: (ms: number) => Promise<void>;
  readonly signal: AbortSignal;
}

interface Lease extends KubeObject {
  readonly spec?: {
    readonly holderIdentity?: string | null;
    readonly leaseDurationSeconds?: number | null;
    readonly renewTime?: string | null;
    readonly leaseTransitions?: number | null;
  };
}

const LEASE_NAME = "decant-controller";
const LEASE_SECONDS = 15;
/**
 * The interval between renewals of the Lease, as in client-go. It leaves 8 s of RENEW_DEADLINE_MS for a renewal to
 * succeed on a busy API server.
 */
const RENEW_MS = 2_000;
/**
 * The leader stops if it has not renewed the Lease for this long. That is shorter than the Lease's duration, so the
 * leader has stopped before another replica can take over.
 */
const RENEW_DEADLINE_MS = 10_000;
/** The timeout of one renewal request. It leaves time for a second try within RENEW_DEADLINE_MS. */
const RENEW_TIMEOUT_MS = 3_000;
const RETRY_PERIOD_MS = 2_000;
const MAX_LEASE_SECONDS = 3600;

/** The Lease of KubeVirt CDI's own controller, in whatever namespace it was installed. */
export const CDI_LEASE_NAME = "cdi-controller-leader-election-helper";

/**
 * Finds CDI or another decant installation, which would fight over the same PVCs. Replicas of one installation share a
 * namespace.
 * @returns the other controller's `<namespace>/<lease>`, or undefined
 */
export async function findOtherController(options: LeaderOptions): Promise<string | undefined> {
  const { client, namespace, now, signal, peerNamespaces } = options;
  // A controller records its namespace in an annotation of CDIConfig. Leases in that namespace are trusted too, because
  // only administrators and controllers can write CDIConfig.
  const config = await client.find(CACHED_KINDS.CDIConfig, CONFIG_NAME, undefined, signal);
  const trusted = [namespace, ...peerNamespaces, config?.metadata.annotations?.[ANNOTATIONS.namespace]];
  for (const name of [CDI_LEASE_NAME, LEASE_NAME]) {
    const { items } = await client.list(LEASE, { fieldSelector: `metadata.name=${name}`, signal });
    const held = items.find((lease) => {
      const { metadata } = lease;
      if (!trusted.includes(metadata.namespace) || (name === LEASE_NAME && metadata.namespace === namespace))
        return false;
      return isLive(lease, now());
    });
    if (held !== undefined) return `${held.metadata.namespace}/${held.metadata.name}`;
  }
  return undefined;
}

/** @throws Refusal if findOtherController has found one */
export function refuseOtherController(other: string | undefined): void {
  if (other === undefined) return;
  throw new Refusal(`another controller is running in this cluster: it holds the Lease ${other}; stop it first`);
}

/** Whether a Lease is unexpired by its holder's clock, which is enough to tell that another installation runs. */
export function isLive({ spec }: Lease, now: number): boolean {
  return isHeld(spec) && Date.parse(spec?.renewTime ?? "") + durationMs(spec) > now;
}

/** Waits until this replica holds the Lease. Rejects only if the signal is aborted. */
export async function becomeLeader(options: LeaderOptions, onStandby: () => void): Promise<void> {
  const { log, monotonic: now = options.now, sleep, signal, identity } = options;
  let seen: { readonly version: string | undefined; readonly at: number } | undefined;
  let holder: string | undefined;
  for (;;) {
    signal.throwIfAborted();
    try {
      const lease = await findLease(options);
      const version = lease?.metadata.resourceVersion;
      if (seen === undefined || seen.version !== version) seen = { version, at: now() };
      const isFree = lease === undefined || !isHeld(lease.spec) || lease.spec?.holderIdentity === identity;
      const hasExpired = lease !== undefined && now() - seen.at > durationMs(lease.spec);
      if (isFree || hasExpired) {
        await acquire(lease, options);
        log.info("acquired leader lease", { identity });
        return;
      }
      const { holderIdentity } = lease.spec ?? {};
      if (holder !== holderIdentity) log.info("waiting for leader lease", { holder: holderIdentity });
      holder = holderIdentity ?? undefined;
    } catch (error) {
      // Another replica won, or the API server is unreachable. Both are retried.
      if (!(error instanceof ApiError && (error.isConflict || error.alreadyExists))) {
        log.warn("cannot acquire leader lease", { error });
      }
    }
    onStandby();
    await sleep(RETRY_PERIOD_MS);
  }
}

/** Renews the Lease. Resolves when it is lost or the signal is aborted, even if the API server hangs. */
export async function stayLeader(options: LeaderOptions): Promise<"lost" | "stopped"> {
  const { log, monotonic: now = options.now, sleep, signal } = options;
  let renewedAt = now();
  for (;;) {
    await sleep(RENEW_MS);
    if (signal.aborted) return "stopped";
    try {
      const startedAt = now();
      const timeoutMs = Math.min(RENEW_TIMEOUT_MS, renewedAt + RENEW_DEADLINE_MS - startedAt);
      const waiting = sleep(Math.max(0, timeoutMs)).then(() => "silent" as const);
      // A renewal that succeeds after its timeout still counts.
      const renewing = renew(options).then((result) => {
        if (result === "renewed") renewedAt = Math.max(renewedAt, startedAt);
        return result;
      });
      const renewal = await Promise.race([renewing, waiting]);
      if (signal.aborted) return "stopped";
      if (renewal === "taken") return "lost";
    } catch (error) {
      if (signal.aborted) return "stopped";
      log.warn("cannot renew leader lease", { error });
    }
    if (now() - renewedAt >= RENEW_DEADLINE_MS) return "lost";
  }
}

async function renew(options: LeaderOptions): Promise<"renewed" | "taken"> {
  const { client, now, identity } = options;
  const lease = await findLease(options);
  if (lease?.spec?.holderIdentity !== identity) return "taken";
  await client.patch(keyOf(lease), { spec: { renewTime: microTime(now()) } }, preconditions(lease));
  return "renewed";
}

/** Releases the Lease, so that another replica can take over at once. */
export async function releaseLease(options: LeaderOptions): Promise<void> {
  try {
    const lease = await findLease(options);
    if (lease?.spec?.holderIdentity !== options.identity) return;
    await options.client.patch(keyOf(lease), { spec: { holderIdentity: "" } }, preconditions(lease));
  } catch (error) {
    options.log.warn("cannot release leader lease", { error });
  }
}

/** Resolves when the API server and its etcd answer, or the signal is aborted. */
export async function untilLeaseIsReadable({ client, namespace, sleep, signal }: LeaderOptions): Promise<void> {
  while (!signal.aborted) {
    try {
      await client.find(LEASE, LEASE_NAME, namespace, signal);
      return;
    } catch {
      await sleep(RETRY_PERIOD_MS);
    }
  }
}

async function findLease({ client, namespace }: LeaderOptions): Promise<Lease | undefined> {
  return await client.find(LEASE, LEASE_NAME, namespace);
}

async function acquire(lease: Lease | undefined, { client, namespace, identity, now }: LeaderOptions): Promise<void> {
  const time = microTime(now());
  const spec = {
    holderIdentity: identity,
    leaseDurationSeconds: LEASE_SECONDS,
    acquireTime: time,
    renewTime: time,
    leaseTransitions: (lease?.spec?.leaseTransitions ?? -1) + 1,
  };
  if (lease === undefined) {
    const { apiVersion, kind } = LEASE;
    await client.create({ apiVersion, kind, metadata: { namespace, name: LEASE_NAME }, spec } as KubeObject);
  } else {
    await client.patch(keyOf(lease), { spec }, preconditions(lease));
  }
}

function isHeld(spec: Lease["spec"]): boolean {
  return (spec?.holderIdentity ?? "") !== "";
}

function durationMs(spec: Lease["spec"]): number {
  return Math.min(spec?.leaseDurationSeconds ?? LEASE_SECONDS, MAX_LEASE_SECONDS) * 1000;
}

function preconditions({ metadata: { uid = "", resourceVersion } }: Lease) {
  return { uid, resourceVersion };
}

/** Kubernetes' MicroTime format. */
function microTime(ms: number): string {
  return new Date(ms).toISOString().replace("Z", "000Z");
}
