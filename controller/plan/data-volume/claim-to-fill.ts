/**
 * Which PVC a worker writes: on the populator path the prime, whose volume is then handed to the target; on the legacy path the
 * target itself. That PVC's annotations hold the worker's state.
 */
import type { DataVolume } from "../../api/cdi.ts";
import { cloneObjectNames, cloneTargetUid } from "../../api/clone-objects.ts";
import { recordedSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, GROUP, operationOfKind, primeName } from "../../api/names.ts";
import type { Operation } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import { hasStagesLeft } from "../common/import-annotations.ts";
import type { ObservedDataVolume } from "./observed.ts";

/** `none`: the PVC is not ours to fill. */
export type FillPath = "populator" | "legacy" | "none";

/** What fills a target PVC; undefined: nothing of ours. */
export function operationOf(target: Claim | undefined): Operation | undefined {
  const reference = target?.spec.dataSourceRef;
  if (reference !== undefined) {
    const isOurs = reference.apiGroup === GROUP && reference.namespace === undefined && reference.name !== "";
    return isOurs ? operationOfKind(reference.kind) : undefined;
  }
  const has = (...names: string[]): boolean => names.some((name) => annotationsOf(target)[name] !== undefined);
  if (has(ANNOTATIONS.externalPopulation)) return undefined;
  if (has(ANNOTATIONS.importSource, ANNOTATIONS.importEndpoint)) return "import";
  if (has(ANNOTATIONS.cloneRequest) || (target !== undefined && recordedSource(target) !== undefined)) return "clone";
  return has(ANNOTATIONS.uploadTarget) ? "upload" : undefined;
}

/** The same for the PVC that a worker writes, which may be a prime. */
export function operationOfFilled(claim: Claim): Operation {
  return operationOfKind(annotationsOf(claim)[ANNOTATIONS.populatorKind]) ?? operationOf(claim) ?? "import";
}

/** What a DataVolume asks for. */
export function requestedOperation({ spec: { source, sourceRef } }: DataVolume): Operation {
  if ((sourceRef ?? source?.pvc ?? source?.snapshot) !== undefined) return "clone";
  return source?.upload === undefined ? "import" : "upload";
}

export function fillPath(target: Claim): FillPath {
  if (operationOf(target) === undefined) return "none";
  return target.spec.dataSourceRef === undefined ? "legacy" : "populator";
}

/** Where the prime of a target on the populator path is, or will be. */
export function primePlace(target: Claim): { readonly namespace: string | undefined; readonly name: string } {
  const { namespace, uid = "" } = target.metadata;
  if (operationOf(target) !== "clone") return { namespace, name: primeName(uid) };
  return { namespace: recordedSource(target)?.namespace ?? namespace, name: cloneObjectNames(uid).claim };
}

/** Undefined while there is none yet, or where nothing is to be filled. */
export function claimToFill({ target, prime }: ObservedDataVolume): Claim | undefined {
  if (target === undefined) return undefined;
  const path = fillPath(target);
  if (path === "none") return undefined;
  if (path === "legacy") return target;
  // A claim of the prime's name that somebody else made is left alone.
  if (prime === undefined) return undefined;
  return isControlledBy(prime, target) || cloneTargetUid(prime) === (target.metadata.uid ?? "") ? prime : undefined;
}

/** Its worker has succeeded, in the final stage if there are several. */
export function isFilled(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  return annotations[ANNOTATIONS.podPhase] === "Succeeded" && !hasStagesLeft(annotations);
}

/** CDI leaves only these annotations on some finished clones. */
export function isCloned(target: Claim | undefined): boolean {
  const annotations = annotationsOf(target);
  return annotations[ANNOTATIONS.clonePhase] === "Succeeded" || annotations[ANNOTATIONS.cloneOf] === "true";
}

/** It is or was ours to fill, and nothing says that it has been filled. */
export function isAwaitingData(claim: Claim): boolean {
  const has = (name: string): boolean => annotationsOf(claim)[name] !== undefined;
  // A copy of an in-place clone is no clone any more, but may hold half a disk.
  const wasOurs = has(ANNOTATIONS.createdForDataVolume) && has(ANNOTATIONS.cloneSource);
  if ((operationOf(claim) === undefined && !wasOurs) || has(ANNOTATIONS.populatedFor)) return false;
  return !isFilled(claim) && !isCloned(claim);
}

/** A PVC's own DataVolume knows best; one that only has its name says nothing about it. */
export function isPopulated(claim: Claim, lookup: Lookup): boolean {
  const dataVolume = lookup.get("DataVolume", claim.metadata.namespace, claim.metadata.name);
  const isOwner = dataVolume !== undefined && isControlledBy(claim, dataVolume);
  return isOwner ? dataVolume.status?.phase === "Succeeded" : !isAwaitingData(claim);
}

/** A finished clone that was taken over from CDI, however CDI made it. It is never copied again. */
export function wasClonedByCdi({ dataVolume, target }: ObservedDataVolume): boolean {
  if (target === undefined || operationOf(target) !== "clone" || recordedSource(target) !== undefined) return false;
  return target.status?.phase === "Bound" && dataVolume?.status?.phase === "Succeeded";
}
