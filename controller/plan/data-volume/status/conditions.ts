/**
 * The three conditions of a DataVolume: Bound, Ready and Running.
 */
import type { Claim } from "../../../api/kube.ts";
import type { Condition } from "../../../api/cdi.ts";
import { lacksLastStage } from "../../common/checkpoints.ts";
import { conditionsWith, newCondition, type ConditionState } from "../../common/condition-times.ts";
import { invalidSizeText } from "../../common/invalid-size.ts";
import { scratchHoldersText } from "../scratch-shortage.ts";
import { EXPANSION_FAILED, SIZE_KEPT, expansionProblem, keptSizeText } from "../size/expand.ts";
import { deferredSizeText } from "../size/replace-too-small.ts";
import { noScratchStatus } from "../upload/no-scratch-text.ts";
import { unappliedOverrides } from "../worker/current-request.ts";
import { boundCondition } from "./bound-condition.ts";
import { consumerText } from "./condition-texts.ts";
import { warningsStatus } from "../worker/report-warnings.ts";
import type { DataVolumePhase } from "./phase.ts";
import { runningCondition } from "./running-condition.ts";
import type { StatusView } from "./status-view.ts";

export function conditionsOf(view: StatusView, phase: DataVolumePhase): readonly Condition[] {
  let bound = boundCondition(view, phase);
  let running = runningCondition(view, phase);
  const noScratch = noScratchStatus(view.observed);
  if (noScratch !== undefined) running = withSentence(running, noScratch);
  const holders = scratchHoldersText(view.observed);
  if (holders !== undefined) {
    if (bound.status === "True") running = withSentence(running, holders);
    else bound = withSentence(bound, holders);
  }
  const ready = readyCondition(view, phase, { bound, running });
  const invalid = invalidSizeText(view.dataVolume.spec);
  const warned = invalid && newCondition("Ready", ready.status, ready.reason, sentences(invalid, ready.message));
  return conditionsWith([bound, warned || ready, running], view.before.conditions, view.observed.now);
}

function readyCondition(
  view: StatusView,
  phase: DataVolumePhase,
  { bound, running }: { readonly bound: ConditionState; readonly running: ConditionState },
): ConditionState {
  const { claim } = view;
  // A DataVolume without its PVC is not ready.
  if (phase === "Succeeded" && claim !== undefined) {
    const [ready, warnings] = [finishedCondition(view, claim), warningsStatus(claim)];
    return warnings === undefined ? ready : withSentence(ready, warnings);
  }
  if (phase === "Unknown") return newCondition("Ready", "Unknown");
  const isRunning = running.status === "True";
  // Leave out the advice to delete the PVC if the new size is invalid, since no PVC could be created from it.
  const sizeText = invalidSizeText(view.dataVolume.spec) ? undefined : deferredSizeText(view.observed, isRunning);
  if (isRunning) return newCondition("Ready", "False", "TransferRunning", sizeText);
  return claim === undefined
    ? { ...bound, type: "Ready" }
    : newCondition("Ready", "False", "", sentences(consumerText(view, phase), sizeText));
}

function finishedCondition(view: StatusView, claim: Claim): ConditionState {
  if (lacksLastStage(view.dataVolume.spec, claim)) {
    const ended = "Another checkpoint was final, so the last one listed was not copied and the disk may lack changes";
    return newCondition("Ready", "True", "ChangeIgnored", `${ended}. Create another DataVolume to copy the disk again`);
  }
  const names = unappliedOverrides(view.dataVolume, claim);
  if (names.length === 0) return readyWithSize(view);
  const cause = `The PVC was finished with another value of ${names.join(" and ")}, and is not filled again`;
  return newCondition("Ready", "True", "ChangeIgnored", `${cause}. Create another DataVolume to apply it`);
}

function withSentence({ type, status, reason, message }: ConditionState, text: string): ConditionState {
  return newCondition(type, status, reason, sentences(message, text));
}

function sentences(...texts: readonly (string | undefined)[]): string | undefined {
  return texts.filter(Boolean).join(". ") || undefined;
}

function readyWithSize({ observed }: StatusView): ConditionState {
  const unexpanded = expansionProblem(observed);
  if (unexpanded !== undefined) return newCondition("Ready", "True", EXPANSION_FAILED, unexpanded);
  const kept = keptSizeText(observed);
  return newCondition("Ready", "True", kept && SIZE_KEPT, kept);
}
