/**
 * A DataVolume that may adopt an unfinished PVC goes on filling it, if the PVC asks for the same disk. KubeVirt allows adoption on
 * every VM's DataVolume, so an orphaning delete or a restore is enough to get here.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import { isSameSource, recordedSource } from "../../../api/clone-source.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, populatorSourceName, VOLUME_IMPORT_SOURCE } from "../../../api/names.ts";
import { diskState, operationOf } from "../../common/claim-state.ts";
import { importAnnotations } from "../../common/import-annotations.ts";
import { claimToFill, fillPath, requestedOperation } from "../claim-to-fill.ts";
import { requestedSource } from "../clone/source.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { adopt } from "./adoption.ts";
import { checkRetainedVolume } from "./retained-volume.ts";

export function needsTakeOver(target: Claim, dataVolume: DataVolume, lookup: Lookup): boolean {
  const madeFor = annotationsOf(target)[ANNOTATIONS.createdForDataVolume];
  return madeFor !== dataVolume.metadata.uid && diskState(target, lookup) === "unfinished";
}

export function takeOver(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  const blocker = checkRequest(draft.now, dataVolume, target) ?? checkRetainedVolume(draft.now);
  if (blocker !== undefined) return draft.problem(blocker.reason, blocker.message);
  const { source } = draft.now;
  // One that a user has named may serve other PVCs too.
  if (source?.metadata.name.startsWith(populatorSourceName(requestedOperation(dataVolume), "")) === true)
    adopt(draft, dataVolume, source);
  adopt(draft, dataVolume, target);
  draft.annotate(target, { [ANNOTATIONS.createdForDataVolume]: dataVolume.metadata.uid });
}

function checkRequest(now: ObservedDataVolume, dataVolume: DataVolume, target: Claim): Blocker | undefined {
  const path = fillPath(target);
  const isFillable = path === "legacy" || (path === "populator" && !target.spec.volumeName);
  if (isFillable && asksForSameDisk(now, dataVolume, target)) return undefined;
  const { name } = target.metadata;
  return {
    reason: "ErrClaimNotFilled",
    message:
      `PVC ${name} is unfinished, and ${isFillable ? "was created for another source" : "cannot be filled"}. ` +
      `Delete it to start again, or annotate it with ${ANNOTATIONS.populatedFor}=${name} if it holds the whole disk`,
  };
}

function asksForSameDisk(now: ObservedDataVolume, dataVolume: DataVolume, target: Claim): boolean {
  const operation = requestedOperation(dataVolume);
  if (operation !== operationOf(target)) return false;
  if (operation === "upload") return true;
  if (operation === "clone") {
    // Without a record, or with one that the DataVolume overrules, the clone starts again from the DataVolume's source.
    const [recorded, requested] = [recordedSource(target), requestedSource(dataVolume, now)];
    const isDirect = dataVolume.spec.sourceRef === undefined;
    return recorded === undefined || !isDirect || (!("reason" in requested) && isSameSource(recorded, requested));
  }
  const asked = importRequestOf(now);
  const wanted = importAnnotations({ source: dataVolume.spec.source, contentType: undefined, preallocation: false });
  const { importSource, importEndpoint } = ANNOTATIONS;
  return wanted !== undefined && [importSource, importEndpoint].every((key) => (asked ?? wanted)[key] === wanted[key]);
}

/** Undefined if the target's populator source is gone, and has no prime. */
function importRequestOf(now: ObservedDataVolume): StringMap | undefined {
  const claim = claimToFill(now);
  if (claim !== undefined) return annotationsOf(claim);
  if (now.source?.kind !== VOLUME_IMPORT_SOURCE) return undefined;
  return importAnnotations({ source: now.source.spec.source, contentType: undefined, preallocation: false });
}
