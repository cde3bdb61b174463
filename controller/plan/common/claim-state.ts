/**
 * What a PVC asks of us, and whether it holds its disk yet.
 */
import { recordedSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, GROUP, operationOfKind } from "../../api/names.ts";
import type { Operation } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import { hasStagesLeft } from "./import-annotations.ts";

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
  // A copy that was restored from a snapshot, or has lost its record, is not ours to fill, but may hold half a disk.
  const { importSource, uploadTarget, cloneRequest, cloneSource, createdForDataVolume } = ANNOTATIONS;
  const wasOurs = has(createdForDataVolume) && [importSource, uploadTarget, cloneRequest, cloneSource].some(has);
  if ((operationOf(claim) === undefined && !wasOurs) || has(ANNOTATIONS.populatedFor)) return false;
  return !isFilled(claim) && !isCloned(claim);
}

/** A PVC's own DataVolume knows best; one that only has its name says nothing about it. */
export function isPopulated(claim: Claim, lookup: Lookup): boolean {
  const dataVolume = lookup.get("DataVolume", claim.metadata.namespace, claim.metadata.name);
  const isOwner = dataVolume !== undefined && isControlledBy(claim, dataVolume);
  return isOwner ? dataVolume.status?.phase === "Succeeded" : !isAwaitingData(claim);
}
