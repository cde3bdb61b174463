/**
 * Names of the objects created for a PVC. They are deterministic, so a repeated create conflicts instead of
 * duplicating. They are the same as CDI's, which people and tools expect.
 */
import { joinName } from "../../../api/join-name.ts";
import type { Claim } from "../../../api/kube.ts";
import { ANNOTATIONS, RECEIVER_PREFIX, type Operation } from "../../../api/names.ts";
import { checkpointName } from "../../common/checkpoints.ts";
import { isStage, readRequest } from "../../common/pod/worker-request.ts";
import { operationOfFilled } from "../claim-to-fill.ts";

export function workerName(claimName: string, operation: Operation = "import"): string {
  return joinName(operation === "import" ? "importer" : RECEIVER_PREFIX, claimName);
}

/** Each stage of a multi-stage import has its own name, so that its pod can be retained. */
export function workerNameOf(claim: Claim): string {
  const [request, operation] = [readRequest(claim), operationOfFilled(claim)];
  const stage =
    operation === "import" && isStage(request) ? `-checkpoint-${checkpointName(request.checkpoint.current)}` : "";
  return workerName(claim.metadata.name + stage, operation);
}

/** The key of the PVC annotation that records the worker pod's name. */
export function podNameAnnotation(claim: Claim): string {
  return operationOfFilled(claim) === "import" ? ANNOTATIONS.importPodName : ANNOTATIONS.uploadPodName;
}

export function scratchName(claimName: string): string {
  return joinName(claimName, "scratch");
}
