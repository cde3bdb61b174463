/** Says why an upload has no scratch volume, in its worker's refusals and in its status. */
import type { Pod, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { truncate } from "../../../api/truncate.ts";
import { readyAddress } from "../worker/transfer-pod.ts";

export const MAX_REASON_BYTES = 1024;

const MAX_NAME_BYTES = 253;

export function yieldReason(disk: string): string {
  return `the disk ${truncate(disk, MAX_NAME_BYTES)} needed its quota or space`;
}

/** @param annotations those of a worker; the result is undefined unless it has given up its scratch volume */
export function givenUpText(annotations: StringMap): string | undefined {
  const { [ANNOTATIONS.noScratch]: recorded, [ANNOTATIONS.scratchWantedBy]: disk } = annotations;
  const reason = recorded && truncate(recorded, MAX_REASON_BYTES);
  if (disk === undefined) return reason;
  const reasons = new Set([yieldReason(disk), reason].filter(Boolean));
  return `${[...reasons].join(", and ")} (let that disk finish; if the room is still lacking, add quota or space, or set a smaller ${ANNOTATIONS.scratchSize})`;
}

export function noScratchStatus(worker: Pod | undefined): string | undefined {
  const text = readyAddress(worker) && givenUpText(annotationsOf(worker));
  return text ? `The upload has no scratch volume, which some images need: ${text}` : undefined;
}
