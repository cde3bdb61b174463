/**
 * Finds the digest of a DataImportCron's source when its schedule is due. A short-lived pod in the cron's namespace does it,
 * so the controller contacts no tenant's URL and reads no tenant's Secret.
 */
import { DIGEST_PATTERN } from "../../../importer/contract/transfer.ts";
import type { DataImportCron, Placement } from "../../api/cdi.ts";
import { truncate } from "../../api/truncate.ts";
import { defined } from "../../api/defined.ts";
import type { Pod } from "../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { controllerReference, isControlledBy } from "../../api/ownership.ts";
import { POD_ROLES, hasEnded } from "../../api/pods.ts";
import { NEVER, nextRun } from "../../api/schedule.ts";
import { ageMs, formatTime } from "../../api/time.ts";
import type { ActionList, MapChange } from "../common/action-list.ts";
import { importAnnotations } from "../common/import-annotations.ts";
import { SHARED_DIR, sourceEnvironment } from "../common/pod/environment.ts";
import { serveDisk, sharedVolume, withArchitecture } from "../common/pod/node-pull.ts";
import { readPlacement } from "../common/pod/placement.ts";
import { removeIfOutdated } from "../common/pod/pod-settings.ts";
import { stateWithWarning } from "../common/pod/pod-warning.ts";
import { proxyCertificatesFor, provideProxyCertificates } from "../common/pod/proxy-certificates.ts";
import { runningState, schedulerMessage, workerStatus } from "../common/pod/running-state.ts";
import { sourceMounts } from "../common/pod/source-mounts.ts";
import { taskArgs, taskPod } from "../common/pod/task-pod.ts";
import { parseTermination } from "../common/pod/termination-message.ts";
import { requestFrom, type WorkerRequest } from "../common/pod/worker-request.ts";
import { rejectedCreate } from "../common/rejection.ts";
import type { ObservedCron } from "./observed-cron.ts";

/** A failed poll is repeated after this long, unless the schedule is due earlier. */
const RETRY_MS = 60_000;

/**
 * How long a polled digest that has not been imported yet counts as current. If a quota blocks its import, for example,
 * the import is retried for this long without another poll.
 */
const UNUSED_DIGEST_MS = 5 * 60_000;

/**
 * A poll at most this old always counts as current, which allows for clock skew. The poll's time comes from the
 * controller and the cron's creation time from the API server, so a new poll may seem to predate the cron.
 */
const CLOCK_SKEW_MS = 2000;

/** The time limit of a poll pod, which is long enough for a node to pull a large image. */
const TIMEOUT_MS = 15 * 60_000;

/** A poll pod that has not started within this time is reported in the cron's status. */
const SLOW_START_MS = 30_000;

const MAX_ERROR_LENGTH = 1024;
const PULL_CONTAINER = "image";

type PollResult = { readonly digest: string } | { readonly error: string };

/**
 * Starts a poll that is due, or records its result.
 * @returns the cron's annotations, with this pass's changes
 */
