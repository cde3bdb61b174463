/**
 * A DataVolume's progress and restart count. Both come from untrusted annotations or metrics, so their format is validated.
 */
import { ANNOTATIONS } from "../../../api/names.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { findMeasuringPod } from "../size/measuring-pod.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

const UNKNOWN = "N/A";
const DONE = "100.0%";

const PROGRESS = /^\d{1,3}(?:\.\d{1,2})?%$/;

/** A restart count. Nine digits are enough for thirty years at one restart per second. */
const RESTARTS = /^\d{1,9}$/;

/** @returns the previous progress, if any, while there is no PVC */
export function progressOf(view: StatusView, phase: DataVolumePhase): string | undefined {
  const { claim, path, before, annotations, observed } = view;
  if (claim === undefined) return before.progress;
  if (view.operation === "upload" || view.isPrePopulated) return UNKNOWN;
  if ((phase === "Succeeded" || phase === "Paused") && path !== "none") return DONE;
  // Each stage counts from the start.
  if (before.phase === "Paused") return UNKNOWN;
  if (path === "populator") return progressIn(annotations[ANNOTATIONS.populatorProgress]) ?? UNKNOWN;
  return progressIn(observed.progress) ?? progressIn(before.progress) ?? UNKNOWN;
}

/** The restart count of the worker or the measuring pod; undefined for zero, which the status omits. */
export function restartsOf({ annotations, claim, before, observed }: StatusView): number | undefined {
  if (claim === undefined) {
    const pod = findMeasuringPod(observed);
    return pod === undefined ? before.restartCount : workerStatus(pod)?.restartCount || undefined;
  }
  const text = annotations[ANNOTATIONS.podRestarts] ?? "";
  const restarts = RESTARTS.test(text) ? Number(text) : 0;
  return restarts === 0 ? undefined : restarts;
}

function progressIn(text: string | undefined): string | undefined {
  return text !== undefined && PROGRESS.test(text) ? text : undefined;
}
