/**
 * Lets a clone that requests no size cope with a source that has grown since the target PVC was created. A pending PVC
 * cannot be enlarged, but it can be bound to a larger volume, so the temporary PVC is made larger instead.
 */
import type { Blocker } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { fillPath } from "../claim-to-fill.ts";
import { discard } from "../stalled-objects.ts";
import { dropVolume } from "../temporary-volume.ts";
import { requestedBytes, volumeSizeOf } from "../target/claim-size.ts";
import { renderClaim } from "../target/render-claim.ts";
import { measureSource, takesSourceSize } from "./clone-target.ts";
import { sizeWithin } from "./restore-size.ts";
import { createTemporaryClaim, type Clone, type CloneProgress } from "./temporary-objects.ts";

/**
 * Creates or replaces the temporary PVC, so that it is large enough for the source's current size.
 * @returns undefined once the PVC is usable
 */
export function provideCopyClaim(clone: Clone, claim: Claim | undefined): CloneProgress | undefined {
  const { draft, target } = clone;
  const phase = "HostClone";
  if (fillPath(target) !== "populator") {
    reportOutgrownTarget(clone);
    return undefined;
  }
  const bytes = measureNeededBytes(clone);
  if (typeof bytes !== "number") return { phase, blocker: bytes };
  if (claim === undefined) return { phase, blocker: createTemporaryClaim(clone, { bytes }) };
  if (volumeSizeOf(claim) >= bytes) return undefined;
  if (discard(draft, claim)) dropVolume(draft, claim);
  return { phase };
}

/** The request that the temporary PVC needs for the source's current size; 0 if the target's own request is enough. */
function measureNeededBytes({ draft, target, source, names }: Clone): number | Blocker {
  const { dataVolume, cluster } = draft.observed;
  if (!takesSourceSize(dataVolume) || source.name === names.restored) return 0;
  const counted = source.kind === "snapshot" ? sizeWithin(source.object, target.spec) : undefined;
  if (counted === 0) return 0;
  const found = measureSource(draft, source);
  if ("reason" in found) return found;
  const size = { ...found, bytes: counted ?? found.bytes };
  const rendered = renderClaim({ metadata: target.metadata, spec: { storage: target.spec } }, cluster, size);
  const bytes = "spec" in rendered ? requestedBytes(rendered.spec) : 0;
  return bytes > requestedBytes(target.spec) ? bytes : 0;
}

/**
 * Tells the user what to do if the source has outgrown a target that is filled in place. This is reported only after
 * the copy has failed, since storage without a CSI driver often has more room than a PVC requests.
 */
function reportOutgrownTarget({ draft, target, source, names }: Clone): void {
  const { [ANNOTATIONS.terminal]: code, [ANNOTATIONS.runningMessage]: cause } = annotationsOf(target);
  if (code !== "TARGET_TOO_SMALL" || !takesSourceSize(draft.observed.dataVolume)) return;
  const name = target.metadata.name;
  const remedy =
    isTerminating(source.object) || source.name === names.restored
      ? `The source is deleted, so deleting PVC ${name} may destroy the last copy of the disk`
      : `If the source has grown, delete PVC ${name} to clone it at its new size; that loses only the unfinished copy`;
  draft.problem("Error", `${cause}. ${remedy}`, { condition: "Running" });
}
