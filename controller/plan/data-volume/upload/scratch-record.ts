/**
 * What the controller records about an upload's scratch PVC. No other planner reads or writes these annotations.
 * Tenants can write them, so they affect nothing outside their namespace.
 */
import type { KubeObject, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { truncate } from "../../../api/truncate.ts";
import type { DataVolumeDraft } from "../draft.ts";

const MAX_REASON_BYTES = 1024;

/** The upload took room that became free, which may have been meant for another disk. */
export const ON_SPARE_ROOM = "spare";

/** `reason`, `wantedBy` and `retried` pass from one worker's pod to the next through the PVC to fill. */
export interface ScratchRecord {
  /** Why the upload has lost its scratch PVC, or has failed to get it. On the scratch PVC: why it is to lose it. */
  readonly reason?: string | undefined;
  /** The disk that asks for the room. It writes its name on the scratch PVC. */
  readonly wantedBy?: string | undefined;
  /** What caused the last try to get the PVC back: `finished` or `deleted` for that disk, or else ON_SPARE_ROOM. */
  readonly retried?: string | undefined;
  /** On the PVC to fill: the client's estimate was refused, so the next worker asks for the default size. */
  readonly isReduced?: boolean;
  /** On the PVC to fill: the upload keeps its scratch PVC against other disks. */
  readonly isNeeded?: boolean;
  /** On the scratch PVC: other disks cannot have its room at present. */
  readonly isInUse?: boolean;
}

const NAMES: Readonly<Record<keyof ScratchRecord, string>> = {
  reason: ANNOTATIONS.noScratch,
  wantedBy: ANNOTATIONS.scratchWantedBy,
  retried: ANNOTATIONS.scratchRetried,
  isReduced: ANNOTATIONS.scratchReduced,
  isNeeded: ANNOTATIONS.scratchNeeded,
  isInUse: ANNOTATIONS.scratchInUse,
};

export function recordOf(object: KubeObject | undefined): ScratchRecord {
  const annotations = annotationsOf(object);
  return {
    reason: shortReason(annotations[NAMES.reason] ?? "") || undefined,
    wantedBy: annotations[NAMES.wantedBy],
    retried: annotations[NAMES.retried],
    isReduced: NAMES.isReduced in annotations,
    isNeeded: NAMES.isNeeded in annotations,
    isInUse: NAMES.isInUse in annotations,
  };
}

/** A field that is undefined or false is removed, and one that is left out stays. */
export function changeRecord(draft: DataVolumeDraft, object: KubeObject, change: ScratchRecord): void {
  draft.annotate(object, asAnnotations(change));
}

/** The annotations for a new object. */
export function recordAnnotations(record: ScratchRecord): StringMap {
  const entries = Object.entries(asAnnotations(record));
  return Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== undefined));
}

export function shortReason(reason: string): string {
  return truncate(reason, MAX_REASON_BYTES);
}

function asAnnotations(record: ScratchRecord): Record<string, string | undefined> {
  const fields = Object.keys(record) as (keyof ScratchRecord)[];
  return Object.fromEntries(fields.map((field) => [NAMES[field], record[field] ? String(record[field]) : undefined]));
}
