/**
 * The target step: creates a DataVolume's PVC and, if decant fills it as a populator, the VolumeImportSource that the
 * PVC names. A problem is reported without a requeue, since a change of a class, profile, PV, CSIDriver or the
 * DataVolume's annotations triggers a new plan.
 */
import type { DataVolume, ImportSource } from "../../../api/cdi.ts";
import type { Claim, ClaimSpec, DataReference } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, operationOfKind } from "../../../api/names.ts";
import { importAnnotations } from "../../common/import-annotations.ts";
import { rejectionReason } from "../../common/rejection.ts";
import { requestedOperation } from "../claim-to-fill.ts";
import { inPlaceAnnotations, prepareCloneTarget, takesSourceSize } from "../clone/clone-target.ts";
import { SOURCE_RETRY_MS } from "../clone/source.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { SIZE_REMEDY, isMeasured, measureImage } from "../size/measure.ts";
import { isAdoptable } from "./adoption.ts";
import { planExistingTarget } from "./existing-target.ts";
import { populatorSourceOf } from "./import-source.ts";
import { choosePopulator, describeClass } from "./populator-choice.ts";
import { renderClaim, type SourceSize } from "./render-claim.ts";
import { minimumSizeText } from "./size-report.ts";
import { preboundVolumes } from "./static-volumes.ts";
import { targetClaim, usesPopulator, type Filling } from "./target-claim.ts";
import {
  SOURCE_NOT_SUPPORTED,
  missingExport,
  reportUnsupportedClaim,
  unsupportedOverlays,
  unsupportedReference,
  unsupportedSource,
} from "./unsupported.ts";

/**
 * How often to check for CDIConfig, which the controller creates at startup. A new PVC must wait for it, because its
 * feature gates and filesystem overhead are applied only when the PVC is created.
 */
const CONFIG_WAIT_MS = 1000;

/** Tells the API server's own validation from a policy, whose refusal may pass and can have the same status and reason. */
const INVALID_TEXT = '" is invalid: ';

const ANY_SIZE: SourceSize = { bytes: 0, isFilesystem: false, filesystemRequest: 0 };

export function planTarget(draft: DataVolumeDraft): void {
  const { dataVolume, target, cluster } = draft.observed;
  if (dataVolume === undefined) {
    if (target !== undefined) reportUnsupportedClaim(draft, target);
    return;
  }
  if (isTerminating(dataVolume)) return;
  if (target !== undefined) {
    planExistingTarget(draft, dataVolume, target);
    reportDroppedReference(draft, dataVolume, target);
    return;
  }
  // The DataVolume was restored from a backup, so wait for its PVC to be restored too.
  if (annotationsOf(dataVolume)[ANNOTATIONS.prePopulated] !== undefined) return;
  // The PVC of a finished DataVolume was deleted. Create the new one only after the status has been reset, since
  // Succeeded would make it look finished.
  if (dataVolume.status?.phase === "Succeeded") return;
  if (cluster.config === undefined) return draft.requeue(CONFIG_WAIT_MS);
  // A static PV may already hold the data, in which case an unsupported source does not matter.
  if (!checksStaticVolumes(dataVolume) && reportUnsupported(draft, dataVolume)) return;
  const isClone = requestedOperation(dataVolume) === "clone";
  // Compute the spec with a dummy size first. If the spec is invalid, or a static PV holds the data, there is no need
  // to measure the image.
  const asGiven = renderClaim(dataVolume, cluster, isMeasured(dataVolume) ? ANY_SIZE : undefined);
  const volumes = "spec" in asGiven ? volumesFor(dataVolume, asGiven.spec, draft.observed) : [];
  const clone = isClone && volumes.length === 0 ? prepareCloneTarget(draft, dataVolume) : undefined;
  if (clone !== undefined && "reason" in clone) {
    draft.requeue(SOURCE_RETRY_MS);
    return draft.problem(clone.reason, clone.message);
  }
  let rendered = clone?.rendered ?? asGiven;
  if (isMeasured(dataVolume) && "spec" in asGiven && volumes.length === 0) {
    const size = measureImage(draft, dataVolume);
    if (size === undefined) return;
    rendered = renderClaim(dataVolume, cluster, size);
  }
  if ("refused" in rendered) {
    // Forklift after 5.0.1 gives up at ErrClaimNotValid, so nothing that passes by itself may have that reason.
    const reason = rendered.awaitsProfile ? "StorageProfileNotReady" : "ErrClaimNotValid";
    return draft.problem(reason, `Cannot create the PVC: ${rendered.refused}`, { phase: "" });
  }
  if (reportRejection(draft, clone?.whyRaised)) return;
  const { spec } = rendered;
  if (volumes.length > 0)
    return draft.create(targetClaim(dataVolume, spec, { by: "volume", volumes }, cluster), "target");
  const filling = chooseFilling(draft, dataVolume, spec);
  if (filling === undefined) return;
  draft.annotate(dataVolume, {
    [ANNOTATIONS.usePopulator]: annotationsOf(dataVolume)[ANNOTATIONS.usePopulator] ?? String(usesPopulator(filling)),
  });
  const source = filling.by === "populator" ? populatorSourceOf(dataVolume, cluster) : undefined;
  if (source !== undefined && draft.observed.source === undefined) draft.create(source, "source");
  if (clone !== undefined) draft.label(dataVolume, clone.labels);
  const more = clone && {
    ...clone.annotations,
    ...(filling.by === "populator" ? {} : inPlaceAnnotations(clone.source)),
  };
  draft.create(targetClaim(draft.observed.dataVolume ?? dataVolume, spec, filling, cluster, more), "target");
  const raised = minimumSizeText(dataVolume.spec, spec, cluster);
  if (raised !== undefined) draft.event(dataVolume, "Normal", "MinimumPVCSizeApplied", raised);
}

