/**
 * Finds why a PVC or pod is Pending, from the events of the provisioner, scheduler or kubelet. A cluster has too many
 * events to watch, and listing the events of one object makes the API server scan its namespace. So they are listed
 * only after some seconds of Pending, with backoff and a rate limit.
 */
import { defined } from "../api/defined.ts";
import { truncate } from "../api/truncate.ts";
import { EVENT } from "../api/kinds.ts";
import type { Claim, KubeObject, Pod } from "../api/kube.ts";
import { ANNOTATIONS } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { nextDelayMs } from "../kube/backoff.ts";
import { CONTROLLER_COMPONENT } from "../kube/event-writer.ts";
import type { Log } from "../kube/log.ts";
import { refusalCode } from "../plan/data-volume/clone/refusal.ts";

export interface PendingEventsOptions {
  readonly client: Pick<ApiClient, "list">;
  readonly log: Log;
  readonly now: () => number;
  /** Whether the work queue is so deep that events are listed later and less often. */
  readonly isQueueDeep: () => boolean;
}

export interface EventSummary {
  readonly isWarning: boolean;
  readonly reason: string;
  readonly message: string;
  /** Of the newest warning: the time between the first and the last of the driver's latest refusals. */
  readonly refusedForMs?: number;
}

interface TimedEvent extends EventSummary {
  readonly firstTime: number;
  readonly time: number;
}

interface ListedEvents {
  readonly dueAt: number;
  readonly waitMs: number;
  readonly newest: EventSummary | undefined;
  readonly newestWarning: EventSummary | undefined;
}

interface Copies {
  readonly fresh: EventSummary[];
  /** The messages of all events that were ever added to `fresh`, so that none is added twice. */
  readonly seen: Set<string>;
  isFinal: boolean;
}

/** Objects that are Pending for less than this are not looked up. */
const FIRST_LIST_MS = 5_000;
const FIRST_LIST_DEEP_QUEUE_MS = 30_000;
const BACKOFF = { minMs: 5_000, maxMs: 300_000 };

/** In bytes. Tenants can write long events, and these are cached and copied to annotations. */
const MAX_REASON = 128;
const MAX_MESSAGE = 1024;

/** The most events that are copied from one prime to its target PVC. */
const MAX_COPIES = 16;

/**
 * The rate limit of event lists: a burst of BURST lists, then one list per interval. The interval grows with the lists'
 * latency. In a namespace with thousands of events one list costs the API server 80 ms.
 */
const BURST = 10;
const MIN_INTERVAL_MS = 200;
const LATENCY_FACTOR = 20;
const MAX_INTERVAL_MS = 5_000;
/**
 * How long an object waits to try again if the rate limit refuses to list its events. This longer delay replaces
 * BACKOFF.minMs while the API server is slow to answer event lists.
 */
const SLOW_RETRY_MS = 15_000;

export class PendingEvents {
  readonly #options: PendingEventsOptions;
  /** The result of the last list, by the object's UID. */
  readonly #listed = new Map<string, ListedEvents>();
  /** The events to copy from each prime, by the prime's UID. */
  readonly #copies = new Map<string, Copies>();
  /** The objects that plans have asked about since the last `refreshAsked`. */
  readonly #asked = new Set<Claim | Pod>();
  /** The time at which the rate limiter's bucket is full again. */
  #busyUntil = 0;
  /** The current interval between lists. */
  #intervalMs = MIN_INTERVAL_MS;

  constructor(options: PendingEventsOptions) {
    this.#options = options;
  }

  /** The cached event, without an API call. */
  newest(object: Claim | Pod): EventSummary | undefined {
    return isPending(object) ? this.#listed.get(object.metadata.uid ?? "")?.newest : undefined;
  }

  newestWarning(object: Claim | Pod): EventSummary | undefined {
    return isPending(object) ? this.#listed.get(object.metadata.uid ?? "")?.newestWarning : undefined;
  }

  /** Returns the cached warning, since a plan cannot wait for an API call, and marks the object for `refreshAsked`. */
  ask(object: Claim | Pod): EventSummary | undefined {
    this.#asked.add(object);
    return this.newestWarning(object);
  }

