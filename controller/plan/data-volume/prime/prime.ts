/**
 * The prime step: on the populator path, creates the temporary PVC that is filled instead of the target. Its name
 * derives from the target's UID, so creation is idempotent. A prime that is deleted during the handover is not
 * recreated, since its volume is already filled.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, VOLUME_IMPORT_SOURCE } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { ageMs } from "../../../api/time.ts";
import { holdsStage } from "../../common/checkpoints.ts";
import { diskState, isFilled } from "../../common/claim-state.ts";
import { isSameDisk } from "../../common/pod/worker-request.ts";
import { bindsImmediately } from "../../common/storage-class.ts";
import { discard } from "../stalled-objects.ts";
import { dropVolume } from "../temporary-volume.ts";
import { NEEDS_TEMPORARY_CLAIM, rejectedCreate, rejectionReason, rejectionText } from "../../common/rejection.ts";
import { clearWarning, claimEvent, warnOnce } from "../claim-events.ts";
import { fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { reservedVolume } from "../handover/volume-reservation.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasGeneratedSource } from "../target/take-over.ts";
import { SOURCE_NOT_SUPPORTED, missingExport, unsupportedSource } from "../target/unsupported.ts";
import { userAnnotations } from "../user-annotations.ts";
import { RESET_WORKER_STATE } from "../worker/retry.ts";
import { primeClaim } from "./prime-claim.ts";
import { primeReadiness, refusedNode } from "./readiness.ts";

const REASON = "ErrCreatingPVCPrime";

/**
 * A missing populator source is reported only after this long, since kubectl or a backup tool may create the PVC first.
 */
const SOURCE_GRACE_MS = 10_000;

/** How long to keep a prime whose provisioning failed on its node, so that the event with the cause can be fetched. */
const EVENT_WAIT_MS = 20_000;

export function planPrime(draft: DataVolumeDraft): void {
  const { dataVolume, target, prime, source, cluster } = draft.observed;
  if (target === undefined || !isOurs(target, dataVolume)) return;
  warnOfEmptyVolume(draft, target);
  if (!wantsPrime(target, draft.observed)) return;
  if (prime !== undefined) {
    if (isControlledBy(prime, target)) {
      if (!hasReplacedSource(target, prime, draft.observed)) restartElsewhere(draft, target, prime);
      else if (discard(draft, prime)) dropVolume(draft, prime);
      return;
    }
    warnOnce(
      draft,
      target,
      REASON,
      `Claim ${prime.metadata.name} was not created by decant. Create the empty PVC ${target.metadata.name} again, so that its temporary PVC gets another name`,
    );
    return;
  }
  // There is no prime, so any worker state on the target is from an earlier prime, and outdated.
  if (!isFilled(target)) draft.annotate(target, RESET_WORKER_STATE);
  if (source === undefined) return reportMissingSource(draft, target);
  if (source.kind === VOLUME_IMPORT_SOURCE) {
    const { targetClaim } = source.spec;
    if (targetClaim !== undefined && targetClaim !== "" && targetClaim !== target.metadata.name) {
      const message = `VolumeImportSource ${source.metadata.name} is for PVC ${targetClaim} alone: create it again without targetClaim`;
      return warnOnce(draft, target, REASON, message);
    }
    const unsupported = unsupportedSource(source.spec) ?? missingExport(source.spec, userAnnotations(draft.observed));
    if (unsupported !== undefined) return warnOnce(draft, target, SOURCE_NOT_SUPPORTED, unsupported);
  }
  const readiness = primeReadiness(target, cluster);
  if (readiness.is === "refused") warnOnce(draft, target, REASON, readiness.why);
  if (readiness.is !== "ready") return;
  const created = primeClaim(target, source, cluster, readiness.selectedNode);
  if (created === undefined)
    return warnOnce(
      draft,
      target,
      REASON,
      `VolumeImportSource ${source.metadata.name} names no source that can be imported`,
    );
  if (reportRejection(draft, target, created.metadata.name)) return;
  clearWarning(draft, target);
  draft.create(created, "prime");
  claimEvent(draft, target, "Normal", "CreatedPVCPrimeSuccessfully", "PVC Prime created successfully");
  // virtctl needs the prime's name in this annotation to upload to a PVC that a populator fills.
  if (source.kind !== VOLUME_IMPORT_SOURCE) draft.annotate(target, { [ANNOTATIONS.prime]: created.metadata.name });
}

/**
 * Whether the VolumeImportSource was recreated for another disk after the prime was created. A VolumeImportSource is
 * immutable, so a user corrects it by recreating it.
 */
function hasReplacedSource(target: Claim, prime: Claim, { source, cluster, now }: ObservedDataVolume): boolean {
  if (source?.kind !== VOLUME_IMPORT_SOURCE || hasGeneratedSource(target) || ageMs(source, now) >= ageMs(prime, now))
    return false;
  if (isFilled(prime) || holdsStage(prime)) return false;
  const wanted = primeClaim(target, source, cluster, undefined);
  return wanted !== undefined && !isSameDisk(annotationsOf(wanted), annotationsOf(prime));
}

function reportMissingSource(draft: DataVolumeDraft, target: Claim): void {
  if (diskState(target, draft.observed.lookup) === "finished") return;
  const restMs = SOURCE_GRACE_MS - ageMs(target, draft.observed.now);
  if (restMs > 0) return draft.requeue(restMs);
  const { kind, name } = target.spec.dataSourceRef ?? {};
  const message = `${kind} ${name} does not exist: the PVC is filled once it does`;
  warnOnce(draft, target, "PopulatorSourceNotFound", message);
}

