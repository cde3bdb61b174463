/**
 * The pod that measures a DataVolume's image. It has an importer's labels and settings, so the same network policies and limits
 * apply to it.
 */
import type { DataVolume, Placement } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import { fingerprint } from "../../../api/fingerprint.ts";
import type { Pod } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import { importAnnotations } from "../../common/import-annotations.ts";
import { SHARED_DIR, overrideEnvironment, sourceEnvironment } from "../../common/pod/environment.ts";
import { serveDisk, sharedVolume, withArchitecture } from "../../common/pod/node-pull.ts";
import { podAnnotations } from "../../common/pod/pod-annotations.ts";
import { sourceMounts } from "../../common/pod/source-mounts.ts";
import { taskArgs, taskPod, type TaskPod } from "../../common/pod/task-pod.ts";
import { diskIdentity, readOverrides, requestFrom, type WorkerRequest } from "../../common/pod/worker-request.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { retryRequest } from "../worker/retry.ts";

export function measuringPodName({ metadata }: DataVolume): string {
  return `measure-${metadata.uid}`;
}

export function findMeasuringPod({ dataVolume, lookup, namespace }: ObservedDataVolume): Pod | undefined {
  return dataVolume && lookup.get("Pod", namespace, measuringPodName(dataVolume));
}

export function measuredRequest(dataVolume: DataVolume): WorkerRequest {
  const annotations = importAnnotations({
    source: dataVolume.spec.source,
    contentType: undefined,
    preallocation: false,
  });
  return { ...requestFrom(annotations ?? {}), ...readOverrides(annotationsOf(dataVolume)) };
}

export function measuringPod(
  observed: ObservedDataVolume,
  dataVolume: DataVolume,
  request: WorkerRequest,
  placement: Placement,
): Pod {
  const { cluster, namespace } = observed;
  const { maxMeasuredSize } = cluster.settings;
  const name = measuringPodName(dataVolume);
  const annotations = {
    ...podAnnotations(dataVolume),
    ...defined({
      [ANNOTATIONS.podServiceAccount]: dataVolume.spec.serviceAccountName,
      [ANNOTATIONS.podPriorityClass]: dataVolume.spec.priorityClassName,
      [ANNOTATIONS.retried]: retryRequest(observed),
    }),
    // The hash includes the size limit: the pod stops reading there, so its result is not valid for another limit.
    [ANNOTATIONS.requestHash]: fingerprint([diskIdentity(request), maxMeasuredSize]),
  };
  const { labels = {} } = dataVolume.metadata;
  const env = [
    ...sourceEnvironment(request, cluster),
    ...overrideEnvironment(request, cluster),
    { name: "DECANT_CONTROLLER", value: "1" },
    { name: "IMPORTER_IMAGE_SIZE", value: String(maxMeasuredSize) },
  ];
  const shared = request.nodePull ? [{ volume: sharedVolume, path: SHARED_DIR }] : [];
  const task: TaskPod = {
    role: POD_ROLES.importer,
    metadata: { name, namespace, labels, annotations, ownerReferences: [controllerReference(dataVolume)] },
    args: taskArgs("measure", observed),
    placement: withArchitecture(placement, request),
    container: { env },
    mounts: [...sourceMounts(name, request, cluster), ...shared],
    ...(request.nodePull ? serveDisk(request, cluster.settings) : {}),
  };
  return taskPod(task, cluster);
}
