/**
 * Chooses how a clone is made.
 */
import type { CloneStrategy } from "../../../api/cdi.ts";
import { cloneObjectNames } from "../../../api/clone-objects.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { chooseSnapshotClass, findClass, profileOf } from "../../common/storage-class.ts";
import { isCloneStrategy } from "../../storage-profile/plan-profile.ts";
import { claimToFill, fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { requestedBytes, volumeSizeOf } from "../target/claim-size.ts";
import { checkFit } from "./clone-target.ts";
import { hasLastingRefusal, refusalCode } from "./refusal.ts";
import { restoreRequest } from "./restore-size.ts";
import { RESTORE_AT_SOURCE, isRefusedAwayFrom } from "./source-place.ts";
import { volumeModeOf, contentOf, type ClaimSource, type FoundSource } from "./source.ts";

export interface StrategyChoice {
  readonly strategy: CloneStrategy;
  /** Why the preferred strategy is not used. */
  readonly fallback?: Blocker<keyof typeof FALLBACKS>;
}

const FALLBACKS = {
  NoPopulator: "In tree storage class does not support snapshot/clone",
  NoVolumeSnapshotClass: "No compatible volumesnapshotclass found",
  IncompatibleProvisioners: "Provisioners are incompatible",
  IncompatibleVolumeModes: "The volume modes of source and target are incompatible",
  NoVolumeExpansion: "No volume expansion is possible",
  NoProvisionerMatch: "The storageclass provisioner does not match the snapshot's driver",
  SourceNotReachable: "The driver refused the clone on a node that cannot reach the source's volume",
  SourceLargerThanRequest: "The storage would make a larger volume than the PVC requests",
} as const;

export function chooseStrategy(source: FoundSource, target: Claim, facts: ClusterFacts): StrategyChoice {
  if (fillPath(target) !== "populator") return fallBack("NoPopulator");
  const targetClass = findClass(facts, target.spec.storageClassName);
  const isSnapshot = source.kind === "snapshot";
  const strategy = isSnapshot ? "snapshot" : preferredStrategy(target.spec.storageClassName, facts);
  if (strategy === "copy") return { strategy };

  const hasOtherDriver =
    (isSnapshot ? source.content.spec.driver : driverOf(source, facts)) !== targetClass?.provisioner;
  const size = isSnapshot ? restoreRequest(source.object, target) : volumeSizeOf(source.object);
  const cannotGrow = size < requestedBytes(target.spec) && targetClass?.allowVolumeExpansion !== true;
  const hasOtherMode = (volumeModeOf(source) ?? "Filesystem") !== (target.spec.volumeMode ?? "Filesystem");
  const obstacles = [
    ["NoVolumeSnapshotClass", !isSnapshot && strategy === "snapshot" && !snapshotClassFor(source, target, facts)],
    [isSnapshot ? "NoProvisionerMatch" : "IncompatibleProvisioners", hasOtherDriver],
    ["IncompatibleVolumeModes", hasOtherMode && !(isSnapshot && cannotGrow)],
    ["NoVolumeExpansion", cannotGrow],
  ] as const;
  const [reason] = obstacles.find(([, applies]) => applies) ?? [];
  return reason === undefined ? { strategy } : fallBack(reason);
}

/**
 * Returns a new strategy if cloning with the `stored` one has failed and choosing again gives another result. Without a
 * failure the strategy is kept, since the storage may be hours into its work.
 */
function reconsiderStrategy(
  stored: CloneStrategy,
  source: FoundSource,
  target: Claim,
  observed: ObservedDataVolume,
): StrategyChoice | undefined {
  const { cluster, lookup, pending } = observed;
  if (stored === "copy") return undefined;
  const claim = claimToFill(observed);
  if (claim?.status?.phase === "Bound") {
    // The bound PVC may be smaller than the target, because a snapshot's restoreSize can be less than its volume's
    // size. Fall back to another strategy if the class cannot expand the PVC.
    const isExpandable = findClass(cluster, claim.spec.storageClassName)?.allowVolumeExpansion === true;
    return isExpandable || volumeSizeOf(claim) >= requestedBytes(target.spec)
      ? undefined
      : fallBack("NoVolumeExpansion");
  }
  if (claim !== undefined && isRefusedAwayFrom(source, claim, observed)) return fallBack("SourceNotReachable");
  const snapshot = lookup.get("VolumeSnapshot", source.namespace, cloneObjectNames(target.metadata.uid ?? "").snapshot);
  const lacksClass =
    stored === "snapshot" &&
    source.kind === "pvc" &&
    (claim ?? snapshot) === undefined &&
    snapshotClassFor(source, target, cluster) === undefined;
  const isRefused = claim !== undefined && hasLastingRefusal(claim, observed);
  // The source was not just rounded up, since its request does not give a volume as large again.
  if (
    isRefused &&
    stored === "csi-clone" &&
    source.kind === "pvc" &&
    requestedBytes(claim.spec) < volumeSizeOf(source.object)
  )
    return fallBack("SourceLargerThanRequest");
  const hasOtherWarning =
    pending?.isWarning === true && pending.claim === claim?.metadata.name && refusalCode(pending.message) === undefined;
  const hasFailed = snapshot?.status?.error !== undefined || isRefused || hasOtherWarning;
  const isOurChoice =
    observed.dataVolume !== undefined &&
    (annotationsOf(observed.dataVolume)[ANNOTATIONS.cloneType] ?? stored) === stored;
  // A snapshot is restored whatever strategy is preferred, unless the driver keeps refusing that.
  if (isRefused && isOurChoice && preferredStrategy(target.spec.storageClassName, cluster) === "copy")
    return { strategy: "copy" };
  const choice = lacksClass || (hasFailed && isOurChoice) ? chooseStrategy(source, target, cluster) : undefined;
  return choice?.strategy === stored ? undefined : choice;
}

export function preferredStrategy(className: string | undefined, facts: ClusterFacts): CloneStrategy {
  return facts.cdi?.spec.cloneStrategyOverride ?? profileOf(className, facts)?.status?.cloneStrategy ?? "snapshot";
}

/**
 * The VolumeSnapshotClass for a clone. Undefined unless both PVCs have the same driver, and their StorageProfiles agree
 * on a class of that driver.
 */
export function snapshotClassFor(source: ClaimSource, target: Claim, facts: ClusterFacts): string | undefined {
  const driver = driverOf(source, facts);
  if (driver !== findClass(facts, target.spec.storageClassName)?.provisioner) return undefined;
  const [first, second] = [source.object, target].map(
    ({ spec }) => profileOf(spec.storageClassName, facts)?.status?.snapshotClass,
  );
  const preferred = first ?? second;
  const chosen = chooseSnapshotClass(facts.snapshotClasses, driver, preferred);
  return [first, second].every((name) => name === undefined || name === chosen) ? chosen : undefined;
}

function driverOf({ volume, object }: ClaimSource, facts: ClusterFacts): string | undefined {
  return volume === undefined
    ? findClass(facts, object.spec.storageClassName ?? "")?.provisioner
    : volume.spec.csi?.driver;
}

export function fallBack(reason: keyof typeof FALLBACKS): StrategyChoice {
  return { strategy: "copy", fallback: { reason, message: FALLBACKS[reason] } };
}

/** Chooses the strategy once and stores it. It changes only after a failure. */
export function pinStrategy(draft: DataVolumeDraft, target: Claim, source: FoundSource): CloneStrategy | Blocker {
  const annotations = annotationsOf(target);
  const stored = annotations[ANNOTATIONS.cloneType];
  if (isCloneStrategy(stored) && (stored === "copy" || fillPath(target) === "populator")) {
    const other = isTerminating(source.object) ? undefined : reconsiderStrategy(stored, source, target, draft.observed);
    return other === undefined ? stored : recordStrategy(draft, target, other);
  }

  // A PVC created by hand has no content type, and inherits its source's.
  const inherits = annotations[ANNOTATIONS.contentType] === undefined && source.kind === "pvc";
  const content = contentOf(inherits ? source.object : target);
  const blocker = checkFit(source, target.spec, content, annotations[ANNOTATIONS.permissiveClone] === "true");
  if (blocker !== undefined) return blocker;

  const strategy = recordStrategy(draft, target, chooseStrategy(source, target, draft.observed.cluster));
  draft.annotate(target, { [ANNOTATIONS.contentType]: content });
  return strategy;
}

export function recordStrategy(
  draft: DataVolumeDraft,
  target: Claim,
  { strategy, fallback }: StrategyChoice,
): CloneStrategy {
  const { dataVolume } = draft.observed;
  const choice = { [ANNOTATIONS.cloneType]: strategy, [ANNOTATIONS.cloneFallbackReason]: fallback?.message };
  // Annotate the DataVolume before the target. If only the target's patch succeeded, the strategy would count as
  // recorded, and the DataVolume would never get the annotations.
  if (dataVolume !== undefined && isControlledBy(target, dataVolume)) draft.annotate(dataVolume, choice);
  draft.annotate(target, choice);
  if (fallback?.reason === "SourceNotReachable") draft.annotate(target, RESTORE_AT_SOURCE);
  if (fallback !== undefined) draft.event(target, "Warning", fallback.reason, fallback.message);
  return strategy;
}
