/** The size of an upload's scratch PVC in bytes, where 0 means no PVC. */
import { quantityInBytes } from "../../../../importer/contract/quantity.ts";
import { filesystemFor } from "../../../../importer/contract/target-size.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { userAnnotations } from "../user-annotations.ts";
import { largestDisk } from "../worker/scratch-claim.ts";
import { recordOf } from "./scratch-record.ts";

/** The client's estimate raises only a size that nobody has chosen, and only until the cluster has refused it. */
export function scratchSize(observed: ObservedDataVolume, claim: Claim): number {
  const usual = usualScratchSize(observed, claim);
  if (requestedScratchSize(observed) !== undefined || recordOf(claim).isReduced === true) return usual;
  const estimate = userAnnotations(observed)[ANNOTATIONS.scratchEstimate];
  return Math.max(usual, quantityInBytes(estimate ?? "") ?? 0);
}

/** The size without the client's estimate. */
export function usualScratchSize(observed: ObservedDataVolume, claim: Claim): number {
  const { [ANNOTATIONS.scratchSize]: own, [ANNOTATIONS.scratchLimit]: limit = "" } = userAnnotations(observed);
  const size = requestedScratchSize(observed) ?? filesystemFor(largestDisk(claim, observed.cluster));
  return own === undefined ? Math.min(size, quantityInBytes(limit) || Infinity) : size;
}

/** The size that the user, or else the operator, has chosen. */
export function requestedScratchSize(observed: ObservedDataVolume): number | undefined {
  const size = userAnnotations(observed)[ANNOTATIONS.scratchSize];
  return size === undefined ? observed.cluster.settings.uploadScratchSize : (quantityInBytes(size) ?? 0);
}

/** Whether the chosen size has changed since the worker was created. */
export function hasOtherSize(observed: ObservedDataVolume): boolean {
  return annotationsOf(observed.worker)[ANNOTATIONS.scratchSize] !== requestedScratchSize(observed)?.toString();
}
