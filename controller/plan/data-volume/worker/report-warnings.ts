/**
 * Shows the warnings and notes about a finished disk, since the worker's log goes with its pod. An event has the texts,
 * and the PVC keeps the codes.
 */
import {
  codeList,
  warningText,
  shortenWarnings,
  type ShownWarning,
} from "../../../../importer/contract/disk-warnings.ts";
import type { Claim } from "../../../api/kube.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { recordedCodes } from "../../common/disk-warnings.ts";
import { readRequest } from "../../common/pod/worker-request.ts";
import { operationOfFilled } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";

const LEAD = "The disk was written with warnings";

/** Leaves room for the first words within an event's 1024 bytes. */
const MAX_TEXT_BYTES = 980;

export function reportWarnings(draft: DataVolumeDraft, claim: Claim, warnings: readonly ShownWarning[]): void {
  const { dataVolume, target } = draft.observed;
  // A delta leaves most of the disk as the earlier stages wrote it.
  const isDelta = readRequest(claim).checkpoint.previous !== "";
  const inherited = recordedCodes(operationOfFilled(claim) === "clone" ? target : isDelta ? claim : undefined);
  const codes = new Set([inherited, codeList(warnings)].flatMap((list) => (list ? list.split(",") : [])));
  draft.annotate(claim, { [ANNOTATIONS.warnings]: [...codes].join() || undefined });
  if (warnings.length === 0) return;
  const text = shortenWarnings(warnings, MAX_TEXT_BYTES).map(warningText).join("; ");
  draft.event(dataVolume ?? target ?? claim, "Warning", "DiskHasWarnings", `${LEAD}: ${text}`);
}

/** A sentence for the Ready condition. */
export function warningsStatus(claim: Claim): string | undefined {
  const codes = recordedCodes(claim);
  return codes && `${LEAD}: ${codes}`;
}