  /**
   * Refreshes the events of the objects that a plan asked about. Call it right after the plan.
   * @returns the milliseconds until the plan should be repeated, or undefined if it need not be
   */
  async refreshAsked(): Promise<number | undefined> {
    const asked = [...this.#asked];
    this.#asked.clear();
    let dueInMs = Infinity;
    for (const object of asked) {
      const before = this.newestWarning(object)?.message;
      const nextMs = (await this.refresh(object)) ?? Infinity;
      dueInMs = Math.min(dueInMs, this.newestWarning(object)?.message === before ? nextMs : 0);
    }
    return dueInMs === Infinity ? undefined : dueInMs;
  }

  /** Lists the events if that is due. @returns the milliseconds until the next list; undefined if there will be none */
  async refresh(object: Claim | Pod): Promise<number | undefined> {
    const { uid, creationTimestamp, deletionTimestamp } = object.metadata;
    if (uid === undefined) return undefined;
    if (!isPending(object) || deletionTimestamp !== undefined) {
      this.#listed.delete(uid);
      return undefined;
    }
    const now = this.#options.now();
    const delayMs = this.#options.isQueueDeep() ? FIRST_LIST_DEEP_QUEUE_MS : FIRST_LIST_MS;
    const dueAt = this.#listed.get(uid)?.dueAt ?? (Date.parse(creationTimestamp ?? "") || now) + delayMs;
    if (dueAt > now) return dueAt - now;
    const isFree = this.#busyUntil <= now + BURST * MIN_INTERVAL_MS;
    if (!isFree) return this.#intervalMs === MIN_INTERVAL_MS ? BACKOFF.minMs : SLOW_RETRY_MS;
    this.#busyUntil = Math.max(this.#busyUntil, now) + this.#intervalMs;
    await this.#list(object, uid);
    const scaledMs = (this.#options.now() - now) * LATENCY_FACTOR;
    this.#intervalMs = Math.min(Math.max(MIN_INTERVAL_MS, scaledMs), MAX_INTERVAL_MS);
    return (this.#listed.get(uid)?.dueAt ?? now) - now;
  }

  /**
   * Returns a prime's events that no earlier call has returned, for copying to its target PVC. Once the prime is bound,
   * its events are listed one last time, unless many keys are waiting in the work queue.
   */
  async takeNew(prime: Claim): Promise<readonly EventSummary[]> {
    const { uid = "" } = prime.metadata;
    const copies = this.#copiesOf(uid);
    if (prime.status?.phase === "Bound" && !copies.isFinal) {
      copies.isFinal = true;
      if (!this.#options.isQueueDeep()) await this.#list(prime, uid);
    }
    return copies.fresh.splice(0);
  }

  /** Call when the object is deleted. */
  forget(uid: string): void {
    this.#copies.delete(uid);
    this.#listed.delete(uid);
  }

  #copiesOf(uid: string): Copies {
    const copies = this.#copies.get(uid) ?? { fresh: [], seen: new Set(), isFinal: false };
    this.#copies.set(uid, copies);
    return copies;
  }

  #queueCopies(uid: string, events: readonly EventSummary[]): void {
    const { seen, fresh } = this.#copiesOf(uid);
    for (const event of events) {
      if (seen.size >= MAX_COPIES || seen.has(event.message)) continue;
      seen.add(event.message);
      fresh.push(event);
    }
  }

  async #list({ metadata: { namespace, name, annotations } }: KubeObject, uid: string): Promise<void> {
    const { client, log, now } = this.#options;
    const before = this.#listed.get(uid);
    const waitMs = nextDelayMs(BACKOFF, before?.waitMs);
    const listed = { waitMs, dueAt: now() + waitMs, newest: before?.newest, newestWarning: before?.newestWarning };
    try {
      const fieldSelector = `involvedObject.uid=${uid}`;
      const { items } = await client.list(EVENT, { ...defined({ namespace }), fieldSelector });
      // The controller's own events, such as a clone's fallback, would hide the cause.
      const causes = newestFirst(items.filter((one: Event) => one.reportingComponent !== CONTROLLER_COMPONENT));
      listed.newest = causes[0];
      listed.newestWarning = newestWarningOf(causes);
      const isPrime = annotations?.[ANNOTATIONS.populatorKind] !== undefined;
      if (isPrime) this.#queueCopies(uid, newestFirst(items).toReversed());
    } catch (error) {
      log.warn("cannot list the events of an object", { namespace, name, error });
    }
    this.#listed.set(uid, listed);
  }
}

function isPending({ status }: Claim | Pod): boolean {
  return status?.phase === "Pending";
}

interface Event extends KubeObject {
  readonly reportingComponent?: unknown;
  readonly type?: unknown;
  readonly reason?: unknown;
  readonly message?: unknown;
  readonly firstTimestamp?: unknown;
  readonly lastTimestamp?: unknown;
  readonly eventTime?: unknown;
}

/**
 * A refusal lasts until its last repetition, not until now: the provisioner backs off, and its next attempt may succeed.
 * Any other warning, such as a timeout, starts the count again.
 * @param events newest first
 */
function newestWarningOf(events: readonly TimedEvent[]): EventSummary | undefined {
  const warnings = events.filter(({ isWarning }) => isWarning);
  const [newest] = warnings;
  if (newest === undefined || refusalCode(newest.message) === undefined) return newest;
  const other = warnings.find(({ message }) => refusalCode(message) === undefined);
  const since = warnings
    .filter(({ time }) => time >= (other?.time ?? 0))
    .filter(({ message }) => refusalCode(message) !== undefined)
    .reduce((earliest, { firstTime }) => Math.min(earliest, firstTime), newest.time);
  return { ...newest, refusedForMs: newest.time - Math.max(since, other?.time ?? 0) };
}

function newestFirst(events: readonly Event[]): TimedEvent[] {
  const summaries = events.flatMap(({ metadata, type, reason, message, firstTimestamp, lastTimestamp, eventTime }) => {
    if (typeof reason !== "string" || typeof message !== "string") return [];
    const timeOf = (stamp: unknown): number =>
      Date.parse([stamp, eventTime, metadata.creationTimestamp].find((one) => typeof one === "string") ?? "") || 0;
    const texts = { reason: truncate(reason, MAX_REASON), message: truncate(message, MAX_MESSAGE) };
    return [
      { isWarning: type === "Warning", ...texts, firstTime: timeOf(firstTimestamp), time: timeOf(lastTimestamp) },
    ];
  });
  return summaries.sort((a, b) => b.time - a.time);
}
