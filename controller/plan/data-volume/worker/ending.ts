/**
 * Classifies how a worker pod ended, from its container states and termination message. A container that the kubelet
 * will restart has not ended, but one with exit code 0 has. The pod's phase is not awaited: it lags by over a second,
 * and stays Running if a service mesh has added a sidecar.
 */
import type { ContainerTermination, Pod } from "../../../api/kube.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { isTruncated, parseObject, parseTermination } from "../../common/pod/termination-message.ts";
import { SCRATCH_VOLUME } from "./scratch-claim.ts";

export type Ending =
  | { readonly how: "complete" }
  /** The worker asked for scratch space, which the next pod gets. */
  | { readonly how: "scratch" }
  /** The worker was killed for lack of memory, so the next pod must use direct I/O. */
  | { readonly how: "out of memory"; readonly terminated: ContainerTermination }
  /** The worker failed in a way that a retry cannot fix. */
  | { readonly how: "terminal"; readonly code: string; readonly message: string; readonly isChecksum: boolean }
  /** The pod was evicted or refused by its node, or gave up waiting. The import continues with a new pod. */
  | { readonly how: "failed"; readonly reason: string; readonly message: string };

/**
 * Identifies a checksum error from CDI's worker, which sends no error code. For decant's worker only the code counts,
 * since its message may quote this text from an archive member's name.
 */
const CHECKSUM_TEXT = "checksum mismatch";
const CHECKSUM_CODE = "SOURCE_CHECKSUM";
const UNKNOWN_CODE = "INTERNAL";

const OUT_OF_MEMORY = "OOMKilled";

export function endingOf(pod: Pod): Ending | undefined {
  const worker = workerStatus(pod);
  const terminated = worker?.state?.terminated;
  const { phase, reason, message } = pod.status ?? {};
  if (terminated?.exitCode === 0) {
    const result = parseTermination(terminated.message);
    const { message = "", code, terminal = false } = result ?? {};
    const isChecksum = code === undefined ? message.includes(CHECKSUM_TEXT) : code === CHECKSUM_CODE;
    if (isChecksum || terminal) return { how: "terminal", code: code ?? UNKNOWN_CODE, message, isChecksum };
    if (result?.scratchSpaceRequired === true) return scratchEnding(pod);
    // CDI's upload server exits with 0, but without a disk, when its certificate is due for renewal.
    if (parseObject(terminated.message ?? "")?.["deadlinePassed"] === true)
      return { how: "failed", reason: "Error", message };
    if (isTruncated(terminated.message)) return truncatedEnding(terminated.message);
    if (phase !== "Failed") return { how: "complete" };
  }
  const killed = [terminated, worker?.lastState?.terminated].find((one) => one?.reason === OUT_OF_MEMORY);
  // A pod that already uses direct I/O is not replaced; the kubelet restarts it with backoff.
  if (killed !== undefined && !usesDirectIo(pod)) return { how: "out of memory", terminated: killed };
  if (phase === "Succeeded") return { how: "complete" };
  if (phase !== "Failed") return undefined;
  return {
    how: "failed",
    reason: reason || terminated?.reason || "Error",
    message: message || terminated?.message || `pod ${pod.metadata.name} failed`,
  };
}

export function hasScratch({ spec }: Pod): boolean {
  return spec.volumes?.some(({ name }) => name === SCRATCH_VOLUME) === true;
}

/** A truncated or unrecognised message never counts as success. */
function truncatedEnding(text = ""): Ending {
  const message = `the worker's message is cut off, so the disk may be incomplete: ${text}`;
  return { how: "terminal", code: UNKNOWN_CODE, message, isChecksum: text.includes(CHECKSUM_TEXT) };
}

/** A worker that asks for scratch space although it has some has failed terminally. */
function scratchEnding(pod: Pod): Ending {
  if (!hasScratch(pod)) return { how: "scratch" };
  const message = "the worker asked for scratch space, although it had some";
  return { how: "terminal", code: UNKNOWN_CODE, message, isChecksum: false };
}

function usesDirectIo({ spec: { containers } }: Pod): boolean {
  return containers.some(({ env = [] }) => env.some(({ name, value }) => name === "CACHE_MODE" && value === "TRYNONE"));
}
