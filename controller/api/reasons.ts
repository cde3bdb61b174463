/**
 * The reasons of a DataVolume's conditions. A test compares them with docs/reference/data-volume-status.md.
 */

export const REASONS = [
  // Reasons that concern the worker pod.
  "Pod is running",
  "Completed",
  "CloneStopped",
  "Unschedulable",
  "NodeNotReady",
  "ImagePullFailed",
  "Error",
  "ChecksumError",
  "Scratch space required",
  "ErrStartingPod",
  "ErrExceededQuota",
  "ErrChangeRefused",
  "ErrPlacement",
  "InvalidVddkNbdConnection",
  "CheckpointNotValid",
  "ImportTargetInUse",
  "UploadTargetInUse",
  "WaitingForTurn",
  "WaitingForDeletion",
  // Reasons that concern the PVC.
  "Bound",
  "NotFound",
  "Pending",
  "ProvisioningFailed",
  "ClaimLost",
  "ErrClaimNotValid",
  "StorageProfileNotReady",
  "ErrCreatingPVC",
  "ErrResourceExists",
  "ErrResourceMarkedForDeletion",
  "SourceNotSupported",
  "PopulatorSourceNotFound",
  "NoCSIDriverForPopulator",
  "NoCSIDriverForExternalPopulation",
  "NoAnyVolumeDataSource",
  "UnexpectedVolume",
  "ErrCreatingPVCPrime",
  "ErrClaimLost",
  "ErrClaimNotFilled",
  "ErrHandingOver",
  "ErrVolumeNotCounted",
  // Reasons that concern a clone.
  "CloneWithoutSource",
  "ImportPVCNotReady",
  "SnapshotNotReady",
  "CloneSourceInUse",
  "SizeDetectionPodNotReady",
  "CloneValidationFailed",
  "CloneUnauthorized",
  "VolumeResizeFailed",
] as const;

type ExternalReason = string & { readonly isExternal: true };

export type Reason = (typeof REASONS)[number] | ExternalReason;

/** Accepts a reason from a kubelet, scheduler or provisioner as a Reason, so that it can be shown unchanged. */
export function externalReason(reason: string): Reason {
  return reason as ExternalReason;
}
