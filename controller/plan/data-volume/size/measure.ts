/**
 * Finds the size for an import that requests none. A pod measures the image, and is kept until the PVC exists, because
 * its status holds the result.
 */
import { MIB } from "../../../../importer/contract/target-size.ts";
import type { DataVolume } from "../../../api/cdi.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Pod } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { externalReason, type Reason } from "../../../api/reasons.ts";
import { createHelper } from "../../common/helper-objects.ts";
import { readPlacement } from "../../common/pod/placement.ts";
import { stateWithWarning } from "../../common/pod/pod-warning.ts";
import { provideProxyCertificates, proxyCertificatesFor } from "../../common/pod/proxy-certificates.ts";
import { isUnschedulable, schedulerMessage, workerStatus } from "../../common/pod/running-state.ts";
import { parseTermination } from "../../common/pod/termination-message.ts";
import type { WorkerRequest } from "../../common/pod/worker-request.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { userAnnotations } from "../user-annotations.ts";
import { storageRequest } from "../target/claim-size.ts";
import type { SourceSize } from "../target/render-claim.ts";
import { withStrictOf } from "../worker/current-request.ts";
import { endingOf } from "../worker/ending.ts";
import { isCorrected, replaceFailedPod } from "../worker/pod-lifecycle.ts";
import { WAIT_POLL_MS, waitsForTurn } from "../worker/start-worker.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { findMeasuringPod, measuredRequest, measuringPod, measuringPodName } from "./measuring-pod.ts";

export const SIZE_REMEDY = "Give the DataVolume a size in spec.storage.resources.requests.storage";

export function isMeasured(dataVolume: Pick<DataVolume, "spec">): boolean {
  const { http, s3, gcs, registry } = dataVolume.spec.source ?? {};
  const { storage } = dataVolume.spec;
  return (
    storage !== undefined &&
    storageRequest(storage.resources) === undefined &&
    (http ?? s3 ?? gcs ?? registry) !== undefined
  );
}

function sizeForDisk(diskSize: number): SourceSize {
  return { bytes: Math.ceil(diskSize / MIB) * MIB, isFilesystem: false };
}

/** @returns undefined if the size is not known yet, after reporting why */
export function measureImage(draft: DataVolumeDraft, dataVolume: DataVolume): SourceSize | undefined {
  const found = measure(draft, dataVolume);
  if (typeof found === "number") return sizeForDisk(found);
  const progress = `Pod ${measuringPodName(dataVolume)} is measuring the image`;
  const cost = "A compressed raw disk is downloaded once just for that, unless the DataVolume has a size";
  if (found === undefined) draft.problem("SizeDetectionPodNotReady", `${progress}. ${cost}`, { phase: "Pending" });
  else draft.problem(found.reason, found.message, { condition: "Running", phase: "Pending" });
  return undefined;
}

export function removeMeasuringPod(draft: DataVolumeDraft): void {
  const { dataVolume, target } = draft.observed;
  const pod = findMeasuringPod(draft.observed);
  if (pod === undefined || dataVolume === undefined || !isControlledBy(pod, dataVolume)) return;
  if (target !== undefined || !isMeasured(dataVolume)) removeWorker(draft, pod);
}

/** @returns the disk's size in bytes, or an obstacle, or undefined while the measurement is in progress */
function measure(draft: DataVolumeDraft, dataVolume: DataVolume): number | Blocker | undefined {
  const { observed } = draft;
  const parsed = readPlacement(observed.cluster.cdi, userAnnotations(observed));
  if ("refused" in parsed) return { reason: "ErrPlacement", message: parsed.refused };
  const request = measuredRequest(dataVolume);
  const pod = findMeasuringPod(observed);
  const wanted = measuringPod(observed, dataVolume, pod ? withStrictOf(pod, request) : request, parsed.placement);
  if (pod === undefined) return waitToMeasure(draft, request) ?? createHelper(draft, wanted, observed);
  if (isTerminating(pod) || isOutdated(observed, pod, wanted, request)) {
    removeWorker(draft, pod);
    return undefined;
  }
  provideProxyCertificates(draft, pod, request, observed);
  return collectResult(draft, pod);
}

function waitToMeasure(draft: DataVolumeDraft, request: WorkerRequest): Blocker | undefined {
  const { cluster, namespace } = draft.observed;
  const certificates = proxyCertificatesFor(request, cluster);
  const missing = certificates !== undefined && "missing" in certificates ? certificates.missing : undefined;
  const message = missing ?? waitsForTurn(namespace, undefined, cluster);
  if (message === undefined) return undefined;
  draft.requeue(WAIT_POLL_MS);
  return { reason: missing === undefined ? "WaitingForTurn" : "ErrStartingPod", message };
}

/**
 * Whether the measuring pod must be replaced: the import's settings have changed, or the user has asked for a retry. A
 * retry also replaces a pod that has ended, because the old result is read from that pod for as long as it exists.
 */
function isOutdated(observed: ObservedDataVolume, pod: Pod, wanted: Pod, request: WorkerRequest): boolean {
  const differs = (name: string): boolean => annotationsOf(pod)[name] !== annotationsOf(wanted)[name];
  const isRetried = differs(ANNOTATIONS.retried);
  if (differs(ANNOTATIONS.requestHash) || (isRetried && endingOf(pod) !== undefined)) return true;
  return isCorrected(observed, pod, () => ({
    overrides: request,
    isRetried,
    hasOtherPlacement: differs(ANNOTATIONS.placementHash),
  }));
}

function collectResult(draft: DataVolumeDraft, pod: Pod): number | Blocker | undefined {
  const { cluster } = draft.observed;
  const failed = (reason: Reason, cause: string): Blocker => ({
    reason,
    message: `Cannot measure the image: ${cause}`,
  });
  const ending = endingOf(pod);
  if (ending?.how === "terminal") return failed("Error", ending.message);
  if (ending?.how === "complete") {
    const text = parseTermination(workerStatus(pod)?.state?.terminated?.message)?.message ?? "";
    if (!/^\d{1,16}$/.test(text)) return failed("Error", `pod ${pod.metadata.name} reported no size. ${SIZE_REMEDY}`);
    const limit = cluster.settings.maxMeasuredSize;
    if (Number(text) <= limit) return Number(text);
    const cause = `The disk has at least ${text} bytes, and the limit without a size is ${limit}`;
    return {
      reason: "Error",
      message: `${cause}. ${SIZE_REMEDY}, or have the controller's --max-measured-size raised`,
    };
  }
  if (pod.status?.phase === "Failed") {
    replaceFailedPod(draft, pod);
    return failed(externalReason(pod.status.reason ?? "Error"), pod.status.message ?? "its pod failed");
  }
  if (isUnschedulable(pod)) return failed("Unschedulable", schedulerMessage(pod) ?? "");
  const state = stateWithWarning(pod, cluster);
  return state?.message ? failed(state.reason, state.message) : undefined;
}
