/**
 * The annotations that hold the controller's state. An object does not inherit them from its DataVolume or template, where they
 * would be stale copies or a tenant's invention.
 */
import type { StringMap } from "../../api/kube.ts";
import { ANNOTATIONS, LAST_APPLIED } from "../../api/names.ts";
import { RECORDED_STATE } from "../../api/recorded-state.ts";

const STATE: ReadonlySet<string> = new Set<string>([
  // These two describe another object, and would mislead a deployment tool about the new one.
  LAST_APPLIED,
  ANNOTATIONS.argoTrackingId,
  ANNOTATIONS.createdForDataVolume,
  ANNOTATIONS.volumeList,
  ANNOTATIONS.externalPopulation,
  ANNOTATIONS.populatorKind,
  ANNOTATIONS.populatorProgress,
  ANNOTATIONS.prime,
  ANNOTATIONS.importPodName,
  ANNOTATIONS.uploadPodName,
  ANNOTATIONS.cloneGrant,
  ANNOTATIONS.cloneGrantUsed,
  ANNOTATIONS.cloneRequest,
  ANNOTATIONS.cloneOf,
  ANNOTATIONS.cloneType,
  ANNOTATIONS.clonePhase,
  ANNOTATIONS.cloneFallbackReason,
  ANNOTATIONS.importRequiresScratch,
  ANNOTATIONS.importRequiresDirectIo,
  ANNOTATIONS.importFatalError,
  ANNOTATIONS.podPhase,
  ANNOTATIONS.podReady,
  ANNOTATIONS.podSchedulable,
  ANNOTATIONS.preallocation,
  ANNOTATIONS.checkpointDone,
  ANNOTATIONS.running,
  ANNOTATIONS.runningMessage,
  ANNOTATIONS.runningReason,
  ANNOTATIONS.bound,
  ANNOTATIONS.boundMessage,
  ANNOTATIONS.boundReason,
  ANNOTATIONS.originalReclaimPolicy,
  ANNOTATIONS.writtenOn,
  ANNOTATIONS.takenOver,
  ANNOTATIONS.requestHash,
  ANNOTATIONS.sizedFor,
  ...RECORDED_STATE,
]);

export function withoutState(annotations: StringMap = {}): StringMap {
  return Object.fromEntries(Object.entries(annotations).filter(([name]) => !STATE.has(name)));
}
