/**
 * Finds why a PVC or pod is Pending, from the events of the provisioner, scheduler or kubelet. A cluster has too many events to
 * watch, and listing one object's makes the API server scan its namespace. So they are listed only after some seconds of Pending,
 * with backoff and a rate limit.
 */
import { cutText } from "../api/cut-text.ts";
import { EVENT } from "../api/kinds.ts";
import type { Claim, KubeObject, Pod } from "../api/kube.ts";
import { ANNOTATIONS } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import type { Log } from "../kube/log.ts";

export interface PendingEventsOptions {
  readonly client: Pick<ApiClient, "list">;
  readonly log: Log;
  readonly now: () => number;
  /** See ClusterFacts. */
  readonly isCrowded: () => boolean;
}

/** The newest event. */
export interface Said {
  readonly isWarning: boolean;
  readonly reason: string;
  readonly message: string;
}

interface Answer {
  readonly dueAt: number;
  readonly waitMs: number;
  readonly newest: Said | undefined;
  readonly newestWarning: Said | undefined;
}

interface Copies {
  readonly fresh: Said[];
  /** Messages. */
  readonly seen: Set<string>;
  isFinal: boolean;
}

/** Objects that are Pending for less than this are not looked up. */
const PATIENCE_MS = 5_000;
const PATIENCE_IN_CROWD_MS = 30_000;
const FIRST_WAIT_MS = 5_000;
const LAST_WAIT_MS = 300_000;

/** In bytes. Tenants can write long events, and these are cached and copied to annotations. */
const MAX_REASON = 128;
const MAX_MESSAGE = 1024;

/** Events copied from one prime. */
const MAX_COPIES = 16;

/**
 * The rate limit of event lists: a burst, then one per interval, which grows with their latency. In a namespace with thousands of
 * events one list costs the API server 80 ms.
 */
const BURST = 10;
const INTERVAL_MS = 200;
const PRICE = 20;
const LONGEST_INTERVAL_MS = 5_000;
/** The delay of a rate-limited lookup while responses are slow. */
const TURN_MS = 15_000;

export class PendingEvents {
  readonly #options: PendingEventsOptions;
  /** By the object's UID. */
  readonly #answers = new Map<string, Answer>();
  /** By the UID of a prime: its events, and which of them were taken. */
  readonly #copies = new Map<string, Copies>();
  /** When the rate limiter has paid off all lists so far. */
  #paidUntil = 0;
  /** The current interval between lists. */
  #intervalMs = INTERVAL_MS;

  constructor(options: PendingEventsOptions) {
    this.#options = options;
  }

  /** The cached event, without an API call. */
  newest(object: Claim | Pod): Said | undefined {
    return isPending(object) ? this.#answers.get(object.metadata.uid ?? "")?.newest : undefined;
  }

  newestWarning(object: Claim | Pod): Said | undefined {
    return isPending(object) ? this.#answers.get(object.metadata.uid ?? "")?.newestWarning : undefined;
  }

  /** Lists the events if that is due. @returns the milliseconds until the next list; undefined: never */
  async refresh(object: Claim | Pod): Promise<number | undefined> {
    const { uid, creationTimestamp, deletionTimestamp } = object.metadata;
    if (uid === undefined) return undefined;
    if (!isPending(object) || deletionTimestamp !== undefined) {
      this.#answers.delete(uid);
      return undefined;
    }
    const now = this.#options.now();
    const patienceMs = this.#options.isCrowded() ? PATIENCE_IN_CROWD_MS : PATIENCE_MS;
    const dueAt = this.#answers.get(uid)?.dueAt ?? (Date.parse(creationTimestamp ?? "") || now) + patienceMs;
    if (dueAt > now) return dueAt - now;
    const isFree = this.#paidUntil <= now + BURST * INTERVAL_MS;
    if (!isFree) return this.#intervalMs === INTERVAL_MS ? FIRST_WAIT_MS : TURN_MS;
    this.#paidUntil = Math.max(this.#paidUntil, now) + this.#intervalMs;
    await this.#ask(object, uid);
    const price = (this.#options.now() - now) * PRICE;
    this.#intervalMs = Math.min(Math.max(INTERVAL_MS, price), LONGEST_INTERVAL_MS);
    return (this.#answers.get(uid)?.dueAt ?? now) - now;
  }

  /**
   * The events of a prime that no earlier call returned. Once it is bound they are listed a last time, unless the work queue is
   * deep.
   */
  async takeNew(prime: Claim): Promise<readonly Said[]> {
    const { uid = "" } = prime.metadata;
    const copies = this.#copiesOf(uid);
    if (prime.status?.phase === "Bound" && !copies.isFinal) {
      copies.isFinal = true;
      if (!this.#options.isCrowded()) await this.#ask(prime, uid);
    }
    return copies.fresh.splice(0);
  }

  /** Call when the object is deleted. */
  forget(uid: string): void {
    this.#copies.delete(uid);
    this.#answers.delete(uid);
  }

  #copiesOf(uid: string): Copies {
    const copies = this.#copies.get(uid) ?? { fresh: [], seen: new Set(), isFinal: false };
    this.#copies.set(uid, copies);
    return copies;
  }

  #noteForCopying(uid: string, events: readonly Said[]): void {
    const { seen, fresh } = this.#copiesOf(uid);
    for (const event of events) {
      if (seen.size >= MAX_COPIES || seen.has(event.message)) continue;
      seen.add(event.message);
      fresh.push(event);
    }
  }

  async #ask({ metadata: { namespace, name, annotations } }: KubeObject, uid: string): Promise<void> {
    const { client, log, now } = this.#options;
    const before = this.#answers.get(uid);
    const waitMs = before === undefined ? FIRST_WAIT_MS : Math.min(before.waitMs * 2, LAST_WAIT_MS);
    const answer = { waitMs, dueAt: now() + waitMs, newest: before?.newest, newestWarning: before?.newestWarning };
    try {
      const fieldSelector = `involvedObject.uid=${uid}`;
      const { items } = await client.list(EVENT, { ...(namespace === undefined ? {} : { namespace }), fieldSelector });
      const events = newestFirst(items);
      answer.newest = events[0];
      answer.newestWarning = events.find(({ isWarning }) => isWarning);
      if (annotations?.[ANNOTATIONS.populatorKind] !== undefined) this.#noteForCopying(uid, events.toReversed());
    } catch (error) {
      log.warn("cannot list the events of an object", { namespace, name, error });
    }
    this.#answers.set(uid, answer);
  }
}

function isPending({ status }: Claim | Pod): boolean {
  return status?.phase === "Pending";
}

interface Event extends KubeObject {
  readonly type?: unknown;
  readonly reason?: unknown;
  readonly message?: unknown;
  readonly lastTimestamp?: unknown;
  readonly eventTime?: unknown;
}

function newestFirst(events: readonly Event[]): Said[] {
  const told = events.flatMap(({ metadata, type, reason, message, lastTimestamp, eventTime }) => {
    if (typeof reason !== "string" || typeof message !== "string") return [];
    const time = [lastTimestamp, eventTime, metadata.creationTimestamp].find((one) => typeof one === "string");
    const said = { reason: cutText(reason, MAX_REASON), message: cutText(message, MAX_MESSAGE) };
    return [{ isWarning: type === "Warning", ...said, time: Date.parse(time ?? "") || 0 }];
  });
  return told.sort((a, b) => b.time - a.time);
}
