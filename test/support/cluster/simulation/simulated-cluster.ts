/**
 * The real reconciler, cache, requeueing and webhook on a ClusterModel, one step at a time and without timers.
 */
import assert from "node:assert/strict";
import { RETIRE_PATH } from "../../../../importer/contract/transfer.ts";
import { generateKeyPairSync } from "node:crypto";
import { keyOf } from "../../../../controller/api/action.ts";
import type { KubeObject } from "../../../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { ApiError } from "../../../../controller/kube/api-error.ts";
import { ClusterCache } from "../../../../controller/kube/cache.ts";
import { Reconciler } from "../../../../controller/reconcile/reconciler.ts";
import { affectedKeys } from "../../../../controller/reconcile/keys.ts";
import { SNAPSHOT_CLASS, STRATEGY_CLASSES } from "../clone-run.ts";
import { ClusterModel } from "../cluster-model.ts";
import { LONGHORN } from "../drivers.ts";
import {
  CSI_CLASS,
  CSI_PROVISIONER,
  WAITING_CSI_CLASS,
  cdiConfig,
  csiDriver,
  facts,
  settings,
  storageClass,
  storageProfile,
} from "../objects.ts";
import { silentLog } from "../silent-log.ts";
import { ADMIN, CONTROLLER, ModelApi } from "./model-api.ts";

const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const KEYRING = { keys: { signingKey: privateKey, verifyingKey: publicKey }, workerSecret: async () => ({}) };

/** Longer than every wait of a planner that ends in a change. */
const LONGEST_WAIT_MS = 61_000;
const MOST_STEPS = 20_000;

class Killed extends Error {}
class LostAnswer extends Error {}

/**
 * A pod or an owner reference that arrives after its leader was replaced has no precondition that could stop it. The manual
 * states that limit.
 */
const mayBeLate = (verb, subject, patch) =>
  !(verb === "create" && subject.kind === "Pod") && !patch?.metadata?.ownerReferences;

function ignoreApiError(error): void {
  if (!(error instanceof ApiError)) throw error;
}

/** @param parameters those of DRIVERS, for every class of the CSI driver */
export function storage(parameters?): KubeObject[] {
  const provisioner = parameters?.copies ? LONGHORN : CSI_PROVISIONER;
  const { storageClasses } = facts();
  const strategies = {
    ...Object.fromEntries(Object.entries(STRATEGY_CLASSES).map(([strategy, name]) => [name, strategy])),
    [WAITING_CSI_CLASS]: "snapshot",
  };
  const classes = Object.entries(strategies).flatMap(([name, cloneStrategy]) => [
    storageClass({
      name,
      provisioner,
      parameters,
      annotations: { [ANNOTATIONS.defaultClass]: String(name === CSI_CLASS) },
      volumeBindingMode: name === WAITING_CSI_CLASS ? "WaitForFirstConsumer" : "Immediate",
    }),
    storageProfile(name, { spec: { cloneStrategy } } as object),
  ]);
  return [
    ...classes,
    ...storageClasses,
    csiDriver(provisioner),
    { ...SNAPSHOT_CLASS, driver: provisioner } as KubeObject,
    cdiConfig({ featureGates: ["HonorWaitForFirstConsumer"] }),
  ];
}

export class SimulatedCluster {
  readonly model: ClusterModel;
  readonly api: ModelApi;
  keyring: any = KEYRING;
  /** They apply from the next restart. */
  settings = settings();
  /** `<verb> <kind> <name>` of the controller's writes. */
  readonly writes: string[] = [];
  /** `<type> <reason> <kind>: <message>` of the controller's events. */
  readonly events: string[] = [];
  /** Called before the controller deletes an object. */
  onDelete: (object: any) => void = () => undefined;
  /** An upload worker's answer when it is asked to retire. */
  isIdle: (pod: any) => boolean = () => true;
  /** What upload workers say of their state instead, by their UIDs. */
  readonly workerStates = new Map<string, string>();
  /** What a scrape of any worker yields. */
  progress: { progress?: string; waitingFor?: string; speed?: string } | undefined;
  /** Called after every step of the controller or the model. */
  onStep: () => void = () => undefined;
  /** The controller is killed before its write of this number, and starts again. */
  killAt: number | undefined;
  /** The write at `killAt` has been sent, and lands after so many steps. */
  lateBy: number | undefined;
  /** The write of this number succeeds, but the controller gets an error. */
  loseAnswerAt: number | undefined;
  /** By kind, the steps after which a watch delivers a change. */
  watchDelays: Record<string, number> = {};

