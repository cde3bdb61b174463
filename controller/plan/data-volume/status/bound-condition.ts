/**
 * The Bound condition: whether the PVC exists and is bound, and what it waits for. The reason for a pending PVC comes
 * from its newest event, or the prime's. Routine events are reported only if the PVC stays pending, because each report
 * costs a status write.
 */
import { parseGoBool } from "../../../api/go-bool.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { externalReason } from "../../../api/reasons.ts";
import { ageMs } from "../../../api/time.ts";
import type { ConditionState } from "../../common/condition-times.ts";
import { problemIn, reasonedCondition } from "./condition-texts.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

/** Normal provisioning events are shown in the Bound condition only once the PVC has been pending for this long. */
const SLOW_BINDING_MS = 30_000;

/** Event reasons of normal provisioning. */
const ROUTINE_REASONS: readonly string[] = ["ExternalProvisioning", "Provisioning", "ProvisioningSucceeded"];

/** Event reasons that are not reported, because the phase or the Running condition already shows the wait. */
const SILENT_REASONS: readonly string[] = ["WaitForFirstConsumer", "WaitForPodScheduled"];

export function boundCondition(view: StatusView, phase: DataVolumePhase): ConditionState {
  const { claimPhase, annotations, observed } = view;
  const problem = problemIn("Bound", view, phase);
  if (problem !== undefined) return problem;
  const isHeldBack = parseGoBool(annotations[ANNOTATIONS.bound]) === false;
  const reason = externalReason(annotations[ANNOTATIONS.boundReason] ?? "");
  const message = annotations[ANNOTATIONS.boundMessage] ?? "";
  switch (claimPhase) {
    case undefined:
      return reasonedCondition("Bound", "False", "NotFound", missingText(view));
    case "Lost":
      return reasonedCondition("Bound", "False", "ClaimLost", "Claim Lost");
    case "Bound":
      return reasonedCondition("Bound", "True", "Bound", `PVC ${observed.name} Bound`);
    case "Pending": {
      if (isHeldBack)
        return reasonedCondition("Bound", "False", reason, pendingText(view, withPrimeName(view, message)));
      const cause = pendingCause(view);
      const earlier = annotations[ANNOTATIONS.provisioningError];
      if (earlier !== undefined && !(cause && observed.pending?.isWarning))
        return reasonedCondition("Bound", "False", "ProvisioningFailed", earlier);
      if (cause === undefined) return reasonedCondition("Bound", "False", "Pending", `PVC ${observed.name} Pending`);
      return reasonedCondition("Bound", "False", externalReason(cause.reason), pendingText(view, cause.message));
    }
    default:
      return reasonedCondition("Bound", "False");
  }
}

/** The message for a missing PVC. A DataVolume that was restored from a backup waits for its PVC to be restored too. */
function missingText({ dataVolume, observed: { name } }: StatusView): string {
  if (annotationsOf(dataVolume)[ANNOTATIONS.prePopulated] === undefined) return "No PVC found";
  return `No PVC found: annotation ${ANNOTATIONS.prePopulated} says that PVC ${name} is restored, not created. Restore it, or remove the annotation to fill a new one from the source, without what was written to the disk`;
}

/** The time until a routine provisioning event is due to be reported; undefined if no report is outstanding. */
export function reportDueInMs(view: StatusView): number | undefined {
  const { pending, now } = view.observed;
  const waiting = waitingClaim(view);
  if (pending === undefined || waiting === undefined || !ROUTINE_REASONS.includes(pending.reason)) return undefined;
  const age = ageMs(waiting, now);
  return age < SLOW_BINDING_MS ? SLOW_BINDING_MS - age : undefined;
}

function pendingCause(view: StatusView): { readonly reason: string; readonly message: string } | undefined {
  const { pending, now, prime } = view.observed;
  const waiting = waitingClaim(view);
  if (pending === undefined || waiting === undefined || SILENT_REASONS.includes(pending.reason)) return undefined;
  if (ROUTINE_REASONS.includes(pending.reason) && ageMs(waiting, now) < SLOW_BINDING_MS) return undefined;
  const message = waiting === prime ? withPrimeName(view, pending.message) : pending.message;
  return { reason: pending.reason, message };
}

/**
 * The target or prime that the newest event is about, if it is still Pending. A target with a prime is always Pending
 * until the handover, so its routine events are ignored.
 */
function waitingClaim({ claim, observed: { pending, prime }, path }: StatusView): Claim | undefined {
  const waiting = [claim, prime].find((one) => one !== undefined && one.metadata.name === pending?.claim);
  if (waiting === undefined || (waiting.status?.phase ?? "Pending") !== "Pending") return undefined;
  const isRoutine = pending !== undefined && ROUTINE_REASONS.includes(pending.reason);
  return waiting === claim && path === "populator" && isRoutine ? undefined : waiting;
}

function withPrimeName(view: StatusView, message: string): string {
  const prime = nameOfPrime(view);
  return prime === undefined || message.startsWith(`[${prime}]`) ? message : `[${prime}] : ${message}`;
}

function pendingText(view: StatusView, message: string): string {
  return nameOfPrime(view) === undefined ? message : `target PVC ${view.observed.name} Pending and ${message}`;
}

/** The prime's name. It falls back to the observed prime, because the target's annotation is written slightly later. */
function nameOfPrime({ annotations, usesPopulator, observed: { prime } }: StatusView): string | undefined {
  return annotations[ANNOTATIONS.prime] ?? (usesPopulator ? prime?.metadata.name : undefined);
}
