/** Interprets the driver's answer for a pending temporary PVC. The answer is known only from the provisioner's events. */
import type { Claim } from "../../../api/kube.ts";
import type { ObservedDataVolume } from "../observed.ts";

/** With these codes, the driver may still be at work, or the scheduler tries another node. */
const NOT_FINAL: readonly string[] = ["Canceled", "DeadlineExceeded", "Unavailable", "Aborted", "ResourceExhausted"];

/** A shorter refusal may be a passing error, which must not cause a step that cannot be taken back. */
const LASTING_MS = 30_000;

/** The gRPC code in an event's message, if it is the driver's final answer to a request. */
export function refusalCode(message: string): string | undefined {
  // A driver may quote another call's error. The provisioner acts on the outer code, which comes first.
  const code = /rpc error: code = (\w+)/.exec(message)?.[1];
  return code === undefined || NOT_FINAL.includes(code) ? undefined : code;
}

/** The gRPC code with which the driver has last refused to provision the PVC. */
export function refusalOf({ metadata, status }: Claim, { pending }: ObservedDataVolume): string | undefined {
  const isWarned = status?.phase === "Pending" && pending?.claim === metadata.name && pending.isWarning === true;
  return isWarned ? refusalCode(pending.message) : undefined;
}

export function hasLastingRefusal(claim: Claim, observed: ObservedDataVolume): boolean {
  const code = refusalOf(claim, observed);
  // The provisioner takes such a request for infeasible, and repeats it only every five minutes.
  if (code === "InvalidArgument") return true;
  return code !== undefined && (observed.pending?.refusedForMs ?? 0) >= LASTING_MS;
}

/** Whether the driver has refused to restore a snapshot at the size that the PVC requests. */
export function isSizeRefused(claim: Claim, observed: ObservedDataVolume): boolean {
  return claim.spec.dataSourceRef?.kind === "VolumeSnapshot" && refusalOf(claim, observed) === "OutOfRange";
}