/** @returns whether the API server has just rejected the PVC or its populator source */
function reportRejection(draft: DataVolumeDraft, whyRaised: string | undefined): boolean {
  const { rejected, name, dataVolume } = draft.observed;
  if (rejected?.do !== "create") return false;
  const isClaim = rejected.kind === "PersistentVolumeClaim" && rejected.name === name;
  if (!isClaim && operationOfKind(rejected.kind) === undefined) return false;
  const reason = rejectionReason(
    rejected,
    rejected.message.includes(INVALID_TEXT) ? "ErrClaimNotValid" : "ErrCreatingPVC",
  );
  const isOurSize = reason !== "ErrExceededQuota" && takesSourceSize(dataVolume);
  const hint = isOurSize ? `${SIZE_REMEDY} if its source's size is not allowed` : whyRaised;
  const message = isClaim && hint !== undefined ? `${rejected.message}. ${hint}` : rejected.message;
  draft.problem(reason, message, { phase: "Pending" });
  return true;
}

/**
 * Reports that the PVC has lost its dataSourceRef. An API server without the feature gate AnyVolumeDataSource drops
 * that field silently.
 */
function reportDroppedReference(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  const reference = externalReference(dataVolume);
  if (reference === undefined || !isCustomPopulator(reference) || target.spec.dataSourceRef !== undefined) return;
  if (isAdoptable(target, dataVolume, draft.observed.cluster)) return;
  draft.problem("NoAnyVolumeDataSource", "The API server has dropped dataSourceRef: the PVC will stay empty");
}

/** The data source of a DataVolume that an external populator fills. */
function externalReference({ spec }: DataVolume): DataReference | undefined {
  if (spec.source !== undefined || spec.sourceRef !== undefined) return undefined;
  const claim = spec.pvc ?? spec.storage;
  return claim?.dataSourceRef ?? claim?.dataSource;
}

function checksStaticVolumes(dataVolume: DataVolume): boolean {
  return annotationsOf(dataVolume)[ANNOTATIONS.checkStaticVolume] !== undefined;
}

function volumesFor(dataVolume: DataVolume, spec: ClaimSpec, observed: ObservedDataVolume): readonly string[] {
  if (!checksStaticVolumes(dataVolume)) return [];
  return preboundVolumes(observed.cluster, observed.namespace, observed.name, spec);
}

/** Chooses how the PVC is filled. Returns undefined after reporting a problem. */
function chooseFilling(draft: DataVolumeDraft, dataVolume: DataVolume, spec: ClaimSpec): Filling | undefined {
  const { cluster } = draft.observed;
  if (reportUnsupported(draft, dataVolume)) return undefined;
  const external = externalReference(dataVolume);
  if (external === undefined && requestedOperation(dataVolume) === "import" && !isImport(dataVolume.spec.source)) {
    draft.problem("ErrClaimNotValid", "Cannot create the PVC: spec.source names no source", { phase: "" });
    return undefined;
  }
  const choice = choosePopulator(dataVolume, spec, cluster);
  if ("refused" in choice) {
    draft.problem(choice.refused.reason, choice.refused.message, { phase: "" });
    return undefined;
  }
  const { usePopulator } = choice;
  if (external === undefined) return { by: usePopulator ? "populator" : "import" };
  if (!usePopulator && external.kind !== "VolumeSnapshot") {
    const message = `A ${external.kind} can only be the source of a PVC of a CSI class, but ${describeClass(spec, cluster)}`;
    draft.problem("NoCSIDriverForExternalPopulation", message, { phase: "" });
    return undefined;
  }
  return { by: "others", usePopulator };
}

/** @returns whether a problem was reported */
function reportUnsupported(draft: DataVolumeDraft, dataVolume: DataVolume): boolean {
  const unsupported =
    unsupportedSource(dataVolume.spec) ??
    unsupportedOverlays(dataVolume) ??
    unsupportedReference(externalReference(dataVolume));
  if (unsupported !== undefined) draft.problem(SOURCE_NOT_SUPPORTED, unsupported);
  // Forklift after 5.0.1 fails its plan at this reason, with the message. At any other, it would wait for ever.
  const missing = missingExport(dataVolume.spec, annotationsOf(dataVolume));
  if (missing !== undefined) draft.problem("ErrClaimNotValid", missing);
  return (unsupported ?? missing) !== undefined;
}

function isImport(source: ImportSource | undefined): boolean {
  return importAnnotations({ source, contentType: undefined, preallocation: false }) !== undefined;
}

function isCustomPopulator({ kind }: DataReference): boolean {
  return kind !== "PersistentVolumeClaim" && kind !== "VolumeSnapshot";
}