  readonly #queue = new Set<string>();
  readonly #due = new Map<string, number>();
  #undelivered: { kind: string; at: number; deliver: () => void }[] = [];
  #late: { at: number; send: () => Promise<unknown> }[] = [];
  #reconciler: Reconciler;
  #steps = 0;

  constructor(objects: readonly KubeObject[] = storage()) {
    this.model = new ClusterModel(objects);
    this.model.imageFor = ({ metadata, spec }) => {
      const variable = (wanted) => spec.containers[0].env?.find(({ name }) => name === wanted)?.value;
      const parts = [variable("IMPORTER_ENDPOINT") ?? "upload", variable("DECANT_OVERLAYS"), variable("DECANT_FORMAT")];
      const url = parts.filter(Boolean).join(" + ");
      if (`${url} ${variable("http_proxy")}`.includes("typo")) return "crash";
      if (url.includes("endless")) return undefined;
      return url.includes("bad") ? "broken" : `${metadata.namespace} ${url}`;
    };
    this.api = new ModelApi(this.model, () => this.keyring);
    this.restart();
  }

  find(kind: string, namespace: string | undefined, name: string): any {
    return this.model.find(kind, name, namespace);
  }

  all(kind: string, namespace?: string): any[] {
    return this.model.ofKind(kind).filter(({ metadata }) => (namespace ?? metadata.namespace) === metadata.namespace);
  }

  /** What a PVC or snapshot holds. */
  contentOf(object): string | undefined {
    const { spec, status } = object ?? {};
    return this.model.contentOf(spec?.volumeName ?? status?.boundVolumeSnapshotContentName);
  }

  async patch(object, patch, user = ADMIN): Promise<void> {
    await this.api.patch(user, keyOf(object), patch);
  }

  async annotate(object, annotations, user = ADMIN): Promise<void> {
    await this.patch(object, { metadata: { annotations } }, user);
  }

  restart(): void {
    const cache: ClusterCache = new ClusterCache((kind, before, after) => {
      for (const key of affectedKeys(kind, before, after, cache)) this.#queue.add(key);
    });
    this.#due.clear();
    for (const object of this.model.all()) cache.apply(object);
    this.#undelivered = [];
    this.model.onChange = (object, isGone) => {
      const { kind } = object;
      const deliver = () => (isGone ? cache.forget(object) : cache.apply(object));
      // A watch keeps its order.
      const previous = this.#undelivered.findLast((one) => one.kind === kind)?.at ?? 0;
      const at = Math.max(this.#steps + (this.watchDelays[kind] ?? 0), previous);
      if (at > this.#steps) this.#undelivered.push({ kind, at, deliver });
      else deliver();
    };
    const client = this.api.client(CONTROLLER);
    for (const verb of ["create", "patch", "delete"]) {
      const call = client[verb];
      client[verb] = async (subject, ...more) => {
        if (subject.kind === "SubjectAccessReview") return await call(subject);
        const isKilled = this.killAt === this.writes.length;
        if (isKilled && (this.lateBy === undefined || !mayBeLate(verb, subject, more[0]))) throw new Killed();
        const isLost = this.loseAnswerAt === this.writes.length;
        this.writes.push(`${verb} ${subject.kind} ${subject.name ?? subject.metadata.name}`);
        const found = verb === "delete" && this.find(subject.kind, subject.namespace, subject.name);
        if (found) this.onDelete(found);
        const send = async () => await call(subject, ...more);
        if (isKilled) {
          this.#late.push({ at: this.#steps + this.lateBy, send });
          throw new Killed();
        }
        const answer = await send();
        if (isLost) throw new LostAnswer();
        return answer;
      };
    }
    const log = Object.assign(Object.create(silentLog()), {
      // The executor reports what it catches, and a failed assertion must not end there.
      warn: (_, fields) => {
        if (fields?.error !== undefined && !(fields.error instanceof LostAnswer)) throw fields.error;
      },
      detail: () => undefined,
    });
    this.#reconciler = new Reconciler({
      client,
      cache,
      log,
      now: () => this.model.now.getTime(),
      events: {
        write: async ({ type, reason, on, message }) =>
          void this.events.push(`${type} ${reason} ${on.kind}: ${message}`),
      },
      namespace: "decant",
      settings: this.settings,
      keyring: this.keyring,
      installation: () => undefined,
      callWorker: async ({ host, path }) => {
        const pod = this.all("Pod").find(({ status }) => status.podIP === host);
        if (path === RETIRE_PATH) return { status: this.isIdle(pod) ? 204 : 409, text: "" };
        return { status: 200, text: this.workerStates.get(pod.metadata.uid) ?? (this.isIdle(pod) ? "idle" : "busy") };
      },
      progressOf: () => this.progress,
      isQueueDeep: () => false,
    });
  }

