/**
 * The copy strategy: a worker pod (the receiver) writes the prime or the target. It reads the source from a sender pod
 * over mutual TLS, or mounts the source itself if one pod is certain to be able to mount both volumes.
 */
import { usableSpace } from "../../../../importer/contract/target-size.ts";
import { TRANSFER_PORT } from "../../../../importer/contract/transfer.ts";
import type { Placement } from "../../../api/cdi.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim, EnvironmentVariable, Pod, StringMap } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../../../api/names.ts";
import { POD_ROLES, hasEnded } from "../../../api/pods.ts";
import { isFilled } from "../../common/claim-state.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { overheadOf } from "../../common/config-values.ts";
import { targetEnvironment } from "../../common/pod/environment.ts";
import { createHelper, supervisePod } from "../../common/helper-objects.ts";
import { stopped, workerStatus } from "../../common/pod/running-state.ts";
import { taskArgs, taskPod, type TaskPod } from "../../common/pod/task-pod.ts";
import { readRequest } from "../../common/pod/worker-request.ts";
import { rejectedCreate } from "../../common/rejection.ts";
import { HOST_NAME } from "../../common/topology.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { requestedBytes, volumeSizeOf } from "../target/claim-size.ts";
import { userAnnotations } from "../user-annotations.ts";
import { endingOf } from "../worker/ending.ts";
import type { StartWorker } from "../worker/plan-worker.ts";
import { hasTerminalError, isRetryDue } from "../worker/retry.ts";
import { recordState } from "../worker/record-state.ts";
import { admitWorker, mayFill, startReceiver } from "../worker/start-worker.ts";
import {
  OPEN_PORT_ANNOTATION,
  provideCertificate,
  readinessProbe,
  readyAddress,
  sourceAttachment,
  targetAttachment,
  tlsMount,
  workerMetadata,
} from "../worker/transfer-pod.ts";
import { nodeOfVolume } from "../worker/worker-placement.ts";
import { METRICS_PORT } from "../worker/worker-pod.ts";
import { isWorkerOf, removeWorker } from "../worker/worker-removal.ts";
import { replaceOutgrownTarget } from "./outgrown-target.ts";
import { restoreError, provideRestoredSource } from "./restored-source.ts";
import { checkNoWriter, checkNotDeleted, contentOf, volumeModeOf, type ClaimSource } from "./source.ts";
import { preferring, topologyOfSource } from "./source-place.ts";
import {
  createTemporaryClaim,
  readerPlacement,
  replaceMisplacedPod,
  temporaryMetadata,
  type Clone,
  type CloneProgress,
} from "./temporary-objects.ts";
import { keepsSender, waitForCloneTurn, waitForQuota } from "./turn.ts";

/** A copy whose volumes exist, and whose source nobody writes. */
interface Copy {
  readonly clone: Clone;
  readonly source: ClaimSource;
  readonly claim: Claim;
  readonly sender: Pod | undefined;
  /** Set if the receiver is due. `placement` is undefined if it cannot start. */
  readonly start: { readonly placement: Placement | undefined } | undefined;
}

/** ARCHITECTURE.md draws these. In "queued", "one pod runs" and "finishing", the copy only waits. */
type CopyState = "blocked" | "queued" | "one pod due" | "one pod runs" | "finishing" | "two pods";

const phase = "HostClone";

export function planCopy(clone: Clone): CloneProgress {
  const copy = prepareCopy(clone);
  const state = "phase" in copy ? "blocked" : copyState(copy, clone.draft.observed);
  if (state === "blocked") stopCopy(clone.draft);
  if ("phase" in copy) return copy;
  if (state === "two pods") return planTwoPods(copy);
  if (state !== "one pod due") return { phase };
  const blocker = checkNotDeleted(copy.source);
  return blocker ? { phase, blocker } : { phase, startPod: receiver(copy, undefined) };
}

