/**
 * Records the worker pod's state in its PVC's annotations, which outlive the pod and are read by the later steps and by clients.
 * Unchanged and short-lived states are not written: a starting pod is reported only if it is slow.
 */
import { defined } from "../../../api/defined.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf, filterKeys, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, APP, LABELS } from "../../../api/names.ts";
import { externalReason } from "../../../api/reasons.ts";
import { sinceMs } from "../../../api/time.ts";
import type { MapChange } from "../../common/action-list.ts";
import { finishedStageAnnotations, isPaused } from "../../common/checkpoints.ts";
import { stateWithWarning } from "../../common/pod/pod-warning.ts";
import {
  COMPLETE,
  STARTING,
  runningState,
  markTooSmall,
  stopped,
  terminatedState,
  workerStatus,
  isUnschedulable,
  reportedStatus,
  type RunningState,
} from "../../common/pod/running-state.ts";
import { parseTermination } from "../../common/pod/termination-message.ts";
import { claimEvent } from "../claim-events.ts";
import { operationOfFilled } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { WORDING, pausedText } from "../wording.ts";
import { requestHash } from "./current-request.ts";
import { endingOf, type Ending } from "./ending.ts";
import { exportHash, exportOfPod } from "./nbd-export.ts";
import { podNameAnnotation } from "./object-name.ts";
import { replaceFailedPod } from "./pod-lifecycle.ts";
import { recordState } from "./record-state.ts";
import { reportDiskFit } from "./report-disk-fit.ts";
import { reportWarnings } from "./report-warnings.ts";
import { removeEndedWorker, removeWorker } from "./worker-removal.ts";

/** A pod that has not started within this time is reported in the PVC's annotations. */
const SLOW_START_MS = 10_000;

const PREALLOCATED_TEXT = "Preallocation applied";

export function reportWorker(draft: DataVolumeDraft, claim: Claim, pod: Pod): void {
  const ending = endingOf(pod);
  // Record the result of a pod that ended while it was terminating, except for a clone. A clone's worker may have been
  // deleted because another pod wrote the source, in which case its copy is inconsistent.
  const counts = operationOfFilled(claim) !== "clone" && (ending?.how === "complete" || ending?.how === "terminal");
  if (isTerminating(pod) && !counts) return;
  if (ending !== undefined) return reportEnding(draft, claim, pod, ending);
  const state = keepingPullError(stateWithWarning(pod, draft.observed.cluster), claim);
  if (isStarting(claim, pod, state)) {
    // A pod cannot start before its PVC is bound. The Bound condition reports that wait, so report nothing here.
    if (claim.status?.phase !== "Bound") return;
    const { volume, now } = draft.observed;
    const ageMs = sinceMs(pod.metadata.creationTimestamp, now);
    const restMs = SLOW_START_MS - Math.min(ageMs, sinceMs(volume?.status?.lastPhaseTransitionTime, now));
    if (restMs > 0) return draft.requeue(restMs);
  }
  ensureLabel(draft, claim);
  const annotations = {
    ...commonAnnotations(claim, pod),
    ...(reportsPreallocation(pod) ? { [ANNOTATIONS.preallocation]: "true" } : {}),
    [ANNOTATIONS.podPhase]: pod.status?.phase ?? "Pending",
  };
  if (state === undefined) {
    // The recorded state is that of an earlier pod.
    const isStale = pod.status?.phase === "Pending" && annotationsOf(claim)[ANNOTATIONS.running] === "true";
    if (isStale) return recordState(draft, claim, stopped(externalReason("ContainerCreating"), ""), { annotations });
    return draft.annotate(claim, annotations);
  }
  recordState(draft, claim, state, { annotations, ...(hasCrashed(pod) ? { event: "ErrImportFailed" } : {}) });
}

/**
 * Keeps the recorded cause of a failed image pull. Between attempts, a kubelet before 1.32 reports only the back-off.
 */
function keepingPullError(state: RunningState | undefined, claim: Claim): RunningState | undefined {
  const recorded = annotationsOf(claim)[ANNOTATIONS.runningMessage] ?? "";
  const hasCause = state?.reason === "ImagePullFailed" && recorded.startsWith(`${state.message}: `);
  return hasCause ? { ...state, message: recorded } : state;
}

/** The annotations for the PVC of a finished import, whether or not the import needed a pod. */
export function completeAnnotations(claim: Claim, podName: string): MapChange {
  const before = annotationsOf(claim);
  return {
    [podNameAnnotation(claim)]: podName,
    [ANNOTATIONS.podSchedulable]: "true",
    [ANNOTATIONS.podRestarts]: before[ANNOTATIONS.podRestarts] ?? "0",
    [ANNOTATIONS.importRequiresScratch]: "false",
    ...(before[ANNOTATIONS.importRequiresDirectIo] === undefined
      ? {}
      : { [ANNOTATIONS.importRequiresDirectIo]: "false" }),
    [ANNOTATIONS.podPhase]: "Succeeded",
  };
}

/** Adds the `app` label unless the PVC has one. */
export function ensureLabel(draft: DataVolumeDraft, claim: Claim): void {
  if (claim.metadata.labels?.[LABELS.app] === undefined) draft.label(claim, { [LABELS.app]: APP });
}

