/**
 * Plans one import, upload or clone: a pure function from observed objects to actions. It keeps no state, so the controller can
 * be killed after any action.
 */
import type { Action } from "../../api/action.ts";
import { releaseCdiFinalizers } from "../cdi-finalizers.ts";
import { operationOf } from "../claim-to-fill.ts";
import { planClone, planCloneEnd } from "../clone/plan-clone.ts";
import { planSizeDetection } from "../clone/size-detection.ts";
import { removeTemporaryObjects } from "../clone/temporary-objects.ts";
import { ImportDraft } from "../draft.ts";
import { planHandover } from "../handover/handover.ts";
import { copyPrimeEvents } from "../handover/mirror.ts";
import type { ObservedImport } from "../observed.ts";
import { planPrime } from "../prime/prime.ts";
import { planStatus } from "../status/status.ts";
import { planTarget } from "../target/target.ts";
import { planUpload } from "../upload/plan-upload.ts";
import { planWorker } from "../worker/plan-worker.ts";

/** Each step sees the effects of the earlier ones. */
const STEPS: readonly ((draft: ImportDraft) => void)[] = [
  copyPrimeEvents,
  planTarget,
  planFill,
  planHandover,
  planCloneEnd,
  planStatus,
  removeTemporaryObjects,
  planSizeDetection,
  (draft) => releaseCdiFinalizers(draft, draft.now.target, draft.now.dataVolume),
];

/** Kinds whose rejected changes the steps handle themselves. */
const HANDLED_KINDS = ["PersistentVolume", "ConfigMap"];

export function planImport(observed: ObservedImport): readonly Action[] {
  const draft = new ImportDraft(observed);
  const refused = refusedChange(observed);
  if (refused === undefined) {
    for (const step of STEPS) step(draft);
  } else {
    draft.problem("ErrChangeRefused", refused, { condition: "Running" });
    planStatus(draft);
  }
  return draft.actions;
}

/** The only step that differs by operation. */
function planFill(draft: ImportDraft): void {
  const operation = operationOf(draft.now.target);
  if (operation === "clone") return planClone(draft);
  if (operation === "upload") return planUpload(draft);
  planPrime(draft);
  planWorker(draft);
}

/**
 * Steps report rejected creates themselves. A rejected patch or delete is reported here and stops the plan, because every step
 * relies on its earlier actions.
 */
function refusedChange({ rejected }: ObservedImport): string | undefined {
  if (rejected === undefined || rejected.do === "create" || HANDLED_KINDS.includes(rejected.kind)) return undefined;
  const change = rejected.do === "patch" ? "changed" : "deleted";
  return `${rejected.kind} ${rejected.name} cannot be ${change}: ${rejected.message}`;
}
