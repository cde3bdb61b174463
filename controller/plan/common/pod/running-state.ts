/**
 * Maps a worker's container states to the three PVC annotations that become the DataVolume's Running condition.
 * KubeVirt compares the condition's reason with fixed strings, so the reasons must keep their spelling.
 */
import { MAX_MESSAGE_LENGTH } from "../../../../importer/contract/termination.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { truncate } from "../../../api/truncate.ts";
import type { ContainerStatus, ContainerTermination, Pod } from "../../../api/kube.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isPodRole } from "../../../api/pods.ts";
import { externalReason, type Reason } from "../../../api/reasons.ts";
import type { MapChange } from "../action-list.ts";
import { SERVER_CONTAINER } from "./node-pull.ts";
import { errorCodeIn, parseTermination } from "./termination-message.ts";

export interface RunningState {
  readonly running: boolean;
  readonly message: string;
  readonly reason: Reason;
}

const MAX_REASON_BYTES = 256;

const PULL_FAILED = "ImagePullFailed";
const PULL_FAILURES = ["ImagePullBackOff", "ErrImagePull", "InvalidImageName"];
const PULL_FAILED_TEXT = "failed to pull image";

/** Matches the scheduler's message while a pod only waits for a PVC to be bound, or for its scratch PVC to be created. */
const AWAITS_CLAIM = /unbound immediate PersistentVolumeClaims|persistentvolumeclaim "[^"]+-scratch" not found/;

/** The scheduler's words, old and new, for the nodes that cannot reach a pod's bound volumes. */
export const VOLUME_AFFINITY = /volume node affinity conflict|PersistentVolume's node affinity/;

/** The kubelet's reasons for a container that is yet to start, whether or not something prevents that. */
export const STARTING: readonly string[] = ["ContainerCreating", "PodInitializing"];

const BACK_OFF = "CrashLoopBackOff";

/** Matches the messages for a full volume, both from decant's worker and from a worker that CDI left running. */
const VOLUME_FULL =
  /is larger than the reported available|no space left on device|disk quota exceeded|file largest block is bigger than maxblock/;

export const COMPLETE = "Import Complete";

/** The Running condition that a pod's containers imply; undefined if they imply none. */
export function runningState(pod: Pod): RunningState | undefined {
  const statuses = pod.status?.containerStatuses ?? [];
  const init = pod.status?.initContainerStatuses ?? [];
  const unpulled = [...init, ...statuses].find(failsToPull);
  if (unpulled !== undefined)
    return stopped(
      PULL_FAILED,
      [PULL_FAILED_TEXT, imageOf(pod, unpulled), pullError(unpulled)].filter(Boolean).join(": "),
    );
  if (statuses.length === 0) return undefined;
  if (statuses.every(({ state }) => state?.running !== undefined)) {
    return { running: true, message: "", reason: "Pod is running" };
  }
  const worker = reportedStatus(pod);
  const { waiting, terminated } = worker?.state ?? {};
  if (terminated !== undefined) return terminatedState(terminated);
  if (waiting === undefined) return undefined;
  if (waiting.reason === BACK_OFF) {
    const before = worker?.lastState?.terminated;
    return before === undefined ? undefined : terminatedState(before);
  }
  return stopped(externalReason(waiting.reason ?? ""), markTooSmall(waiting.message ?? ""));
}

export function terminatedState(terminated: ContainerTermination): RunningState {
  const { exitCode, message = "" } = terminated;
  const reason = externalReason(terminated.reason ?? (exitCode === 0 ? "Completed" : "Error"));
  const result = exitCode === 0 ? parseTermination(message) : undefined;
  // An empty message also means success: the worker of a blank block volume writes none.
  if (exitCode === 0 && (result !== undefined || message === "")) return stopped(reason, result?.message ?? COMPLETE);
  if (message === "") return stopped(reason, `the worker ended with exit status ${exitCode} and no message`);
  return stopped(message.includes(PULL_FAILED_TEXT) ? PULL_FAILED : reason, markTooSmall(message));
}