export function planPoll(list: ActionList, observed: ObservedCron): MapChange {
  const { cron, now, lookup } = observed;
  const annotations = followSchedule(list, cron);
  const pod = lookup.get("Pod", cron.metadata.namespace, podName(cron));
  const dueInMs = Date.parse(annotations[ANNOTATIONS.nextCronTime] ?? "") - now.getTime();
  const isDue = cron.spec.schedule !== "" && !(dueInMs > 0);
  const isOwn = pod !== undefined && isControlledBy(pod, cron) && !isTerminating(pod);
  if (!isDue) {
    if (isOwn) list.delete(pod);
    if (dueInMs > 0) list.requeue(dueInMs);
    return annotations;
  }

  const result =
    pod === undefined ? startPoll(list, observed) : isOwn ? collectPollResult(list, observed, pod) : undefined;
  if (result === undefined) return annotations;
  const scheduled = nextRun(cron.spec.schedule, now);
  const pollError = "error" in result ? result.error : undefined;
  const error = "invalid" in scheduled ? `The schedule is not valid: ${scheduled.invalid}` : pollError;
  const retryAt = pollError === undefined ? Infinity : now.getTime() + RETRY_MS;
  const next = "invalid" in scheduled ? NEVER.getTime() : Math.min(scheduled.getTime(), retryAt);
  const change = {
    ...("digest" in result ? { [ANNOTATIONS.desiredDigest]: result.digest } : {}),
    [ANNOTATIONS.pollError]: error && truncate(error, MAX_ERROR_LENGTH),
    [ANNOTATIONS.pollSchedule]: cron.spec.schedule,
    [ANNOTATIONS.lastCronTime]: formatTime(now),
    [ANNOTATIONS.nextCronTime]: formatTime(new Date(next)),
  };
  list.annotate(cron, change);
  if (isOwn) list.delete(pod);
  return { ...annotations, ...change };
}

/**
 * Makes a poll due if the schedule differs from the one recorded at the last poll. CDI and earlier releases recorded
 * none, but did not allow edits either, so a missing record counts as unchanged.
 */
function followSchedule(list: ActionList, cron: DataImportCron): MapChange {
  const { pollSchedule, nextCronTime, pollError } = ANNOTATIONS;
  const annotations = annotationsOf(cron);
  if (annotations[nextCronTime] === undefined) return annotations;
  const { schedule } = cron.spec;
  const isEdited = (annotations[pollSchedule] ?? schedule) !== schedule;
  const change = {
    [pollSchedule]: schedule,
    ...(isEdited ? { [nextCronTime]: undefined, [pollError]: undefined } : {}),
  };
  list.annotate(cron, change);
  return { ...annotations, ...change };
}

/**
 * Makes sure that the digest is current before an import starts. A registry can deliver the version that a digest
 * names, but any other source delivers its current content, which an old digest would mislabel. So the source is polled
 * again if the digest came from a backup, or was imported before. If that poll fails the digest is kept, since the user
 * may have set it.
 * @returns whether the import may start
 */
export function confirmDigest(list: ActionList, { cron, now }: ObservedCron, annotations: MapChange): boolean {
  const { schedule, template } = cron.spec;
  if (schedule === "" || "invalid" in nextRun(schedule, now) || template.spec.source?.registry !== undefined)
    return true;
  const polled = Date.parse(annotations[ANNOTATIONS.lastCronTime] ?? "");
  const isUnused = [cron.metadata.creationTimestamp, cron.status?.lastImportTimestamp].every(
    (time) => !(polled <= Date.parse(time ?? "")),
  );
  if (now.getTime() - polled < (isUnused ? UNUSED_DIGEST_MS : CLOCK_SKEW_MS)) return true;
  if (Date.parse(annotations[ANNOTATIONS.nextCronTime] ?? "") > now.getTime())
    list.annotate(cron, { [ANNOTATIONS.nextCronTime]: formatTime(now) });
  return false;
}

/** Why the poll pod has not started, once it has been Pending for SLOW_START_MS. */
export function slowPollMessage({ cron, lookup, now, cluster }: ObservedCron): string | undefined {
  const pod = lookup.get("Pod", cron.metadata.namespace, podName(cron));
  if (pod?.status?.phase !== "Pending" || ageMs(pod, now) < SLOW_START_MS) return undefined;
  const cause = schedulerMessage(pod) || stateWithWarning(pod, cluster)?.message || "see its events";
  return `Pod ${pod.metadata.name}, which polls the source, has not started: ${cause}`;
}

function podName({ metadata }: DataImportCron): string {
  return `poll-${metadata.uid}`;
}

function requestOf({ spec }: DataImportCron): WorkerRequest {
  const { source } = spec.template.spec;
  return requestFrom(importAnnotations({ source, contentType: undefined, preallocation: false }) ?? {});
}

