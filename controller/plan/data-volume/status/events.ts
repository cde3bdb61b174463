/**
 * Events of a DataVolume. They derive from the difference between its old and new status, so each is sent once,
 * together with the status patch. To save writes, a phase that was skipped gets no event, and routine changes of the
 * Bound condition get one only if the phase change has none. Unlike CDI, decant sends no warning for a completed
 * import.
 */
import { reportableThroughput, throughputText } from "../../../../importer/contract/throughput.ts";
import type { Condition } from "../../../api/cdi.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { findCondition, isSameState } from "../../common/condition-times.ts";
import { SIZE_NOT_VALID, invalidSizeText } from "../../common/invalid-size.ts";
import { parseObject } from "../../common/pod/termination-message.ts";
import { SIZE_KEPT } from "../size/expand.ts";
import { WORDING, pausedText } from "../wording.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

export interface StatusEvent {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly message: string;
}

/** Reasons of the Running condition that cause no Warning event, whatever their message. */
const ORDINARY_REASONS: readonly string[] = ["Completed", "Scratch space required", "WaitingForTurn"];

/** Transient reasons of the Bound condition, whose events are Normal rather than Warning. */
const ROUTINE_WAITS: readonly string[] = ["SizeDetectionPodNotReady", "ImportPVCNotReady", "StorageProfileNotReady"];

/** @param conditions the new conditions */
export function eventsOf(
  view: StatusView,
  phase: DataVolumePhase,
  conditions: readonly Condition[],
): readonly StatusEvent[] {
  const { before } = view;
  const ofPhase = phase === (before.phase ?? "") ? undefined : phaseEvent(view, phase);
  const changed = (type: string): Condition | undefined => {
    const [old, current] = [findCondition(before.conditions, type), findCondition(conditions, type)];
    return isSameState(old, current) ? undefined : current;
  };
  const [bound, running, ready] = ["Bound", "Running", "Ready"].map(changed);
  const oldMessage = findCondition(before.conditions, "Running")?.message;
  return [
    bound === undefined ? undefined : boundEvent(view, bound, ofPhase !== undefined),
    ofPhase,
    invalidSizeEvent(view) ?? (ready && readyEvent(ready)),
    running === undefined || running.message === oldMessage || phase === "Succeeded"
      ? undefined
      : runningEvent(running),
  ].filter((event) => event !== undefined);
}

function phaseEvent(view: StatusView, phase: DataVolumePhase): StatusEvent | undefined {
  const { annotations, observed, claimPhase } = view;
  const { name } = observed;
  const podPhase = annotations[ANNOTATIONS.podPhase];
  if (phase === "Succeeded") return successEvent(view);
  if (phase === "Paused") return normal("ImportPaused", pausedText(name));
  if (phase === "Failed" && claimPhase === "Lost") return warning("ErrClaimLost", lostText(view));
  const { title } = WORDING[view.operation];
  const isScheduled = phase === `${title}Scheduled`;
  if (phase === "Failed" || (isScheduled && podPhase === "Failed")) {
    return warning(`${title}Failed`, `Failed to ${view.operation} into PVC ${name}`);
  }
  if (isScheduled) return normal(phase, `${title} into ${name} scheduled`);
  if (phase === "UploadReady") return normal(phase, `Upload into ${name} ready`);
  if (view.operation === "clone" && phase.endsWith("InProgress"))
    return normal(phase, `Clone into ${name} in progress`);
  // Send no "in progress" event for a worker that has already ended.
  const isSeen = podPhase === "Running" && !view.isTerminal;
  if (phase === "ImportInProgress" && isSeen) return normal(phase, `Import into ${name} in progress`);
  return undefined;
}

function lostText({ claim, observed: { name } }: StatusView): string {
  const volume = claim?.spec.volumeName ?? "";
  return volume === "" ? `PVC ${name} lost` : `PVC ${name} lost: volume ${volume} is gone, or another claim has it`;
}

/** The event for the phase Succeeded. A pre-populated PVC gets none, since nothing was imported. */
function successEvent(view: StatusView): StatusEvent | undefined {
  const { observed, operation, isPrePopulated, isExternal } = view;
  const { name } = observed;
  if (isPrePopulated) return undefined;
  if (isExternal) return normal("ExternalPopulationSucceeded", `PVC ${name} populated`);
  const { title, past } = WORDING[operation];
  return normal(`${title}Succeeded`, `Successfully ${past} into PVC ${name}${speedText(view)}`);
}

/** The annotation is checked again, because the PVC's owner can write it. */
function speedText({ annotations, operation }: StatusView): string {
  const throughput = reportableThroughput(parseObject(annotations[ANNOTATIONS.throughput] ?? "{}"));
  if (throughput === undefined || operation !== "import") return "";
  return ` in ${Math.round(throughput.seconds)} s: ${throughputText(throughput, "cluster")}`;
}

function boundEvent(view: StatusView, bound: Condition, hasPhaseEvent: boolean): StatusEvent | undefined {
  const { reason = "", message = "" } = bound;
  // A bound or simply pending PVC is normal progress. Send an event only if this pass sends none for the phase.
  if (bound.status === "True" || message === `PVC ${view.observed.name} Pending`)
    return hasPhaseEvent ? undefined : normal(reason, message);
  if (reason === "" || reason === "NotFound" || reason === "ClaimLost") return undefined;
  const { problem, observed } = view;
  if (problem?.reason === reason && problem.condition === "Running") return undefined;
  const isWarning =
    problem?.reason === reason
      ? !ROUTINE_WAITS.includes(reason)
      : observed.pending?.reason === reason && observed.pending.isWarning === true;
  return isWarning ? warning(reason, message) : normal(reason, message);
}

/** Warns once of an invalid size. If the stored Ready condition already has the text, the event was sent before. */
function invalidSizeEvent({ dataVolume, before }: StatusView): StatusEvent | undefined {
  const text = invalidSizeText(dataVolume.spec);
  if (text === undefined || findCondition(before.conditions, "Ready")?.message?.startsWith(text) === true)
    return undefined;
  return warning(SIZE_NOT_VALID, text);
}

function readyEvent({ status, reason = "", message = "" }: Condition): StatusEvent | undefined {
  if (status !== "True" || reason === "") return undefined;
  return reason === SIZE_KEPT ? normal(reason, message) : warning(reason, message);
}

function runningEvent({ status, reason = "", message = "" }: Condition): StatusEvent | undefined {
  if (status === "True" || reason === "" || message === "" || ORDINARY_REASONS.includes(reason)) return undefined;
  return warning(reason, message);
}

function normal(reason: string, message: string): StatusEvent {
  return { type: "Normal", reason, message };
}

function warning(reason: string, message: string): StatusEvent {
  return { type: "Warning", reason, message };
}
