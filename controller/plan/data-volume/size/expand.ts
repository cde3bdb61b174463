/**
 * Expands a finished disk's PVC to its DataVolume's new size. Whatever prevents that, the disk stays usable.
 */
import type { Claim } from "../../../api/kube.ts";
import { findCondition } from "../../common/condition-times.ts";
import { findClass } from "../../common/storage-class.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { capacityOf, resizeFailure } from "../target/claim-size.ts";
import { recordSize, sizeEditOf, sizeRecord } from "./size-edit.ts";

export const EXPANSION_FAILED = "ExpansionFailed";

/** A changed class does not requeue finished DataVolumes. */
const CLASS_RETRY_MS = 30_000;

/** The last step, because a plan ends at a rejected action. */
export function planExpansion(draft: DataVolumeDraft): void {
  const { observed } = draft;
  const edit = sizeEditOf(observed);
  if (edit === undefined) return recordSize(draft);
  const { dataVolume, target, wanted } = edit;
  if (dataVolume.status?.phase !== "Succeeded" || target.status?.phase !== "Bound") return;
  if (!canExpand(target, observed))
    return capacityOf(target) >= wanted ? recordSize(draft) : draft.requeue(CLASS_RETRY_MS);
  const spec = { resources: { requests: { storage: String(wanted) } } };
  // Checked, since a user may just have requested more.
  draft.patch(target, { metadata: { annotations: sizeRecord(dataVolume) }, spec }, { checked: true });
}

/** The API server's message, if it has just rejected the expansion. */
export function rejectedExpansion(observed: ObservedDataVolume): string | undefined {
  const { rejected, target, dataVolume, name } = observed;
  if (rejected?.do !== "patch" || rejected.kind !== target?.kind || rejected.name !== name) return undefined;
  return dataVolume?.status?.phase === "Succeeded" && sizeEditOf(observed) !== undefined ? rejected.message : undefined;
}

/** Why a finished disk does not get its size, if it does not. */
export function expansionProblem(observed: ObservedDataVolume): string | undefined {
  const because = (cause: string | undefined): string | undefined =>
    cause && `The disk is usable, but its PVC cannot be expanded: ${cause}`;
  const edit = sizeEditOf(observed);
  if (edit === undefined) return because(resizeFailure(observed.target)?.message);
  const { dataVolume, target, wanted } = edit;
  if (!canExpand(target, observed)) {
    const cause = `storage class "${target.spec.storageClassName ?? ""}" does not have allowVolumeExpansion`;
    const remedy = "Set that if its driver supports it, or clone the disk to a larger DataVolume";
    return capacityOf(target) >= wanted ? undefined : because(`${cause}. ${remedy}`);
  }
  // A rejection stays in the status while it is retried.
  const ready = findCondition(dataVolume.status?.conditions, "Ready");
  return because(rejectedExpansion(observed)) ?? (ready?.reason === EXPANSION_FAILED ? ready.message : undefined);
}

function canExpand({ spec }: Claim, { cluster }: ObservedDataVolume): boolean {
  return findClass(cluster, spec.storageClassName)?.allowVolumeExpansion === true;
}
