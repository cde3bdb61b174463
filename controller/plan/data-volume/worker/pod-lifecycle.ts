/**
 * When a pod that fills a volume or measures an image is replaced. The plan that finds it missing creates it again.
 */
import type { Pod } from "../../../api/kube.ts";
import { sinceMs } from "../../../api/time.ts";
import type { Overrides } from "../../../api/worker-annotations.ts";
import { hasOverrides } from "../../common/pod/environment.ts";
import { hasOutdatedSettings, isFailing } from "../../common/pod/pod-settings.ts";
import { stateWithWarning } from "../../common/pod/pod-warning.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { removeWorker } from "./worker-removal.ts";

/** A pod that failed earlier than that was refused by its node, and the next one would be, too. */
const REPLACED_AFTER_MS = 10_000;

/** What a user may have changed since a pod was created, besides the disk that it is for. */
interface Corrections {
  readonly isRetried: boolean;
  readonly hasOtherPlacement: boolean;
  readonly overrides: Overrides;
}

/** A correction, or another setting of the cluster, replaces only a pod that fails. */
export function isCorrected(draft: DataVolumeDraft, pod: Pod, corrections: () => Corrections): boolean {
  if (!isFailing(pod, stateWithWarning(pod, draft.observed.cluster))) return false;
  const { isRetried, hasOtherPlacement, overrides } = corrections();
  return (
    isRetried || hasOtherPlacement || !hasOverrides(pod, overrides) || hasOutdatedSettings(pod, draft.observed.cluster)
  );
}

/** For a pod that was evicted, or refused by its node. */
export function replaceFailedPod(draft: DataVolumeDraft, pod: Pod): void {
  const restMs = REPLACED_AFTER_MS - sinceMs(pod.metadata.creationTimestamp, draft.observed.now);
  return restMs > 0 ? draft.requeue(restMs) : removeWorker(draft, pod);
}
