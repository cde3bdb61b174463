/**
 * Records why no worker runs: in the PVC's annotations, for the Running condition, and as one event if the PVC has no DataVolume.
 */
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../draft.ts";
import type { MapChange } from "../action-list.ts";
import type { ImportDraft } from "../draft.ts";
import { tell } from "../claim-events.ts";
import { runningAnnotations } from "./running-state.ts";
import type { RunningState } from "./running-state.ts";

/**
 * Writes the import's state to its PVC.
 * @param event the reason of a Warning event for a changed state; undefined for no event
 */
export function noteState(
  draft: ImportDraft,
  claim: Claim,
  state: RunningState,
  { event, ...more }: { readonly event?: string; readonly annotations?: MapChange } = {},
): void {
  const before = annotationsOf(claim);
  const running = runningAnnotations(state);
  const isNews = Object.entries(running).some(([name, value]) => before[name] !== value);
  draft.annotate(claim, { ...more.annotations, ...running });
  if (event !== undefined && isNews) tell(draft, draft.now.target ?? claim, "Warning", event, state.message);
}