/** Provides both volumes. @returns the progress instead if no pod of the copy may run */
function prepareCopy(clone: Clone): Copy | CloneProgress {
  const { draft } = clone;
  const claim = claimToFill(draft.observed);
  const sender = draft.observed.lookup.get("Pod", clone.source.namespace, clone.names.sender);
  const source = clone.source.kind === "pvc" ? clone.source : provideRestoredSource(clone, clone.source);
  if ("phase" in source) return source;
  const pods = [sender, draft.observed.worker].filter((pod) => pod !== undefined);
  // No pod may write the source during the copy, or the result would mix old and new data.
  const blocker = checkNoWriter(source, draft.observed, pods);
  if (blocker !== undefined) return { phase: "Pending", blocker };
  if (claim === undefined && isTerminating(source.object)) return { phase, blocker: checkNotDeleted(source) };
  const isCopying = claim !== undefined && !hasTerminalError(claim) && pods.length > 0;
  const replacing = isCopying ? undefined : replaceOutgrownTarget(clone);
  if (replacing !== undefined) return replacing;
  if (claim === undefined) return { phase, blocker: createTemporaryClaim(clone) };
  if (isTerminating(claim) || (hasTerminalError(claim) && !isRetryDue(draft.observed, claim))) return { phase };
  const isDue = draft.observed.worker === undefined && mayFill(claim, draft.observed);
  return { clone, source, claim, sender, start: isDue ? { placement: admitWorker(draft, claim) } : undefined };
}

function copyState({ clone, source, claim, sender, start }: Copy, observed: ObservedDataVolume): CopyState {
  const { worker } = observed;
  // The receiver cannot start, so the sender normally stops too: it may use the quota that the receiver needs.
  if (start !== undefined && start.placement === undefined)
    return keepsSender(clone, claimToFill(observed) ?? claim, sender) ? "queued" : "blocked";
  if (worker === undefined)
    return sender === undefined && canShareOnePod(observed, source, claim) ? "one pod due" : "two pods";
  if (annotationsOf(worker)[ANNOTATIONS.sender] === undefined) return "one pod runs";
  // A sender with retainAfterCompletion exits as soon as the receiver disconnects, which is about to report its result.
  return sender?.status?.phase === "Succeeded" && !workerStatus(worker)?.restartCount ? "finishing" : "two pods";
}

/** Starts the sender, and the receiver once the sender is ready. A receiver that has lost its sender starts again. */
function planTwoPods(copy: Copy): CloneProgress {
  const { clone, source, claim, sender } = copy;
  const { draft } = clone;
  const { worker } = draft.observed;
  const hasSender = sender !== undefined && !isTerminating(sender) && !hasEnded(sender);
  const hasLostSender = !hasSender || sender.status?.podIP !== annotationsOf(worker)[ANNOTATIONS.sender];
  if (worker !== undefined && hasLostSender && endingOf(worker) === undefined) removeWorker(draft, worker);
  recordStop(draft);
  if (sender === undefined) {
    // With WaitForFirstConsumer, no pod starts until the PVC has a consumer.
    if (!mayFill(claim, draft.observed) || draft.observed.worker !== undefined) return { phase };
    return { phase, blocker: checkNotDeleted(source) ?? createSender(clone, source, claim) };
  }
  if (hasEnded(sender) || (isTerminating(source.object) && sender.status?.phase === "Pending"))
    removeWorker(draft, sender);
  else replaceMisplacedPod(draft, sender, senderPlacement(clone, source));
  provideCertificate(draft, sender, "sender");
  const address = readyAddress(sender);
  if (address !== undefined) return { phase, startPod: receiver(copy, address) };
  return {
    phase,
    blocker: restoreError(clone, source) ?? (hasSender ? supervisePod(draft, sender, draft.observed) : undefined),
  };
}

/**
 * Removes the pods of a copy that must not continue. A worker that has failed terminally is skipped here, because the
 * worker step (planWorker) decides whether to keep that pod.
 */