/**
 * Creates the poll pod.
 * @returns the result instead, if it is known without a pod
 */
function startPoll(list: ActionList, observed: ObservedCron): PollResult | undefined {
  const { cron, lookup, cluster } = observed;
  const { pvc } = cron.spec.template.spec.source ?? {};
  if (pvc !== undefined) {
    const uid = lookup.get("PersistentVolumeClaim", pvc.namespace, pvc.name)?.metadata.uid;
    return uid === undefined ? { error: `PVC ${pvc.namespace}/${pvc.name} does not exist` } : { digest: `uid:${uid}` };
  }
  const request = requestOf(cron);
  if (request.imageStream) return { error: "Image streams cannot be polled: give the registry's URL" };
  const parsed = readPlacement(cluster.cdi, cron.spec.template.metadata?.annotations ?? {});
  if ("refused" in parsed) return { error: parsed.refused };
  const certificates = proxyCertificatesFor(request, cluster);
  if (certificates !== undefined && "missing" in certificates) return { error: certificates.missing };
  const rejected = rejectedCreate(observed, "Pod", podName(cron));
  if (rejected !== undefined) return { error: rejected.message };
  list.create(pollPod(observed, request, parsed.placement));
  return undefined;
}

function pollPod(observed: ObservedCron, request: WorkerRequest, placement: Placement): Pod {
  const { cron, cluster } = observed;
  const { template, serviceAccountName = template.spec.serviceAccountName } = cron.spec;
  const name = podName(cron);
  const metadata = {
    name,
    ...defined({ namespace: cron.metadata.namespace }),
    annotations: serviceAccountName === undefined ? {} : { [ANNOTATIONS.podServiceAccount]: serviceAccountName },
    ownerReferences: [controllerReference(cron)],
  };
  // With the pull method `node`, the kubelet pulls the image and the pod's status gives its digest. CRI-O reports the
  // digest only for a container that starts, so the container runs a program that we copy into it, with `-h` to make it
  // exit at once. None of the image's own programs is run.
  const { init, server } = serveDisk(request, cluster.settings, "-h");
  const pull = { ...server, name: PULL_CONTAINER, imagePullPolicy: "Always" };
  const env = [...sourceEnvironment(request, cluster), { name: "DECANT_CONTROLLER", value: "1" }];
  const parts = request.nodePull
    ? { container: pull, init, mounts: [{ volume: sharedVolume, path: SHARED_DIR }] }
    : { container: { env }, mounts: sourceMounts(name, request, cluster) };
  const task = {
    role: POD_ROLES.poll,
    metadata,
    args: taskArgs("poll", observed),
    placement: withArchitecture(placement, request),
  };
  const pod = taskPod({ ...task, ...parts }, cluster);
  return { ...pod, spec: { ...pod.spec, restartPolicy: "Never" } };
}

function collectPollResult(list: ActionList, observed: ObservedCron, pod: Pod): PollResult | undefined {
  const { cron, cluster, now } = observed;
  const pulled = pod.status?.containerStatuses?.find(({ name }) => name === PULL_CONTAINER)?.imageID?.split("@")[1];
  const terminated = workerStatus(pod)?.state?.terminated;
  const digest = pulled ?? (terminated?.exitCode === 0 ? parseTermination(terminated.message)?.message : undefined);
  if (digest !== undefined && DIGEST_PATTERN.test(digest)) return { digest };

  const state = runningState(pod);
  if (
    terminated !== undefined ||
    hasEnded(pod) ||
    state?.reason === "ImagePullFailed" ||
    ageMs(pod, now) > TIMEOUT_MS
  ) {
    return { error: state?.message || pod.status?.message || `Pod ${pod.metadata.name} did not report a digest` };
  }
  removeIfOutdated(list, pod, cluster);
  list.requeue(SLOW_START_MS);
  const request = requestOf(cron);
  if (!request.nodePull) provideProxyCertificates(list, pod, request, observed);
  return undefined;
}