/** Sends the success event for a PVC filled in place. If a prime was filled, the handover step sends it instead. */
export function emitSuccessEvent(draft: DataVolumeDraft, claim: Claim): void {
  const { target } = draft.observed;
  if (target === undefined || target.metadata.uid !== claim.metadata.uid) return;
  if (isPaused(target)) return claimEvent(draft, claim, "Normal", "ImportPaused", pausedText(claim.metadata.name));
  const { title } = WORDING[operationOfFilled(claim)];
  claimEvent(draft, claim, "Normal", `${title}Succeeded`, `${title} Successful`);
}

function reportEnding(draft: DataVolumeDraft, claim: Claim, pod: Pod, ending: Ending): void {
  const common = commonAnnotations(claim, pod);
  ensureLabel(draft, claim);
  switch (ending.how) {
    case "complete":
      return reportSuccess(draft, claim, pod);
    case "scratch": {
      const state = stopped("Scratch space required", "scratch space required and none found");
      recordState(draft, claim, state, { annotations: { ...common, [ANNOTATIONS.importRequiresScratch]: "true" } });
      return removeWorker(draft, pod);
    }
    case "out of memory": {
      const annotations = { ...common, [ANNOTATIONS.importRequiresDirectIo]: "true" };
      recordState(draft, claim, terminatedState(ending.terminated), { annotations, event: "ErrImportFailed" });
      return removeWorker(draft, pod);
    }
    case "terminal": {
      const { code, message, isChecksum } = ending;
      const annotations = isChecksum
        ? { [ANNOTATIONS.podPhase]: "Failed", [ANNOTATIONS.importFatalError]: "true" }
        : { [ANNOTATIONS.podPhase]: "Running", [ANNOTATIONS.terminal]: code };
      recordState(draft, claim, stopped(isChecksum ? "ChecksumError" : "Error", markTooSmall(message)), {
        annotations: {
          ...common,
          ...annotations,
          [ANNOTATIONS.requestHash]: requestHash(draft.observed, claim),
          [ANNOTATIONS.exportHash]: exportHash(exportOfPod(pod)),
        },
        event: "ErrImportFailed",
      });
      return removeEndedWorker(draft, pod);
    }
    case "failed": {
      recordState(draft, claim, stopped(externalReason(ending.reason), ending.message), {
        annotations: { ...common, [ANNOTATIONS.podPhase]: "Failed" },
        event: "ErrImportFailed",
      });
      return replaceFailedPod(draft, pod);
    }
  }
}

function reportSuccess(draft: DataVolumeDraft, claim: Claim, pod: Pod): void {
  const result = parseTermination(workerStatus(pod)?.state?.terminated?.message);
  recordState(draft, claim, runningState(pod) ?? stopped("Completed", COMPLETE), {
    annotations: {
      ...commonAnnotations(claim, pod),
      ...completeAnnotations(claim, pod.metadata.name),
      ...finishedStageAnnotations(claim, pod.metadata.uid, result?.stage),
      [ANNOTATIONS.podRestarts]: restartsOf(claim, pod),
      ...defined({ [ANNOTATIONS.firmware]: result?.firmware }),
      [ANNOTATIONS.throughput]: result?.throughput && JSON.stringify(result.throughput),
      ...(result?.preallocationApplied === true || reportsPreallocation(pod)
        ? { [ANNOTATIONS.preallocation]: "true" }
        : {}),
    },
  });
  const newLabels = filterKeys(result?.labels, (name) => claim.metadata.labels?.[name] === undefined);
  draft.label(claim, newLabels);
  reportWarnings(draft, claim, result?.warnings ?? []);
  emitSuccessEvent(draft, claim);
  reportDiskFit(draft, claim, result ?? {});
  removeEndedWorker(draft, pod);
}

/** Annotations that are set in every state of the pod. */
function commonAnnotations(claim: Claim, pod: Pod): MapChange {
  return {
    [podNameAnnotation(claim)]: pod.metadata.name,
    [ANNOTATIONS.podSchedulable]: String(!isUnschedulable(pod)),
    [ANNOTATIONS.podRestarts]: restartsOf(claim, pod),
    [ANNOTATIONS.importRequiresScratch]: annotationsOf(claim)[ANNOTATIONS.importRequiresScratch] ?? "false",
  };
}

/** The highest restart count of this PVC's workers so far, since each new pod counts from zero. */
function restartsOf(claim: Claim, pod: Pod): string {
  const before = annotationsOf(claim)[ANNOTATIONS.podRestarts] ?? "";
  const counted = reportedStatus(pod)?.restartCount ?? 0;
  return String(Math.max(/^\d{1,9}$/.test(before) ? Number(before) : 0, counted));
}

function isStarting(claim: Claim, pod: Pod, state: RunningState | undefined): boolean {
  if (annotationsOf(claim)[podNameAnnotation(claim)] !== undefined) return false;
  if ((pod.status?.phase ?? "Pending") !== "Pending" || isUnschedulable(pod)) return false;
  return state === undefined || (STARTING.includes(state.reason) && state.message === "");
}

/** True if the worker has failed and the kubelet will restart it. */
function hasCrashed(pod: Pod): boolean {
  const { state, lastState } = reportedStatus(pod) ?? {};
  const terminated = state?.terminated ?? (state?.waiting === undefined ? undefined : lastState?.terminated);
  return terminated !== undefined && terminated.exitCode !== 0;
}

/** Detects preallocation for a worker whose termination message is plain text rather than JSON. A warning may quote any text. */
function reportsPreallocation(pod: Pod): boolean {
  const { message = "" } = workerStatus(pod)?.state?.terminated ?? {};
  return message.includes(PREALLOCATED_TEXT) && parseTermination(message)?.warnings === undefined;
}
