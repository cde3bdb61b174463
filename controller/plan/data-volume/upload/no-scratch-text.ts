/** Says why an upload has no scratch volume, in its worker's refusals and in its status. */
import type { Pod } from "../../../api/kube.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { truncate } from "../../../api/truncate.ts";
import { readyAddress } from "../worker/transfer-pod.ts";
import { recordOf } from "./scratch-record.ts";
import type { ScratchRecord } from "./scratch-record.ts";

const MAX_NAME_BYTES = 253;

export function yieldReason(disk: string): string {
  return `the disk ${truncate(disk, MAX_NAME_BYTES)} needed its quota or space`;
}

/** Takes a worker's record, and returns undefined unless that worker has given up its scratch volume. */
export function givenUpText({ reason, wantedBy: disk }: ScratchRecord): string | undefined {
  if (disk === undefined) return reason;
  const reasons = new Set([yieldReason(disk), reason].filter(Boolean));
  return `${[...reasons].join(", and ")} (let that disk finish; if the room is still lacking, add quota or space, or set a smaller ${ANNOTATIONS.scratchSize})`;
}

export function noScratchStatus(worker: Pod | undefined): string | undefined {
  const text = readyAddress(worker) && givenUpText(recordOf(worker));
  return text ? `The upload has no scratch volume, which some images need: ${text}` : undefined;
}