  /** One plan and one step of the model. @returns whether either had anything to do */
  async step(): Promise<boolean> {
    this.model.refusals.repeat();
    const hasWorked = await this.#work();
    this.onStep();
    const turn = this.#steps++;
    const waiting = this.#undelivered;
    this.#undelivered = waiting.filter(({ at }) => at > this.#steps);
    for (const { at, deliver } of waiting) if (at <= this.#steps) deliver();
    const late = this.#late;
    this.#late = late.filter(({ at }) => at > this.#steps);
    for (const { at, send } of late) if (at <= this.#steps) await send().catch(ignoreApiError);
    const hasStepped = this.model.step(turn);
    this.onStep();
    return hasWorked || hasStepped || waiting.length + late.length > 0;
  }

  /** At most so many steps. */
  async run(steps: number, until = () => false): Promise<void> {
    for (let left = steps; left > 0 && !until() && (await this.step()); left--);
  }

  /** Kubernetes goes on while no controller runs. A new one then starts. */
  runWithoutController(steps: number): void {
    for (let left = steps; left > 0 && this.model.step(this.#steps++); left--) this.onStep();
    this.restart();
  }

  /**
   * Until nothing changes any more, not even when every timer has fired.
   * @param rounds of timers, at most: a write that is refused is retried for ever
   */
  async settle(rounds = Infinity): Promise<void> {
    for (let steps = 0, writes = -1, round = 0; writes < this.writes.length && round < rounds; round++) {
      writes = this.writes.length;
      this.skipTime(steps === 0 ? 0 : LONGEST_WAIT_MS);
      if (steps === 0) writes = -1;
      do assert.ok(++steps < MOST_STEPS, `it does not come to rest: ${this.writes.slice(-6).join(", ")}`);
      while (await this.step());
    }
  }

  /** So many seconds, in which timers fire on time. */
  async runFor(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left--) {
      this.skipTime(0);
      await this.step();
    }
  }

  /** Advances the clock, and fires the timers that are then due. */
  skipTime(ms: number): void {
    this.model.now = new Date(this.model.now.getTime() + ms);
    for (const [key, at] of this.#due) if (at <= this.model.now.getTime()) this.#queue.add(key);
  }

  async #work(): Promise<boolean> {
    const [key] = this.#queue;
    if (key === undefined) return false;
    this.#queue.delete(key);
    this.#due.delete(key);
    try {
      const outcome = await this.#reconciler.work(key);
      const afterMs = outcome.result === "failed" ? 0 : outcome.requeueAfterMs;
      if (afterMs === 0) this.#queue.add(key);
      else if (afterMs !== undefined) this.#due.set(key, this.model.now.getTime() + afterMs);
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
      this.killAt = this.lateBy = undefined;
      this.restart();
    }
    return true;
  }
}
