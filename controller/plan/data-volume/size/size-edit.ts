/**
 * Detects that a DataVolume's size was raised. A PVC that is too small does not show that: it may have been adopted, or created
 * with another overhead. So the PVC records the request that it was sized for, unless that is its own.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim, ClaimSpec, StringMap } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { isMadeFor } from "../../common/delete-data.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { requestedBytes, withOverhead } from "../target/claim-size.ts";

interface SizeEdit {
  readonly dataVolume: DataVolume;
  readonly target: Claim;
  /** The DataVolume's request before the edit, in bytes. */
  readonly applied: number;
  /** The request that the PVC needs now, in bytes. */
  readonly wanted: number;
}

export function sizeEditOf({ dataVolume, target, cluster }: ObservedDataVolume): SizeEdit | undefined {
  if (dataVolume === undefined || !isResizable(target, dataVolume)) return undefined;
  const [request, applied] = [sizeRequest(dataVolume), sizedFor(target, dataVolume) ?? Infinity];
  if (request <= applied) return undefined;
  const needed = dataVolume.spec.pvc === undefined ? withOverhead(cluster, target.spec, request) : request;
  const wanted = Math.min(needed, Number.MAX_SAFE_INTEGER);
  return wanted > requestedBytes(target.spec) ? { dataVolume, target, applied, wanted } : undefined;
}

/** Call only if no edit is left to apply. */
export function recordSize(draft: DataVolumeDraft): void {
  const { dataVolume, target } = draft.observed;
  if (dataVolume === undefined || !isResizable(target, dataVolume)) return;
  if (sizedFor(target, dataVolume) !== sizeRequest(dataVolume)) draft.annotate(target, sizeRecord(dataVolume));
}

/** @param spec of a PVC that is being created for the DataVolume */
export function sizeRecord(dataVolume: DataVolume, spec?: ClaimSpec): StringMap {
  const request = sizeRequest(dataVolume);
  return spec !== undefined && requestedBytes(spec) === request ? {} : { [ANNOTATIONS.sizedFor]: String(request) };
}

/** In bytes; 0 without a size. */
function sizeRequest({ spec }: DataVolume): number {
  return Math.min(requestedBytes(spec.pvc ?? spec.storage ?? {}), Number.MAX_SAFE_INTEGER);
}

function sizedFor(target: Claim, dataVolume: DataVolume): number | undefined {
  const { [ANNOTATIONS.sizedFor]: recorded = "", [ANNOTATIONS.takenOver]: takenOver } = annotationsOf(target);
  if (/^\d{1,16}$/.test(recorded)) return Number(recorded);
  return isMadeFor(target, dataVolume) && takenOver === undefined ? requestedBytes(target.spec) : undefined;
}

function isResizable(target: Claim | undefined, dataVolume: DataVolume): target is Claim {
  if (target?.metadata.uid === undefined || isTerminating(target) || isTerminating(dataVolume)) return false;
  return isControlledBy(target, dataVolume);
}
