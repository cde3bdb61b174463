/**
 * The Running condition: the worker's state, or why there is no worker, from the PVC's annotations. KubeVirt shows
 * DataVolumeError if it is False with the reason `Error` or `ImagePullFailed`.
 */
import { parseGoBool } from "../../../api/go-bool.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { passedOn } from "../../../api/reasons.ts";
import type { Finding } from "../../common/condition-times.ts";
import { problemIn, workFinding } from "./finding.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

const UNSCHEDULABLE = "Importer pod cannot be scheduled";

export function runningFinding(view: StatusView, phase: DataVolumePhase): Finding {
  const problem = problemIn("Running", view, phase);
  if (problem !== undefined) return problem;
  const { annotations } = view;
  if (parseGoBool(annotations[ANNOTATIONS.podSchedulable]) === false) {
    return workFinding("Running", "False", "Unschedulable", unschedulableText(view));
  }
  const reason = passedOn(annotations[ANNOTATIONS.runningReason] ?? "");
  const message = annotations[ANNOTATIONS.runningMessage];
  const text = annotations[ANNOTATIONS.running];
  const isRunning = text === undefined ? false : parseGoBool(text);
  if (isRunning === undefined) return workFinding("Running", "Unknown", reason, message);
  return workFinding("Running", isRunning ? "True" : "False", reason, message);
}

/** The scheduler's message says why each node does not fit. */
function unschedulableText({ now: { worker } }: StatusView): string {
  const scheduled = worker?.status?.conditions?.find(({ type }) => type === "PodScheduled");
  const words = scheduled?.status === "True" ? undefined : scheduled?.message;
  return words === undefined || words === "" ? UNSCHEDULABLE : `${UNSCHEDULABLE}: ${words}`;
}