export function stopCopy(draft: DataVolumeDraft): void {
  const { worker, cloneObjects } = draft.observed;
  const claim = claimToFill(draft.observed);
  for (const object of cloneObjects) {
    if (object.kind === "Pod" && object.metadata.labels?.[LABELS.workerRole] === POD_ROLES.sender)
      removeWorker(draft, object as Pod);
  }
  if (worker !== undefined && claim !== undefined && isWorkerOf(worker, claim) && !hasTerminalError(claim))
    removeWorker(draft, worker);
  recordStop(draft);
}

/**
 * Records on the PVC that the copy has stopped. Otherwise its annotations would still say "running", because they are
 * normally updated from the worker pod, which is now gone.
 */
function recordStop(draft: DataVolumeDraft): void {
  const { worker } = draft.observed;
  const claim = claimToFill(draft.observed);
  if (claim === undefined || annotationsOf(claim)[ANNOTATIONS.running] !== "true") return;
  if (isTerminating(claim) || isFilled(claim) || (worker !== undefined && !isTerminating(worker))) return;
  recordState(draft, claim, stopped("CloneStopped", "The copy was stopped, and will start again from the beginning"), {
    annotations: { [ANNOTATIONS.podPhase]: "Pending" },
  });
}

/**
 * Creates the pod that reads and sends the source, once --max-clones and the quota allow it. If the API server rejects
 * the pod, the DataVolume's Running condition says so.
 */
function createSender(clone: Clone, source: ClaimSource, claim: Claim): Blocker | undefined {
  const { draft } = clone;
  const isRejected = rejectedCreate(draft.observed, "Pod", clone.names.sender) !== undefined;
  if (!isRejected && (waitForQuota(clone, claim) || waitForCloneTurn(clone))) return undefined;
  const blocker = createHelper(draft, senderPod(clone, source), draft.observed);
  if (blocker === undefined) return undefined;
  draft.problem(blocker.reason, blocker.message, { condition: "Running" });
  if (blocker.reason === "ErrExceededQuota") recordState(draft, claim, stopped(blocker.reason, blocker.message));
  return blocker;
}

function isShareable({ object }: ClaimSource): boolean {
  return object.spec.accessModes?.some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany") === true;
}

/** Whether one pod can mount both volumes: every node can mount the source, or both are local to the same node. */
function canShareOnePod({ volume, cluster }: ObservedDataVolume, source: ClaimSource, claim: Claim): boolean {
  if (source.namespace !== claim.metadata.namespace || source.volume === undefined) return false;
  if (source.volume.spec.nodeAffinity === undefined) return isShareable(source);
  const node = nodeOfVolume(source.volume, cluster);
  return node !== undefined && node === nodeOfVolume(volume, cluster);
}

function contentArg({ target }: Clone): string {
  if (target.spec.volumeMode === "Block") return "--content=disk";
  return contentOf(target) === "archive" ? "--content=files" : "--content=all";
}

function senderLabels({ object }: ClaimSource): StringMap {
  return { [LABELS.cloneSourceUid]: object.metadata.uid ?? "" };
}

function senderPlacement({ draft: { observed }, source: original }: Clone, source: ClaimSource): Placement {
  const own = readerPlacement(source, observed.cluster);
  // As the first consumer of a restored snapshot, the sender decides where the snapshot is restored.
  const placement = original.kind === "snapshot" ? preferring(topologyOfSource(original, observed), own) : own;
  // A ReadWriteOnce volume attaches to one node, so all sender pods that read it must run on the same node.
  const sameNode = { labelSelector: { matchLabels: senderLabels(source) }, topologyKey: HOST_NAME };
  const podAffinity = isShareable(source)
    ? {}
    : { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [sameNode] } };
  return { ...placement, affinity: { ...placement.affinity, ...podAffinity } };
}

