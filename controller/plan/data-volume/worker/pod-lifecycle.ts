/** Decides when to delete a pod that fills a volume or measures an image, so that the next plan creates it again. */
import type { Pod } from "../../../api/kube.ts";
import { sinceMs } from "../../../api/time.ts";
import type { Overrides } from "../../../api/worker-annotations.ts";
import { hasOverrides } from "../../common/pod/environment.ts";
import { hasOutdatedSettings, isFailing } from "../../common/pod/pod-settings.ts";
import { stateWithWarning } from "../../common/pod/pod-warning.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { removeWorker } from "./worker-removal.ts";

/**
 * A failed pod is replaced only at this age. A pod that fails sooner was probably refused by its node, so replacing it
 * at once would create pods in a tight loop.
 */
const REPLACED_AFTER_MS = 10_000;

/** What a user may have changed since a pod was created, other than which disk to import. */
interface Corrections {
  readonly isRetried: boolean;
  readonly hasOtherPlacement: boolean;
  readonly overrides: Overrides;
}

/**
 * Whether to replace a pod because the user has asked for a retry, or because its placement or settings have changed.
 * Only a failing pod is replaced.
 */
export function isCorrected({ cluster }: ObservedDataVolume, pod: Pod, corrections: () => Corrections): boolean {
  if (!isFailing(pod, stateWithWarning(pod, cluster))) return false;
  const { isRetried, hasOtherPlacement, overrides } = corrections();
  return isRetried || hasOtherPlacement || !hasOverrides(pod, overrides) || hasOutdatedSettings(pod, cluster);
}

/** Deletes a pod that was evicted or refused by its node, once it is REPLACED_AFTER_MS old. */
export function replaceFailedPod(draft: DataVolumeDraft, pod: Pod): void {
  const restMs = REPLACED_AFTER_MS - sinceMs(pod.metadata.creationTimestamp, draft.observed.now);
  return restMs > 0 ? draft.requeue(restMs) : removeWorker(draft, pod);
}
