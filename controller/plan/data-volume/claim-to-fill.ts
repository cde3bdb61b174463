/**
 * Which PVC a worker writes. If decant acts as the target's volume populator, that is the prime, a temporary PVC whose
 * volume is later rebound to the target. In place, it is the target itself. The written PVC's annotations hold the
 * worker's state.
 */
import type { DataVolume } from "../../api/cdi.ts";
import { cloneObjectNames, cloneTargetUid } from "../../api/clone-objects.ts";
import { recordedSource } from "../../api/clone-source.ts";
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, operationOfKind, primeName, type Operation } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import { isOffloaded } from "../common/checkpoints.ts";
import { operationOf } from "../common/claim-state.ts";
import type { ObservedDataVolume } from "./observed.ts";

/** `none` means that decant is not meant to fill the PVC. */
export type FillPath = "populator" | "in-place" | "none";

/** Whether a worker imports, uploads or clones into this PVC, which may be a prime or a target. */
export function operationOfFilled(claim: Claim): Operation {
  return operationOfKind(annotationsOf(claim)[ANNOTATIONS.populatorKind]) ?? operationOf(claim) ?? "import";
}

/** The operation that a DataVolume's spec asks for. */
export function requestedOperation({ spec: { source, sourceRef } }: DataVolume): Operation {
  if ((sourceRef ?? source?.pvc ?? source?.snapshot) !== undefined) return "clone";
  return source?.upload === undefined ? "import" : "upload";
}

export function fillPath(target: Claim): FillPath {
  if (operationOf(target) === undefined) return "none";
  return target.spec.dataSourceRef === undefined || isOffloaded(target) ? "in-place" : "populator";
}

/** The namespace and name of a target's prime, whether or not it exists. */
export function primeRef(target: Claim): { readonly namespace: string | undefined; readonly name: string } {
  const { namespace, uid = "" } = target.metadata;
  if (operationOf(target) !== "clone") return { namespace, name: primeName(uid) };
  return { namespace: recordedSource(target)?.namespace ?? namespace, name: cloneObjectNames(uid).claim };
}

/** The prime, or the target if that is filled in place; undefined if there is nothing to fill yet. */
export function claimToFill({ target, prime }: ObservedDataVolume): Claim | undefined {
  if (target === undefined) return undefined;
  const path = fillPath(target);
  if (path === "none") return undefined;
  if (path === "in-place") return target;
  // Ignore a PVC that has the prime's name but was created by somebody else.
  if (prime === undefined) return undefined;
  return isControlledBy(prime, target) || cloneTargetUid(prime) === (target.metadata.uid ?? "") ? prime : undefined;
}
