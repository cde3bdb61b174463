/**
 * The states that the cluster model's scheduler and kubelet give pods, and how the scheduler chooses among two nodes.
 */
import type { Claim, Pod } from "../../../controller/api/kube.ts";
import { LABELS } from "../../../controller/api/names.ts";
import { hasEnded, hasPodRole, isWorker, POD_ROLES } from "../../../controller/api/pods.ts";
import { requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { hasScratch } from "../../../controller/plan/data-volume/worker/ending.ts";
import { NODE_LABEL } from "./drivers.ts";

const BROKEN = { exitCode: 0, reason: "Completed", message: '{"message":"damaged","terminal":true}' };
export const DONE = { exitCode: 0, reason: "Completed", message: '{"message":"Import Complete"}' };
const NEEDS_SCRATCH = { ...DONE, message: '{"scratchSpaceRequired":true}' };
const TOO_SMALL = {
  ...DONE,
  message: '{"message":"[TARGET_TOO_SMALL]","code":"TARGET_TOO_SMALL","terminal":true}',
};

export const CORDONED = {
  type: "PodScheduled",
  status: "False",
  reason: "Unschedulable",
  message: "1 node(s) were unschedulable, 1 node(s) didn't match PersistentVolume's node affinity.",
};

/** Of the second node, if that is tainted. */
export const TAINT = { key: "reserved", effect: "NoSchedule" };

export const NO_NODE = {
  ...CORDONED,
  message: "0/2 nodes are available: untolerated taint, or volume node affinity conflict.",
};

export const CRASH_LOOP = {
  ...container({ waiting: { reason: "CrashLoopBackOff" } }),
  restartCount: 1,
  lastState: { terminated: { exitCode: 1, reason: "Error", message: "unreachable" } },
};

export function writes(pod: Pod): boolean {
  return isWorker(pod) || pod.metadata.labels?.[LABELS.workerRole] === POD_ROLES.receiver;
}

export function isOnNode(pod: Pod): boolean {
  return pod.spec.nodeName !== undefined && !hasEnded(pod);
}

export function container(state: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return { name: "importer", restartCount: 0, state };
}

/** How a worker ends that has read this content, of this size, for this PVC. */
export function resultOf(pod: Pod, content: string, size: number, claim: Claim | undefined) {
  const task = pod.spec.containers[0]?.command?.[2];
  if (content === "broken") return BROKEN;
  if (task === "measure") return { ...DONE, message: `{"message":"${size}"}` };
  if (task !== undefined) return DONE;
  if (content.includes("resized") && !hasScratch(pod)) return NEEDS_SCRATCH;
  return claim !== undefined && requestedBytes(claim.spec) < size ? TOO_SMALL : DONE;
}

/** @param tiedTo the node of each of the pod's volumes, if it has one */
export function nodeFor(pod: Pod, tiedTo: readonly (string | undefined)[], model): string | undefined {
  const { tolerations = [], nodeSelector, affinity }: any = pod.spec;
  const { nodeNames } = model;
  const isTolerant = !hasPodRole(pod) || tolerations.some(({ key }) => key === undefined || key === TAINT.key);
  const required = [...tiedTo, nodeSelector?.[NODE_LABEL]].filter((node) => nodeNames.includes(node));
  const fitting = nodeNames
    .filter((node) => node === model.nodeName || isTolerant || !model.isSecondNodeTainted)
    .filter((node) => node !== model.cordonedNode || tolerations.some(({ key }) => key === undefined))
    .filter((node) => required.every((one) => one === node));
  const preferred = affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution?.at(-1)?.preference;
  return fitting.find((node) => node === preferred?.matchExpressions[0].values[0]) ?? model.chooseNode(fitting);
}
