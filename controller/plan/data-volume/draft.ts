/**
 * A plan under construction: the observed objects, updated by the actions so far. Each step sees the effects of earlier steps, so
 * one pass carries a worker's exit through to the DataVolume's status, with one patch per object.
 */
import { keyOf } from "../../api/action.ts";
import type { KubeObject } from "../../api/kube.ts";
import { controllerOf } from "../../api/ownership.ts";
import type { Reason } from "../../api/reasons.ts";
import { ActionList, sameKey } from "../common/action-list.ts";
import type { ObservedDataVolume } from "./observed.ts";

/** The fields of ObservedDataVolume that hold one object. */
type Part = "dataVolume" | "target" | "source" | "prime" | "worker" | "scratch" | "volume";

const PARTS: readonly Part[] = ["dataVolume", "target", "source", "prime", "worker", "scratch", "volume"];

/**
 * Why a DataVolume cannot continue. The status step shows it as a condition, and as a Warning event if it is new.
 * Reporting a problem does not requeue the DataVolume; the next change in the cluster does.
 */
export interface Problem {
  readonly reason: Reason;
  /** A sentence for the user. */
  readonly message: string;
  /** The condition that becomes False. The default is Bound. */
  readonly condition?: "Bound" | "Running";
  /** Overrides the DataVolume's phase. By default the phase follows the PVC, or is Pending if there is no PVC. */
  readonly phase?: string;
}

export class DataVolumeDraft extends ActionList {
  #observed: ObservedDataVolume;
  #problem: Problem | undefined;

  constructor(observed: ObservedDataVolume) {
    super();
    this.#observed = observed;
  }

  /** The observed state with the actions so far applied. Created objects have no UID yet. */
  get observed(): ObservedDataVolume {
    return this.#observed;
  }

  /** The first problem that a step reported. */
  get foundProblem(): Problem | undefined {
    return this.#problem;
  }

  /** Only the first problem is kept, since later ones follow from it. */
  problem(reason: Reason, message: string, more: Pick<Problem, "condition" | "phase"> = {}): void {
    this.#problem ??= { reason, message, ...more };
  }

  /** @param part the field of `observed` to put the object in, if later steps need to see it */
  override create(object: KubeObject, part?: Part): void {
    super.create(object);
    if (part !== undefined) this.#observed = { ...this.#observed, [part]: object };
  }

  /** Whether the target's DataVolume is gone, so that the garbage collector is about to delete the target. */
  get isAbandoned(): boolean {
    const { dataVolume, target } = this.#observed;
    return dataVolume === undefined && target !== undefined && controllerOf(target)?.kind === "DataVolume";
  }

  override event(on: KubeObject, type: "Normal" | "Warning", reason: string, message: string): void {
    if (!this.isAbandoned || this.#partOf(on) !== "target") super.event(on, type, reason, message);
  }

  protected override current(object: KubeObject): KubeObject {
    const part = this.#partOf(object);
    return (part === undefined ? undefined : this.#observed[part]) ?? object;
  }

  protected override changed(before: KubeObject, after: KubeObject | undefined): void {
    const part = this.#partOf(before);
    if (part !== undefined) this.#observed = { ...this.#observed, [part]: after };
  }

  #partOf(object: KubeObject): Part | undefined {
    const key = keyOf(object);
    return PARTS.find((part) => {
      const found: KubeObject | undefined = this.#observed[part];
      return found !== undefined && sameKey(keyOf(found), key);
    });
  }
}
