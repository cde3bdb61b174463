/**
 * Detects requests that CDI supports and this controller does not. They are reported at once, instead of starting a
 * worker that cannot succeed.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim, DataReference } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, GROUP, operationOfKind } from "../../../api/names.ts";
import { warnOnce } from "../claim-events.ts";
import type { DataVolumeDraft } from "../draft.ts";

export const SOURCE_NOT_SUPPORTED = "SourceNotSupported";

const STAGES_TEXT = "Multi-stage imports with checkpoints are not supported: import the whole disk";
const OVIRT_TEXT =
  "Checkpoints are not supported for oVirt (source imageio): import the whole disk, without checkpoints";

type SourceRequest = Pick<DataVolume["spec"], "source" | "checkpoints" | "finalCheckpoint">;

/** Why a source is not supported; undefined if it is. */
export function unsupportedSource({ source, ...stages }: SourceRequest): string | undefined {
  if (isStaged(stages)) return STAGES_TEXT;
  return source?.imageio !== undefined && stages.checkpoints?.[0] !== undefined ? OVIRT_TEXT : undefined;
}

/**
 * Refuses overlays for any source but http, s3 and gcs. A clone, an upload or a blank disk would silently ignore them.
 */
export function unsupportedOverlays(dataVolume: DataVolume): string | undefined {
  const { http, s3, gcs } = dataVolume.spec.source ?? {};
  if (!annotationsOf(dataVolume)[ANNOTATIONS.overlays] || (http ?? s3 ?? gcs) !== undefined) return undefined;
  return `The annotation ${ANNOTATIONS.overlays} needs an http, s3 or gcs source`;
}

/** Why a PVC's dataSourceRef is not supported; undefined if it is. */
export function unsupportedReference(reference: DataReference | undefined): string | undefined {
  if (reference?.apiGroup !== GROUP) return undefined;
  if (operationOfKind(reference.kind) === undefined) return `A ${reference.kind} cannot populate a PVC`;
  return reference.namespace === undefined
    ? undefined
    : "dataSourceRef.namespace is not supported: use a DataVolume to clone across namespaces";
}

/** Warns of an unsupported dataSourceRef on a pending PVC that has no DataVolume. */
export function reportUnsupportedClaim(draft: DataVolumeDraft, claim: Claim): void {
  if (claim.status?.phase !== "Pending" || claim.metadata.deletionTimestamp !== undefined) return;
  const message = unsupportedReference(claim.spec.dataSourceRef);
  if (message !== undefined) warnOnce(draft, claim, SOURCE_NOT_SUPPORTED, message);
}

/**
 * True for a multi-stage import. A single, final checkpoint is not one: it copies the whole disk (from VMware, as of
 * that snapshot).
 */
function isStaged({ checkpoints = [], finalCheckpoint = false }: SourceRequest): boolean {
  const [first] = checkpoints;
  if (first === undefined) return false;
  return checkpoints.length > 1 || !finalCheckpoint || first.previous !== "";
}
