/**
 * Computes a DataVolume's phase on every pass from the PVC and its annotations. The only other input is the previous
 * phase, which is kept in some cases. There are two differences from CDI. Succeeded requires the PVC to be bound to the
 * filled volume. WaitForFirstConsumer is shown only if the worker will not bind the PVC, because KubeVirt reacts to
 * that phase by starting a pod to bind it.
 */
import { ANNOTATIONS } from "../../../api/names.ts";
import { hasStagesLeft } from "../../common/checkpoints.ts";
import { isCloned } from "../../common/claim-state.ts";
import {
  bindsImmediately,
  findClass,
  honorsWaitForFirstConsumer,
  waitsForFirstConsumer,
} from "../../common/storage-class.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { StatusView } from "./status-view.ts";

/** Every phase that the controller sets; "" means that no valid PVC can be derived from the spec. */
export const PHASES = [
  "",
  "Pending",
  "WaitForFirstConsumer",
  "PendingPopulation",
  "PVCBound",
  "ImportScheduled",
  "ImportInProgress",
  "Paused",
  "UploadScheduled",
  "UploadReady",
  "CloneScheduled",
  "CloneInProgress",
  "SnapshotForSmartCloneInProgress",
  "CloneFromSnapshotSourceInProgress",
  "CSICloneInProgress",
  "PrepClaimInProgress",
  "RebindInProgress",
  "Succeeded",
  "Failed",
  "Unknown",
] as const;

export type DataVolumePhase = (typeof PHASES)[number];

/** The phases that are kept while the worker pod's phase is Unknown. */
const IMPORTING: readonly DataVolumePhase[] = ["ImportScheduled", "ImportInProgress"];

/** The DataVolume's phase for each value of the target's clonePhase annotation. */
const CLONE_PHASES: ReadonlyMap<string | undefined, DataVolumePhase> = new Map([
  ["Snapshot", "SnapshotForSmartCloneInProgress"],
  ["SnapshotClone", "CloneFromSnapshotSourceInProgress"],
  ["CSIClone", "CSICloneInProgress"],
  ["PrepClaim", "PrepClaimInProgress"],
  ["HostClone", "CloneInProgress"],
  ["Rebind", "RebindInProgress"],
]);

export function phaseOf(view: StatusView): DataVolumePhase {
  const decided = PHASES.find((phase) => phase === view.problem?.phase);
  const before = PHASES.find((phase) => phase === view.before.phase);
  switch (view.claimPhase) {
    case undefined:
      return decided ?? (before === undefined || before === "" || before === "Succeeded" ? "Pending" : before);
    case "Lost":
      return "Failed";
    case "Bound":
      return boundPhase(view, decided, before);
    case "Pending":
      return transferPhase(view, before) ?? decided ?? scheduledPhase(view, pendingPhase(view, before));
    default:
      return "Unknown";
  }
}

function boundPhase(
  view: StatusView,
  decided: DataVolumePhase | undefined,
  before: DataVolumePhase | undefined,
): DataVolumePhase {
  if (view.isPrePopulated || view.isExternal) return "Succeeded";
  if (before === "Succeeded" && view.diskState !== "unfinished") return "Succeeded";
  if (view.operation === "clone" && isCloned(view.claim) && holdsData(view)) return "Succeeded";
  return transferPhase(view, before) ?? decided ?? scheduledPhase(view, "PVCBound");
}

/** Changes the phase to CloneScheduled for a clone that is no longer waiting for a first consumer. */
function scheduledPhase({ operation, path, isPrePopulated }: StatusView, phase: DataVolumePhase): DataVolumePhase {
  const isClone = operation === "clone" && path !== "none" && !isPrePopulated;
  return isClone && phase === (path === "populator" ? "Pending" : "PVCBound") ? "CloneScheduled" : phase;
}

function transferPhase(view: StatusView, before: DataVolumePhase | undefined): DataVolumePhase | undefined {
  const { operation, annotations, path } = view;
  const phase = importPhase(view, before);
  if (operation === "import" || phase === "Succeeded" || phase === "Failed" || view.isPrePopulated) return phase;
  if (operation === "clone" && path === "populator") return CLONE_PHASES.get(annotations[ANNOTATIONS.clonePhase]);
  if (phase === undefined) return undefined;
  if (operation === "clone") return phase === "ImportInProgress" ? "CloneInProgress" : "CloneScheduled";
  const isReady = annotations[ANNOTATIONS.podReady] === "true" || annotations[ANNOTATIONS.podPhase] === "Succeeded";
  return isReady ? "UploadReady" : "UploadScheduled";
}

/** The phase that follows from the worker's state; undefined if no worker has been scheduled. */
function importPhase(view: StatusView, before: DataVolumePhase | undefined): DataVolumePhase | undefined {
  if (view.isPrePopulated || view.isExternal) return undefined;
  const podPhase = view.annotations[ANNOTATIONS.podPhase];
  if (podPhase === "Failed" && view.annotations[ANNOTATIONS.importFatalError] === "true") return "Failed";
  if (view.isTerminal) return "ImportInProgress";
  if (podPhase === "Succeeded") {
    // Storage offload marks its stage as finished before the PVC has a volume.
    if (hasStagesLeft(view.annotations))
      return view.path === "populator" || view.claimPhase === "Bound" ? "Paused" : undefined;
    return holdsData(view) ? "Succeeded" : "ImportInProgress";
  }
  if (podPhase === "Running") return "ImportInProgress";
  // A failed pod is replaced, so the import counts as scheduled again.
  if (podPhase === "Failed") return "ImportScheduled";
  if (podPhase === "Unknown") return before !== undefined && IMPORTING.includes(before) ? before : "ImportScheduled";
  return view.isScheduled ? "ImportScheduled" : undefined;
}

/** True if the PVC is bound to the volume that the worker filled, and not to one provisioned meanwhile. */
function holdsData({ claim, claimPhase, observed, path }: StatusView): boolean {
  if (claimPhase !== "Bound") return false;
  const prime = path === "populator" ? claimToFill(observed) : undefined;
  return prime === undefined || prime.spec.volumeName === claim?.spec.volumeName;
}

function pendingPhase(view: StatusView, before: DataVolumePhase | undefined): DataVolumePhase {
  const { claim, annotations, observed } = view;
  if (claim === undefined || annotations[ANNOTATIONS.volumeList] !== undefined) return "Pending";
  if (!waitsForFirstConsumer(findClass(observed.cluster, claim.spec.storageClassName))) return "Pending";
  const isImmediate = bindsImmediately(claim);
  // A pre-populated PVC gets no worker that could bind it, so it waits for a consumer even if it requests immediate
  // binding.
  if (view.usesPopulator && !(view.isPrePopulated && isImmediate)) {
    if (!isImmediate && annotations[ANNOTATIONS.selectedNode] === undefined) return "PendingPopulation";
    return before === "PendingPopulation" ? before : "Pending";
  }
  const nobodyElseBinds = view.isPrePopulated || view.isExternal;
  const waits = nobodyElseBinds || (honorsWaitForFirstConsumer(observed.cluster) && !isImmediate);
  return waits ? "WaitForFirstConsumer" : "Pending";
}
