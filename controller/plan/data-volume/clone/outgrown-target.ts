/**
 * Lets a clone that requests no size cope with a source that has grown since the target PVC was created. A pending PVC
 * cannot be enlarged, and a quota would not count a larger volume, so the PVC is created again.
 */
import type { Blocker } from "../../../api/clone-source.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { deleteData } from "../../common/delete-data.ts";
import { fillPath } from "../claim-to-fill.ts";
import { dropVolume } from "../temporary-volume.ts";
import { requestedBytes } from "../target/claim-size.ts";
import { renderClaim } from "../target/render-claim.ts";
import { measureSource, takesSourceSize } from "./clone-target.ts";
import { sizeWithin } from "./restore-size.ts";
import type { Clone, CloneProgress } from "./temporary-objects.ts";

/** @returns undefined if the clone goes on with its target */
export function replaceOutgrownTarget(clone: Clone): CloneProgress | undefined {
  const { draft, target } = clone;
  const { dataVolume, prime, lookup } = draft.observed;
  if (dataVolume === undefined || !takesSourceSize(dataVolume)) return undefined;
  if (fillPath(target) === "populator" && !mayHoldLastCopy(clone)) {
    const bytes = measureNeededBytes(clone);
    if (typeof bytes !== "number") return { phase: "Pending", blocker: bytes };
    if (bytes > requestedBytes(target.spec))
      deleteData(draft, target, { madeFor: dataVolume, cause: "replaced" }, lookup);
  }
  if (draft.observed.target !== undefined) {
    reportOutgrownTarget(clone);
    return undefined;
  }
  if (prime !== undefined) dropVolume(draft, prime);
  draft.event(dataVolume, "Normal", "ClaimReplaced", "The unfinished PVC is created again with its source's new size");
  return { phase: "Pending" };
}

/** Whether the source is being deleted, or the clone reads a temporary copy, which may be all that is left of it. */
function mayHoldLastCopy({ source, names }: Clone): boolean {
  return isTerminating(source.object) || source.name === names.restored || source.name === names.snapshot;
}

/** The request that the source's current size needs; 0 if unknown. */
function measureNeededBytes({ draft, target, source }: Clone): number | Blocker {
  const counted = source.kind === "snapshot" ? sizeWithin(source.object, target.spec) : undefined;
  if (counted === 0) return 0;
  const found = measureSource(draft, source);
  if ("reason" in found) return found;
  const size = { ...found, bytes: counted ?? found.bytes };
  const rendered = renderClaim(
    { metadata: target.metadata, spec: { storage: target.spec } },
    draft.observed.cluster,
    size,
  );
  return "spec" in rendered ? requestedBytes(rendered.spec) : 0;
}

/**
 * Tells the user what to do about a target that is not replaced. This is reported only after the copy has failed, since
 * storage without a CSI driver often has more room than a PVC requests.
 */
function reportOutgrownTarget(clone: Clone): void {
  const { [ANNOTATIONS.terminal]: code, [ANNOTATIONS.runningMessage]: cause } = annotationsOf(clone.target);
  if (code !== "TARGET_TOO_SMALL") return;
  const { name } = clone.target.metadata;
  const remedy = mayHoldLastCopy(clone)
    ? `If the source is gone or being deleted, deleting PVC ${name} destroys the last copy of the disk. Otherwise that clones it at its new size`
    : `If the source has grown, delete PVC ${name} to clone it at its new size; that loses only the unfinished copy`;
  clone.draft.problem("Error", `${cause}. ${remedy}`, { condition: "Running" });
}