export function stopped(reason: Reason, message: string): RunningState {
  const line = message.replaceAll(/[\r\n]+/g, " ").trim();
  return {
    running: false,
    message: truncate(line, MAX_MESSAGE_LENGTH),
    reason: externalReason(truncate(reason, MAX_REASON_BYTES)),
  };
}

export function runningAnnotations({ running, message, reason }: RunningState): MapChange {
  return {
    [ANNOTATIONS.running]: String(running),
    [ANNOTATIONS.runningMessage]: message,
    [ANNOTATIONS.runningReason]: reason,
  };
}

/** An unbound PVC is not a scheduling problem; the Bound condition reports it. */
export function isUnschedulable({ status }: Pod): boolean {
  if ((status?.phase ?? "Pending") !== "Pending") return false;
  const condition = status?.conditions?.find(({ type }) => type === "PodScheduled");
  return condition?.reason === "Unschedulable" && !AWAITS_CLAIM.test(condition.message ?? "");
}

/** The cordoned node that a pod is waiting for; undefined once the pod is scheduled. */
export function awaitedNode(pod: Pod | undefined): string | undefined {
  return pod?.spec.nodeName === undefined ? annotationsOf(pod)[ANNOTATIONS.cordonedNode] : undefined;
}

/**
 * The scheduler's message on why no node fits the pod. The scheduler only calls a cordoned node "unschedulable" and
 * does not name it, so an explanation is added.
 */
export function schedulerMessage(pod: Pod | undefined): string | undefined {
  const { message } =
    pod?.status?.conditions?.find(({ type, status }) => type === "PodScheduled" && status !== "True") ?? {};
  if (message?.includes("were unschedulable") !== true) return message;
  const node = awaitedNode(pod);
  const cause =
    node === undefined ? "a cordoned node gets no new pod" : `node ${node} is cordoned, and gets no new pod`;
  return `${cause} until it is uncordoned: ${message}`;
}

/** The status of the pod's main container. It is found by name, since not every kubelet sorts the statuses. */
export function workerStatus(pod: Pod): ContainerStatus | undefined {
  return pod.status?.containerStatuses?.find(({ name }) => isPodRole(name));
}

/**
 * The container status to report. Normally it is the worker's. With the pull method `node`, a second container serves
 * the disk; if that has failed while the worker still waits for it, its status is reported.
 */
export function reportedStatus(pod: Pod): ContainerStatus | undefined {
  const worker = workerStatus(pod);
  const server = pod.status?.containerStatuses?.find(({ name }) => name === SERVER_CONTAINER);
  const { waiting, terminated } = server?.state ?? {};
  return worker?.state?.running !== undefined && (waiting?.message || terminated?.exitCode) ? server : worker;
}

function failsToPull({ state, started }: ContainerStatus): boolean {
  const reason = state?.waiting?.reason;
  return started !== true && reason !== undefined && PULL_FAILURES.includes(reason);
}

/**
 * The error of an image pull. The back-off prefix is removed, so that the text stays the same between attempts. So is a
 * URL's query, which may contain a signature.
 */
function pullError({ state }: ContainerStatus): string {
  const message = state?.waiting?.message ?? "";
  return message
    .replace(/^Back-off(?: pulling image "[^"]*")?(?:: (?:ErrImagePull: )?)?/, "")
    .replaceAll(/\?[^\s"]+/g, "");
}

function imageOf({ spec }: Pod, { name, image }: ContainerStatus): string {
  const container = [...(spec.initContainers ?? []), ...spec.containers].find((one) => one.name === name);
  return container?.image ?? image ?? "";
}

/**
 * Adds CDI's phrase "DataVolume too small…" to an error about a full volume, because other programs search for it. The
 * phrase normally goes first. But a TARGET_NO_SPACE error may be caused by a full storage pool or quota, so starting
 * with the phrase would mislead. It goes inside that error's "(CDI: …)" remark instead.
 */
export function markTooSmall(text: string): string {
  if (!VOLUME_FULL.test(text)) return text;
  const mark = "DataVolume too small to contain image: ";
  return errorCodeIn(text) === "TARGET_NO_SPACE" && text.includes("(CDI: ")
    ? text.replace("(CDI: ", `$&${mark}`)
    : mark + text;
}
