/**
 * Events for a finished disk that does not fit its filesystem, is smaller than requested, or had its holes filled with
 * zeros.
 */
import { SHARED_ADVICE, usableSpace, MIB } from "../../../../importer/contract/target-size.ts";
import type { DiskFit } from "../../../../importer/contract/termination.ts";
import { THIN_ADVICE } from "../../../../importer/contract/failure-text.ts";
import type { Claim } from "../../../api/kube.ts";
import { overheadOf } from "../../common/config-values.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { requestedBytes } from "../target/claim-size.ts";

export function reportDiskFit(draft: DataVolumeDraft, claim: Claim, fit: DiskFit): void {
  const { diskSize, requiredSize, sharedFilesystem = false } = fit;
  const { dataVolume, target, cluster } = draft.observed;
  const subject = dataVolume ?? target ?? claim;
  if (fit.zerosWritten === true) {
    draft.event(subject, "Normal", "ZerosWritten", `The disk's holes were filled with zeros.${THIN_ADVICE}`);
  }
  if (requiredSize !== undefined) {
    const risk = "The disk is larger than the room on its filesystem, so the VM will pause before the disk is full";
    const advice = sharedFilesystem ? SHARED_ADVICE : `Expand the PVC to ${Math.ceil(requiredSize / MIB)}Mi`;
    draft.event(subject, "Warning", "DiskLargerThanFilesystem", `${risk}. ${advice}`);
  }
  if (diskSize === undefined) return;
  const expected = usableSpace(Number(overheadOf(cluster, claim.spec)), requestedBytes(claim.spec));
  const requested = requestedBytes(dataVolume?.spec.storage ?? claim.spec);
  if (diskSize >= expected || requested === 0) return;
  // Advise a larger request, not a higher filesystem overhead. The overhead enlarges the PVC, but the worker subtracts
  // it again when it sizes the disk.
  const enough = Math.ceil((requested * expected) / diskSize / MIB) + 1;
  const sizes = `The disk has ${diskSize} bytes instead of ${expected}`;
  const message = sharedFilesystem
    ? `${sizes}. ${SHARED_ADVICE}`
    : `${sizes}, because the filesystem takes part of the volume. For a disk of ${expected} bytes, request ${enough}Mi of storage`;
  draft.event(subject, "Normal", "DiskSmallerThanRequested", message);
}
