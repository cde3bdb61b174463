/**
 * Determines the state of an unfinished clone. It also records the source and the strategy on the target, and deletes
 * temporary objects that were made for another source or strategy.
 */
import type { CloneStrategy } from "../../../api/cdi.ts";
import { cloneObjectNames } from "../../../api/clone-objects.ts";
import type { Blocker, CloneSource } from "../../../api/clone-source.ts";
import type { Claim, KubeObject, Snapshot } from "../../../api/kube.ts";
import { isTerminating } from "../../../api/metadata.ts";
import { claimToFill, fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { restartElsewhere } from "../prime/prime.ts";
import { primeReadiness, type Readiness } from "../prime/readiness.ts";
import { checkRetainedVolume } from "../target/retained-volume.ts";
import { refusedTakeOver } from "../target/take-over.ts";
import { mayFill } from "../worker/start-worker.ts";
import { currentObjects, removeOutdatedObjects } from "./clean-up.ts";
import { acceptCopies, isReplaced } from "./origin.ts";
import { checkTemporaryObject } from "./permission.ts";
import { recordSource } from "./record-source.ts";
import { waitForDisk, claimSource, findSource, type FoundSource } from "./source.ts";
import { inheritWarnings } from "./source-warnings.ts";
import { storageCopyOf, temporarySnapshot, type StorageStrategy } from "./storage-clone.ts";
import { pinStrategy } from "./strategy.ts";
import type { Clone } from "./temporary-objects.ts";

export type CloneState =
  | Waiting
  /** Pods copy the data. */
  | { readonly is: "copying"; readonly clone: Clone }
  /** The storage driver is to copy the data, but its snapshot or PVC has not been created yet. */
  | { readonly is: "starting"; readonly clone: Clone; readonly strategy: StorageStrategy }
  /** The temporary snapshot exists. */
  | { readonly is: "snapshotting"; readonly clone: Clone<CloneSource>; readonly snapshot: Snapshot }
  /** The temporary PVC that the storage fills exists. */
  | {
      readonly is: "provisioning";
      readonly clone: Clone<CloneSource>;
      readonly claim: Claim;
      readonly strategy: StorageStrategy;
    };

interface Waiting {
  readonly is: "waiting";
  /** Undefined for a wait that needs no explanation. */
  readonly blocker: Blocker | undefined;
}

/** Where the data to clone can be found. */
type Content =
  /** The data can be read from `source`: the original, or its temporary snapshot if the original is gone. */
  | { readonly is: "readable"; readonly source: FoundSource }
  /**
   * The data is left only in a temporary object, which may be the disk's last copy. The clone is therefore finished
   * with the strategy that created the object.
   */
  | { readonly is: "copied"; readonly strategy: CloneStrategy; readonly source: FoundSource | Blocker };

export function prepareClone(draft: DataVolumeDraft, target: Claim): CloneState {
  const source = recordSource(draft, target);
  if ("reason" in source) return waiting(source);
  const objects = currentObjects(source, target, draft.observed.lookup);
  const untrusted = acceptObjects(draft, source, objects);
  if (untrusted !== undefined) return untrusted;

  const readiness = targetReadiness(target, draft.observed);
  const content = prepareContent(draft, source, objects, readiness.is === "ready");
  if (content.is === "waiting") return content;
  const refused = inheritWarnings(draft, target, content.is === "readable" ? content.source : undefined);
  if (refused !== undefined) return waiting(refused);
  if (readiness.is === "waiting") return waiting();
  if (readiness.is === "refused") return waiting({ reason: "ErrCreatingPVCPrime", message: readiness.why });
  const unwritable = prepareClaimToFill(draft, target);
  if (unwritable !== undefined) return unwritable;

  const chosen =
    content.is === "copied" ? content.strategy : pinStrategy(draft, draft.observed.target ?? target, content.source);
  if (typeof chosen !== "string") return waiting(chosen);
  // If a temporary snapshot of the source exists, keep cloning from it, since the source may have changed since.
  const snapshot = temporarySnapshot(draft.observed, source);
  const strategy = snapshot !== undefined && chosen === "csi-clone" ? "snapshot" : chosen;
  const names = cloneObjectNames(target.metadata.uid ?? "");
  const clone = { draft, target: draft.observed.target ?? target, source, names, selectedNode: readiness.selectedNode };
  return removeOutdatedObjects(clone, strategy, objects)
    ? waiting()
    : activeState(clone, strategy, snapshot ?? content.source);
}

function waiting(blocker?: Blocker): Waiting {
  return { is: "waiting", blocker };
}

/** Makes the clone wait unless all its temporary objects are permitted, and are copies of the right source. */
function acceptObjects(
  draft: DataVolumeDraft,
  source: CloneSource,
  objects: readonly KubeObject[],
): Waiting | undefined {
  // Only wait here: an earlier step of this pass deletes the objects that are not permitted, and the clone starts again
  // once they are gone.
  const denied = objects.map((object) => checkTemporaryObject(object, draft.observed)).find((one) => one !== undefined);
  if (denied !== undefined) return waiting(denied);
  const unverified = acceptCopies(draft, source, objects);
  return unverified && waiting(unverified.blocker);
}

function targetReadiness(target: Claim, observed: ObservedDataVolume): Readiness {
  if (fillPath(target) === "populator") return primeReadiness(target, observed.cluster);
  return mayFill(target, observed) ? { is: "ready" } : { is: "waiting" };
}

/** @param isNeeded whether the target is ready to be filled, so that the source is needed now */
function prepareContent(
  draft: DataVolumeDraft,
  recorded: CloneSource,
  objects: readonly KubeObject[],
  isNeeded: boolean,
): Content | Waiting {
  const found = findSource(recorded, draft.observed);
  const source = "reason" in found || found.kind !== "pvc" ? found : (waitForDisk(draft, found, isNeeded) ?? found);
  const isLost = "reason" in source || isTerminating(source.object) || isReplaced(recorded, source.object, objects);
  if (isLost) {
    const snapshot = temporarySnapshot(draft.observed, recorded);
    if (snapshot !== undefined) return { is: "readable", source: snapshot };
    const strategy = storageCopyOf(draft.observed, recorded);
    if (strategy !== undefined) return { is: "copied", strategy, source };
    // A snapshot that is not ready yet will be all that is left of the source, so no other strategy may replace it.
    const isUnderWay = objects.some((object) => object.kind === "VolumeSnapshot" && !isTerminating(object));
    if (isUnderWay && !("reason" in source)) return { is: "copied", strategy: "snapshot", source };
  }
  return "reason" in source ? waiting(source) : { is: "readable", source };
}

function prepareClaimToFill(draft: DataVolumeDraft, target: Claim): Waiting | undefined {
  const { worker, prime } = draft.observed;
  const refused =
    worker === undefined ? (refusedTakeOver(draft.foundProblem) ?? checkRetainedVolume(draft.observed)) : undefined;
  if (refused !== undefined) return waiting(refused);
  const claim = claimToFill(draft.observed);
  if (claim === undefined && prime !== undefined) {
    const { namespace, name } = prime.metadata;
    return waiting({
      reason: "ErrCreatingPVCPrime",
      message: `PVC ${namespace}/${name} does not belong to this clone. Create the empty PVC ${target.metadata.name} again, so that its temporary PVC gets another name`,
    });
  }
  // In place, `claim` differs from `target` if this pass has recorded the source. The clone then waits, which stops any
  // earlier worker: nothing says which source that worker read.
  if (claim === undefined || claim === target) return undefined;
  restartElsewhere(draft, target, claim);
  return draft.observed.prime === undefined ? waiting() : undefined;
}

/** The state of a clone that may proceed, according to its temporary objects. */
function activeState(clone: Clone<CloneSource>, strategy: CloneStrategy, source: FoundSource | Blocker): CloneState {
  const { observed } = clone.draft;
  const { namespace } = clone.source;
  if (strategy !== "copy") {
    const claim = claimToFill(observed);
    if (claim !== undefined) return { is: "provisioning", clone, claim, strategy };
    const snapshot = observed.lookup.get("VolumeSnapshot", namespace, clone.names.snapshot);
    if (snapshot !== undefined) return { is: "snapshotting", clone, snapshot };
  }
  const restored = observed.lookup.get("PersistentVolumeClaim", namespace, clone.names.restored);
  if (restored !== undefined && ("reason" in source || source.kind !== "snapshot"))
    return { is: "copying", clone: { ...clone, source: claimSource(restored, observed.lookup) } };
  if ("reason" in source) return waiting(source);
  const found = { ...clone, source };
  return strategy === "copy" ? { is: "copying", clone: found } : { is: "starting", clone: found, strategy };
}
