/**
 * The Running condition: the worker's state, or why there is no worker, from the PVC's annotations. KubeVirt shows
 * DataVolumeError if it is False with the reason `Error` or `ImagePullFailed`.
 */
import { parseGoBool } from "../../../api/go-bool.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { externalReason } from "../../../api/reasons.ts";
import type { ConditionState } from "../../common/condition-times.ts";
import { schedulerMessage } from "../../common/pod/running-state.ts";
import { problemIn, reasonedCondition } from "./condition-texts.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

export const UNSCHEDULABLE = "Importer pod cannot be scheduled";

export function runningCondition(view: StatusView, phase: DataVolumePhase): ConditionState {
  const problem = problemIn("Running", view, phase);
  if (problem !== undefined) return problem;
  const { annotations } = view;
  if (parseGoBool(annotations[ANNOTATIONS.podSchedulable]) === false) {
    return reasonedCondition("Running", "False", "Unschedulable", unschedulableText(view));
  }
  const reason = externalReason(annotations[ANNOTATIONS.runningReason] ?? "");
  const message = annotations[ANNOTATIONS.runningMessage];
  const text = annotations[ANNOTATIONS.running];
  const isRunning = text === undefined ? false : parseGoBool(text);
  if (isRunning === undefined) return reasonedCondition("Running", "Unknown", reason, message);
  if (!isRunning) return reasonedCondition("Running", "False", reason, message);
  const { waitingFor, speed = message } = view.observed;
  return reasonedCondition("Running", "True", reason, waitingFor === undefined ? speed : `Waiting for ${waitingFor}`);
}

function unschedulableText({ observed: { worker } }: StatusView): string {
  const message = schedulerMessage(worker);
  return message === undefined || message === "" ? UNSCHEDULABLE : `${UNSCHEDULABLE}: ${message}`;
}
