/**
 * Limits a DataVolume's clone grant to one source and one target PVC. Only the webhook can sign a grant, or lift these
 * limits.
 */
import { GRANT_REQUESTS, hasNoTarget } from "../../../api/clone-source.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { hasFinishedTarget } from "../../common/claim-state.ts";
import { fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { requestedSource } from "./source.ts";

/**
 * Appended to the PVC's UID in the clone-grant-used annotation when an in-place clone has finished. The annotation then
 * matches no PVC, so the grant cannot be used again.
 */
const FINISHED = "/finished";

/**
 * If the grant was signed before the DataSource named a source, asks the webhook to limit it to the current source.
 * @returns whether the plan has to wait for the webhook
 */
export function narrowGrant(draft: DataVolumeDraft): boolean {
  const { dataVolume, grant } = draft.observed;
  if (dataVolume === undefined || grant === undefined || grant.source !== undefined) return false;
  if (isTerminating(dataVolume) || hasFinishedTarget(draft.observed)) return false;
  const source = requestedSource(dataVolume, draft.observed);
  if ("reason" in source || source.namespace !== grant.namespace) return false;
  draft.annotate(dataVolume, { [ANNOTATIONS.cloneGrant]: GRANT_REQUESTS.narrow });
  return true;
}

/**
 * Records on the DataVolume which target PVC its grant is used for. This runs before every step that moves data, and a
 * failed patch stops the plan, so no data moves unless the record has been stored.
 */
export function recordGrantUse(draft: DataVolumeDraft): void {
  const { dataVolume, target, grant } = draft.observed;
  if (dataVolume === undefined || isTerminating(dataVolume)) return;
  const { [ANNOTATIONS.cloneGrant]: text, [ANNOTATIONS.cloneGrantUsed]: used } = annotationsOf(dataVolume);
  // The webhook replaces the value `renew` with a grant, so a stored `renew` was written while no webhook ran. Remove
  // it, or setting it again would be no change, and would not renew the grant.
  if (text === GRANT_REQUESTS.renew) return draft.annotate(dataVolume, { [ANNOTATIONS.cloneGrant]: undefined });
  if (grant !== undefined && hasNoTarget(grant.usedFor)) {
    // The grant covers no PVC. That may have been inferred from a label, which a tenant can remove, so store it in the
    // clone-grant-used annotation, which can only be appended to.
    const annotations = { [ANNOTATIONS.cloneGrantUsed]: grant.usedFor };
    return draft.patch(dataVolume, { metadata: { annotations } }, { checked: true });
  }
  const uid = target?.metadata.uid;
  if (grant === undefined || target === undefined || uid === undefined || !isControlledBy(target, dataVolume)) return;
  if (used !== undefined && used !== uid) return;
  // End the grant once an in-place clone has finished. Otherwise a user could reset the PVC's annotations and clone
  // again.
  const isFinished = fillPath(target) !== "populator" && hasFinishedTarget(draft.observed);
  draft.annotate(dataVolume, { [ANNOTATIONS.cloneGrantUsed]: isFinished ? `${uid}${FINISHED}` : uid });
}
