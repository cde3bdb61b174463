/**
 * A plan in the making: what was observed, and what it will be once the actions so far are done. Each step of a plan looks
 * at the objects as the steps before it leave them, so that one pass takes the end of a worker all the way to the
 * DataVolume's status, with one patch for each object.
 */
import { keyOf } from "../api/action.ts";
import type { KubeObject, StringMap } from "../api/kube.ts";
import { ActionList, sameKey } from "./action-list.ts";
import type { ObservedImport } from "./observed.ts";

/** The parts of an import that are objects. */
type Part = "dataVolume" | "target" | "source" | "prime" | "worker" | "scratch" | "volume";

const PARTS: readonly Part[] = ["dataVolume", "target", "source", "prime", "worker", "scratch", "volume"];

/**
 * Why a DataVolume's import cannot go on, for planStatus: it becomes a condition, and a Warning event where that is new.
 * The step that reports one leaves it at that; the next change in the cluster is the next try.
 */
export interface Problem {
  readonly reason: string;
  /** A sentence for the user. */
  readonly message: string;
  /** The condition that becomes False; undefined: Bound. */
  readonly condition?: "Bound" | "Running";
  /** Of the DataVolume, where the problem decides it; undefined: as its claim says, Pending where it has none. */
  readonly phase?: string;
}

export class ImportDraft extends ActionList {
  #now: ObservedImport;
  #problem: Problem | undefined;

  constructor(observed: ObservedImport) {
    super();
    this.#now = observed;
  }

  /** As it was observed, and as the actions so far will have changed it. What they create has no UID yet. */
  get now(): ObservedImport {
    return this.#now;
  }

  /** The first that a step reported. */
  get foundProblem(): Problem | undefined {
    return this.#problem;
  }

  /** Of several, the first counts: the later ones follow from it. */
  problem(reason: string, message: string, more: Pick<Problem, "condition" | "phase"> = {}): void {
    this.#problem ??= { reason, message, ...more };
  }

  /** @param part what it is of this import, so that later steps see it; undefined: nothing that they ask for */
  override create(object: KubeObject, part?: Part): void {
    super.create(object);
    if (part !== undefined) this.#now = { ...this.#now, [part]: object };
  }

  protected override current(object: KubeObject): KubeObject {
    const part = this.#partOf(object);
    return (part === undefined ? undefined : this.#now[part]) ?? object;
  }

  protected override changed(before: KubeObject, after: KubeObject | undefined): void {
    const part = this.#partOf(before);
    if (part !== undefined) this.#now = { ...this.#now, [part]: after };
  }

  #partOf(object: KubeObject): Part | undefined {
    const key = keyOf(object);
    return PARTS.find((part) => {
      const found: KubeObject | undefined = this.#now[part];
      return found !== undefined && sameKey(keyOf(found), key);
    });
  }
}

/** Of an object that may not be there. */
export function annotationsOf(object: KubeObject | undefined): StringMap {
  return object?.metadata.annotations ?? {};
}