/** @returns whether the API server has just rejected the prime */
function reportRejection(draft: DataVolumeDraft, target: Claim, name: string): boolean {
  const rejected = rejectedCreate(draft.observed, target.kind, name);
  if (rejected === undefined) return false;
  const message = `Cannot create PVC ${name}: ${rejectionText(rejected, NEEDS_TEMPORARY_CLAIM)}`;
  warnOnce(draft, target, rejectionReason(rejected, REASON), message);
  return true;
}

/**
 * Retries provisioning on another node. A provisioner that fails on the selected node removes the selected-node
 * annotation, so that the scheduler picks another. But it removes it from the prime, and the scheduler reads the
 * target. So this deletes the prime, which holds no data yet, and removes the annotation from the target.
 */
export function restartElsewhere(draft: DataVolumeDraft, target: Claim, prime: Claim): void {
  const { uid, deletionTimestamp } = prime.metadata;
  if (uid === undefined || deletionTimestamp !== undefined) return;
  if (prime.status?.phase !== "Pending" || (prime.spec.volumeName ?? "") !== "") return;
  const node = refusedNode(target, prime, draft.observed.cluster);
  // Without a selected node the worker is the first consumer, and the scheduler tries again by itself.
  if (node === undefined) return;
  // The prime may lack a selected node because it never had one: the target's consumer chose a node only later.
  // Provisioning has not failed then. A worker that is not pinned to a node (no nodeName) identifies this case.
  const { worker } = draft.observed;
  if (worker !== undefined && worker.spec.nodeName === undefined) return;
  // Wait for the provisioner's event before deleting the prime: only the event has the cause, and it is found by the
  // prime's UID.
  const { pending, now } = draft.observed;
  const cause = pending?.claim === prime.metadata.name && pending.isWarning === true ? pending.message : undefined;
  const restMs = EVENT_WAIT_MS - ageMs(prime, now);
  if (cause === undefined && restMs > 0) return draft.requeue(restMs);
  if (!discard(draft, prime)) return;
  // With immediate binding the prime starts without a node, and gets none while a quota blocks its worker. No
  // provisioner has failed then, so the target keeps its node, and the next prime gets it.
  const wasAsked = (cause ?? annotationsOf(prime)[ANNOTATIONS.storageProvisioner]) !== undefined;
  if (bindsImmediately(target) && !wasAsked) return;
  const message = `No volume could be provisioned on node ${node}: another node will be selected${cause ? `. The provisioner reports: ${cause}` : ""}`;
  draft.annotate(target, { [ANNOTATIONS.selectedNode]: undefined, [ANNOTATIONS.provisioningError]: message });
  claimEvent(draft, target, "Warning", REASON, message);
}

/** Whether decant fills the target through a prime, and neither the target nor its DataVolume is terminating. */
function isOurs(target: Claim, dataVolume: DataVolume | undefined): boolean {
  const { uid, deletionTimestamp } = target.metadata;
  if (uid === undefined || (deletionTimestamp ?? dataVolume?.metadata.deletionTimestamp) !== undefined) return false;
  // The PVC was restored together with its data, and must not be filled.
  if (annotationsOf(target)[ANNOTATIONS.populatedFor] !== undefined) return false;
  return fillPath(target) === "populator";
}

/** True if the target is unbound, and no filled volume is reserved for it. */
export function wantsPrime({ metadata, spec, status }: Claim, { reserved }: ObservedDataVolume): boolean {
  // volumeName is set by the binder before the phase changes, or by a user who chose a PV.
  if (spec.volumeName !== undefined && spec.volumeName !== "") return false;
  if (status?.phase === "Bound" || status?.phase === "Lost") return false;
  return reservedVolume(metadata, reserved) === undefined;
}

/** True if the target is bound although nothing has filled it. */
function isUnfilled(target: Claim, { prime }: ObservedDataVolume): boolean {
  const annotations = annotationsOf(target);
  const untouched = annotations[ANNOTATIONS.prime] === undefined && annotations[ANNOTATIONS.podPhase] === undefined;
  return target.status?.phase === "Bound" && prime === undefined && untouched;
}

/**
 * Warns if the target was bound without being filled. A PV that the user chose may already hold the data; a PV that a
 * provisioner created without waiting for decant is empty.
 */
export function warnOfEmptyVolume(draft: DataVolumeDraft, target: Claim): void {
  if (!isUnfilled(target, draft.observed)) return;
  const readiness = primeReadiness(target, draft.observed.cluster);
  if (readiness.is === "refused") {
    warnOnce(draft, target, REASON, `${readiness.why}. The PVC is bound to a volume that was not filled`);
  } else if (draft.observed.dataVolume !== undefined) {
    const cause = `The PVC is bound to the existing volume ${target.spec.volumeName}, which a populator cannot fill`;
    draft.problem(
      "ErrClaimNotFilled",
      `${cause}. If the volume holds the disk, annotate the PVC with ${ANNOTATIONS.populatedFor}=${target.metadata.name}. To overwrite it, see docs/reference/data-volume-status.md`,
    );
  }
}

/**
 * Warns of a PVC that is marked as finished but has no volume, as when a backup restores the PVC without its PV. Its
 * populator source was deleted when it finished, so nothing would fill it.
 */
export function reportMissingVolume(draft: DataVolumeDraft): void {
  const { target, prime, lookup } = draft.observed;
  if (target === undefined || prime !== undefined || fillPath(target) !== "populator" || isTerminating(target)) return;
  if (!wantsPrime(target, draft.observed) || diskState(target, lookup) !== "finished") return;
  const cause = `PVC ${target.metadata.name} is marked as finished, but has no volume and will not be filled again`;
  const remedy = "Restore it together with its volume, or create another DataVolume to start again from the source";
  warnOnce(draft, target, "ErrClaimNotFilled", `${cause}. ${remedy}`);
}
