/**
 * Detects requests that CDI supports and this controller does not. They are reported at once, instead of starting a
 * worker that cannot succeed.
 */
import { isDeepStrictEqual } from "node:util";
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim, DataReference, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, GROUP, operationOfKind } from "../../../api/names.ts";
import type { Stages } from "../../common/checkpoints.ts";
import { warnOnce } from "../claim-events.ts";
import type { DataVolumeDraft } from "../draft.ts";

export const SOURCE_NOT_SUPPORTED = "SourceNotSupported";

export const NEEDS_APPLIANCE =
  "A warm migration from vSphere needs Forklift's copy appliance, since decant has no VDDK. Turn on Forklift's " +
  `feature_copy_appliance and remove its VDDK image, or name another NBD server in the annotation ${ANNOTATIONS.nbdConnection}`;

type SourceRequest = Pick<DataVolume["spec"], "source" | "checkpoints" | "finalCheckpoint">;

/** Why a source is not supported; undefined if it is. */
export function unsupportedSource({ source, ...stages }: SourceRequest): string | undefined {
  if (!isStaged(stages)) return undefined;
  if ((source?.vddk ?? source?.imageio) === undefined) return "Multi-stage imports need a vddk or imageio source";
  return invalidCheckpoints(stages);
}

/** A stage is known by its current checkpoint. Forklift may append an entry twice after an error, which does no harm. */
export function invalidCheckpoints({ checkpoints = [] }: Stages): string | undefined {
  const stages = checkpoints.filter((one, at) => !isDeepStrictEqual(one, checkpoints[at - 1]));
  const names = new Set(stages.map(({ current }) => current));
  if (names.size === stages.length && !names.has("")) return undefined;
  return "Each checkpoint needs a value in its field current that no other has. Remove or correct the repeated entry";
}

/** Why a warm migration from vSphere cannot start with these annotations; undefined for any other request. */
export function missingExport(spec: SourceRequest, annotations: StringMap): string | undefined {
  const isMissing = spec.source?.vddk !== undefined && isStaged(spec) && !annotations[ANNOTATIONS.nbdConnection];
  return isMissing ? NEEDS_APPLIANCE : undefined;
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
 * True for a multi-stage import. A single, final checkpoint is not one: it copies the whole disk as of that
 * snapshot.
 */
function isStaged({ checkpoints = [], finalCheckpoint = false }: SourceRequest): boolean {
  const [first] = checkpoints;
  if (first === undefined) return false;
  return checkpoints.length > 1 || !finalCheckpoint || first.previous !== "";
}
