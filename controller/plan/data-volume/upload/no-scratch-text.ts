/** Says why an upload has no scratch volume, in its worker's refusals and in its status. */
import type { Pod } from "../../../api/kube.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { truncate } from "../../../api/truncate.ts";
import { readyAddress } from "../worker/transfer-pod.ts";
import { recordOf } from "./scratch-record.ts";
import type { ScratchRecord } from "./scratch-record.ts";

const MAX_NAME_BYTES = 253;

/** It is anchored, because a provisioner's error may quote a quota of another cluster, which no dry run checks. */
const ABOUT_QUOTA = /^persistentvolumeclaims "\S+" is forbidden: exceeded quota:|^the disk \S+ needed its quota$/;

/** @param lack what the disk lacks; releases up to 0.11.0 did not record which of the two */
export function yieldReason(disk: string, lack: "quota" | "space" | "quota or space"): string {
  return `the disk ${truncate(disk, MAX_NAME_BYTES)} needed its ${lack}`;
}

/** Whether a recorded reason is the namespace's quota, so that a dry run tells when it is gone. */
export function isAboutQuota(reason: string): boolean {
  return ABOUT_QUOTA.test(reason);
}

/** Takes a worker's record, and returns undefined unless that worker has given up its scratch volume. */
export function givenUpText({ reason, wantedBy: disk }: ScratchRecord): string | undefined {
  if (disk === undefined) return reason;
  const isYield = reason?.startsWith(`the disk ${disk} `) === true;
  const cause = [isYield ? undefined : yieldReason(disk, "quota or space"), reason].filter(Boolean).join(", and ");
  return `${cause} (let that disk finish; if the room is still lacking, add quota or space, or set a smaller ${ANNOTATIONS.scratchSize})`;
}

export function noScratchStatus(worker: Pod | undefined): string | undefined {
  const text = readyAddress(worker) && givenUpText(recordOf(worker));
  return text ? `The upload has no scratch volume, which some images need: ${text}` : undefined;
}
