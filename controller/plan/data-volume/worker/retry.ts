/**
 * Terminal failures, and how a user retries one: by correcting the request, or by giving the annotation `decant.dev/retry` a new value.
 */
import { truncate } from "../../../api/truncate.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, annotationsThatAre } from "../../../api/names.ts";
import type { MapChange } from "../../common/action-list.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { userAnnotations } from "../user-annotations.ts";
import { requestHash } from "./current-request.ts";
import { currentExport, exportHash } from "./nbd-export.ts";

/**
 * The limit for the retry annotation's value, in bytes. It is copied to the PVC, whose annotations share a size limit.
 */
const MAX_RETRY = 1024;

/** True if no worker may start until the user retries. */
export function hasTerminalError(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  return annotations[ANNOTATIONS.terminal] !== undefined || annotations[ANNOTATIONS.importFatalError] === "true";
}

export function retryRequest(observed: ObservedDataVolume): string | undefined {
  const request = userAnnotations(observed)[ANNOTATIONS.retry];
  return request === undefined ? undefined : truncate(request, MAX_RETRY);
}

export function isRetryDue(observed: ObservedDataVolume, claim: Claim): boolean {
  const { [ANNOTATIONS.requestHash]: failed, [ANNOTATIONS.exportHash]: failedExport } = annotationsOf(claim);
  if (failed !== undefined && hasTerminalError(claim)) {
    // Another disk may have been at the old address, which shows as another size.
    if (failed !== requestHash(observed, claim) || failedExport !== exportHash(currentExport(observed, claim)))
      return true;
  }
  const request = retryRequest(observed);
  return request !== undefined && request !== annotationsOf(claim)[ANNOTATIONS.retried];
}

/** Resets the worker's annotations, except for the restart count. */
export const RESET_WORKER_STATE: MapChange = Object.fromEntries(
  annotationsThatAre("reset").map((name) => [name, undefined]),
);