function senderPod(clone: Clone, source: ClaimSource): Pod {
  const { draft, target, names } = clone;
  const { cluster, now } = draft.observed;
  const metadata = temporaryMetadata(clone, names.sender);
  const attachment = sourceAttachment(source.object);
  // Ignore a request to keep the finished sender pod if it runs in another namespace, where it would keep somebody
  // else's PVC from being deleted.
  const isRetained =
    userAnnotations(draft.observed)[ANNOTATIONS.podRetain] === "true" && source.namespace === target.metadata.namespace;
  const annotations = {
    ...metadata.annotations,
    ...OPEN_PORT_ANNOTATION,
    ...(isRetained ? { [ANNOTATIONS.podRetain]: "true" } : {}),
  };
  const task: TaskPod = {
    role: POD_ROLES.sender,
    metadata: { ...metadata, annotations, labels: { ...metadata.labels, ...senderLabels(source) } },
    args: taskArgs(
      "clone-source",
      draft.observed,
      `--uid=${target.metadata.uid}`,
      `--source=${attachment.path}`,
      contentArg(clone),
      ...(isRetained ? ["--once"] : []),
    ),
    placement: senderPlacement(clone, source),
    attachments: [attachment],
    mounts: [tlsMount(names.sender, now)],
    container: {
      ports: [{ name: "clone", containerPort: TRANSFER_PORT, protocol: "TCP" }],
      readinessProbe: readinessProbe("tcp"),
    },
  };
  return taskPod(task, cluster);
}

/** @param address the sender's IP address; undefined if the receiver mounts the source itself */
function receiver({ clone, source, start }: Copy, address: string | undefined): StartWorker | undefined {
  const placement = start?.placement;
  if (placement === undefined) return undefined;
  return (draft, claim) => {
    // Check --max-clones only if there is no sender pod. Otherwise the limit was checked when the sender was created.
    if (address === undefined && waitForCloneTurn(clone)) return;
    const { target } = clone;
    const { cluster, now } = draft.observed;
    const { uid = "" } = target.metadata;
    const own = workerMetadata(claim, target);
    const shared = temporaryMetadata(clone, own.name);
    const attachment = sourceAttachment(source.object);
    const from = address === undefined ? `--source=${attachment.path}` : `--sender=${address}`;
    // The tenant's priority class applies only to an in-place clone, whose receiver runs in the tenant's namespace.
    const isInPlace = claim.metadata.uid === uid;
    const priorityClass = isInPlace ? annotationsOf(target)[ANNOTATIONS.podPriorityClass] : undefined;
    startReceiver(draft, claim, {
      metadata: {
        ...own,
        labels: { ...own.labels, ...shared.labels, [LABELS.scrape]: "true" },
        annotations: {
          ...shared.annotations,
          ...defined({ [ANNOTATIONS.sender]: address }),
          ...defined({ [ANNOTATIONS.podPriorityClass]: priorityClass }),
        },
      },
      args: taskArgs("clone", draft.observed, `--uid=${uid}`, from, contentArg(clone)),
      attachments: [targetAttachment(claim), ...(address === undefined ? [attachment] : [])],
      mounts: address === undefined ? [] : [tlsMount(own.name, now)],
      container: {
        env: [...receiverEnvironment(claim, source, cluster), { name: "OWNER_UID", value: uid }],
        ports: [METRICS_PORT],
      },
      placement,
    });
  };
}

/**
 * The receiver's environment. If IMPORTER_IMAGE_SIZE is set, the receiver assumes that a disk of that size fits, since
 * the disk may be sparse. That is unsafe when a block device is copied to a filesystem with less usable space than the
 * device's size. The variable is then left out, so the receiver demands free space for the whole disk.
 */
function receiverEnvironment(claim: Claim, source: ClaimSource, cluster: ClusterFacts): readonly EnvironmentVariable[] {
  const variables = targetEnvironment(claim, readRequest(claim), cluster);
  const usable = usableSpace(Number(overheadOf(cluster, claim.spec)), requestedBytes(claim.spec));
  const gainsFilesystem = volumeModeOf(source) === "Block" && claim.spec.volumeMode !== "Block";
  const isTight = gainsFilesystem && usable < volumeSizeOf(source.object);
  return isTight ? variables.filter(({ name }) => name !== "IMPORTER_IMAGE_SIZE") : variables;
}
