/**
 * Measures disk.img on a filesystem source. All clones of a source share one measuring pod, which any of them may
 * create. When the source PVC is reconciled, the result is stored on it and the pod is removed. A pod with the
 * retainAfterCompletion annotation stays as long as its result is valid.
 */
import { quantityInBytes } from "../../../../importer/contract/quantity.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import { createHelper, supervisePod } from "../../common/helper-objects.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { taskArgs, taskPod, type TaskPod } from "../../common/pod/task-pod.ts";
import { parseTermination } from "../../common/pod/termination-message.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { capacityOf } from "../target/claim-size.ts";
import { sourceAttachment } from "../worker/transfer-pod.ts";
import { isWorkerOf, removeWorker } from "../worker/worker-removal.ts";
import { checkNotDeleted, checkNoWriter, claimSource, type ClaimSource } from "./source.ts";
import { readerPlacement, replaceMisplacedPod } from "./temporary-objects.ts";

/** The size of the source's disk.img in bytes, 0 if there is no such file, or why the size is not known yet. */
export function detectSize(draft: DataVolumeDraft, source: ClaimSource): number | Blocker {
  const { object } = source;
  const { lookup, cluster } = draft.observed;
  const { [ANNOTATIONS.virtualSize]: size = "", [ANNOTATIONS.sourceCapacity]: capacity = "" } = annotationsOf(object);
  if (isSize(size) && quantityInBytes(capacity) === capacityOf(object)) return Number(size);

  const name = podName(object);
  const pod = lookup.get("Pod", source.namespace, name);
  const waiting: Blocker = {
    reason: "SizeDetectionPodNotReady",
    message: `Pod ${source.namespace}/${name} is measuring the source`,
  };
  const placement = readerPlacement(source, cluster);
  if (pod !== undefined) {
    if (isWorkerOf(pod, object)) replaceMisplacedPod(draft, pod, placement);
    return supervisePod(draft, pod, draft.observed) ?? waiting;
  }
  const attachment = sourceAttachment(object);
  const annotations = {
    [ANNOTATIONS.sourceCapacity]: String(capacityOf(object)),
    ...(annotationsOf(draft.observed.dataVolume)[ANNOTATIONS.podRetain] === "true"
      ? { [ANNOTATIONS.podRetain]: "true" }
      : {}),
  };
  const task: TaskPod = {
    role: POD_ROLES.sizeDetection,
    metadata: { name, namespace: source.namespace, annotations, ownerReferences: [controllerReference(object)] },
    args: taskArgs("clone-size", draft.observed, `--source=${attachment.path}`),
    placement,
    attachments: [attachment],
  };
  return (
    checkNoWriter(source, draft.observed) ??
    checkNotDeleted(source) ??
    createHelper(draft, taskPod(task, cluster), draft.observed) ??
    waiting
  );
}

/** Stores the measured size on the source PVC, and drops it when a pod writes the PVC. */
export function planSizeDetection(draft: DataVolumeDraft): void {
  const { target, lookup } = draft.observed;
  if (target?.metadata.uid === undefined) return;
  const found = lookup.get("Pod", target.metadata.namespace, podName(target));
  const pod = found !== undefined && isWorkerOf(found, target) ? found : undefined;
  if (pod === undefined && annotationsOf(target)[ANNOTATIONS.virtualSize] === undefined) return;
  // A VM that writes the PVC may grow its disk, so the stored size is dropped.
  const hasWriter = checkNoWriter(claimSource(target, lookup), draft.observed) !== undefined;
  if (hasWriter)
    draft.annotate(target, { [ANNOTATIONS.virtualSize]: undefined, [ANNOTATIONS.sourceCapacity]: undefined });
  if (pod === undefined || isTerminating(pod)) return;

  const capacity = String(capacityOf(target));
  const { [ANNOTATIONS.sourceCapacity]: measuredAt = capacity, [ANNOTATIONS.podRetain]: retain } = annotationsOf(pod);
  // Remove a pod that has failed or is outdated, or that would keep the terminating PVC from being deleted.
  if (hasWriter || measuredAt !== capacity || pod.status?.phase === "Failed" || isTerminating(target))
    return removeWorker(draft, pod);
  const terminated = workerStatus(pod)?.state?.terminated;
  const size = terminated?.exitCode === 0 ? (parseTermination(terminated.message)?.message ?? "") : "";
  if (!isSize(size)) return;
  draft.annotate(target, { [ANNOTATIONS.virtualSize]: size, [ANNOTATIONS.sourceCapacity]: capacity });
  if (retain !== "true") removeWorker(draft, pod);
}

function podName({ metadata }: Claim): string {
  return `size-detection-${metadata.uid}`;
}

function isSize(text: string): boolean {
  return /^\d{1,15}$/.test(text);
}
