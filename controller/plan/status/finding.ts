/**
 * Builds a DataVolume's conditions: truncates their texts, and assigns the pass's problem to one of them.
 */
import type { Condition } from "../../api/cdi.ts";
import { cutText } from "../../api/cut-text.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import type { Finding } from "../condition-times.ts";
import type { ImportView } from "./import-view.ts";
import type { DataVolumePhase } from "./phase.ts";

/** Of a condition's reason and message, in bytes: the limits that Kubernetes' own conditions have. */
const MAX_REASON_LENGTH = 1024;
const MAX_MESSAGE_LENGTH = 32_768;

export function finding(type: string, status: Condition["status"], reason = "", message = ""): Finding {
  return {
    type,
    status,
    ...(reason === "" ? {} : { reason: cutText(reason, MAX_REASON_LENGTH) }),
    ...(message === "" ? {} : { message: cutText(message, MAX_MESSAGE_LENGTH) }),
  };
}

/**
 * The pass's problem, if it belongs in this condition. Once the PVC is bound, problems appear under Running. A finished import
 * has none.
 */
export function problemIn(type: "Bound" | "Running", view: ImportView, phase: DataVolumePhase): Finding | undefined {
  const { problem, claimPhase } = view;
  if (problem === undefined || phase === "Succeeded" || phase === "Failed") return undefined;
  const shownIn = claimPhase === "Bound" ? "Running" : (problem.condition ?? "Bound");
  return shownIn === type ? finding(type, "False", problem.reason, problem.message) : undefined;
}

/** What a DataVolume in this phase waits for, if that is a consumer. */
export function consumerText(phase: DataVolumePhase): string | undefined {
  if (phase !== "WaitForFirstConsumer" && phase !== "PendingPopulation") return undefined;
  const remedy = `or set the annotation ${ANNOTATIONS.immediateBind} on the PVC`;
  return `Waiting for a first consumer, which decides the node: start a VM or pod that uses the PVC, ${remedy}`;
}
