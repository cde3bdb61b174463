/** A clone is the same disk as its source, so it keeps the source's warnings and notes, and strict mode applies to them. */
import { cloneTargetUid } from "../../../api/clone-objects.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim } from "../../../api/kube.ts";
import { isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { recordedCodes, refusedCodes } from "../../common/disk-warnings.ts";
import { isStrict } from "../../common/pod/environment.ts";
import { readOverrides } from "../../common/pod/worker-request.ts";
import { sourceClaimOf } from "../../common/snapshot-source.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { settingsOwner, userAnnotations } from "../user-annotations.ts";
import { movedRemedy, type FoundSource } from "./source.ts";

/**
 * Records the source's codes on the target, and makes a strict clone wait if they include a warning.
 * @param source undefined if only a copy is left of it; the recorded codes then stay
 */
export function inheritWarnings(
  draft: DataVolumeDraft,
  target: Claim,
  source: FoundSource | undefined,
): Blocker | undefined {
  const { observed } = draft;
  const owner = settingsOwner(observed) ?? target;
  const overrides = readOverrides(userAnnotations(observed));
  const recorded = recordedCodes(observed.target);
  const codes = source === undefined ? recorded : codesOf(source, recorded, observed.lookup);
  draft.annotate(target, { [ANNOTATIONS.warnings]: codes, [ANNOTATIONS.strict]: overrides.strict });
  if (codes !== undefined && codes !== recorded)
    draft.event(owner, "Warning", "DiskHasWarnings", `The source was written with warnings: ${codes}`);
  const refused = isStrict(overrides) ? refusedCodes(codes) : undefined;
  if (refused === undefined) return undefined;
  // A clone whose source is deleted may hold its last copy, so it is not advised to start again.
  const moved =
    source &&
    !isTerminating(source.object) &&
    cloneTargetUid(source.object) === undefined &&
    movedRemedy(source, observed);
  const remedy = `${moved ? `${moved}. To clone the old one` : "To clone it"} anyway, set the annotation ${ANNOTATIONS.strict} to "false"`;
  return {
    reason: "CloneValidationFailed",
    message: `Strict mode refuses the source for its warnings: ${refused}. ${remedy}`,
  };
}

export function isRefusedByStrict(source: FoundSource, observed: ObservedDataVolume): boolean {
  if (!isStrict(readOverrides(userAnnotations(observed)))) return false;
  return refusedCodes(codesOf(source, recordedCodes(observed.target), observed.lookup)) !== undefined;
}

/** A user's snapshot has no codes of its own. Once its PVC is gone, only the target may still have them. */
function codesOf(source: FoundSource, recorded: string | undefined, lookup: Lookup): string | undefined {
  if (source.kind === "pvc") return recordedCodes(source.object);
  const original = sourceClaimOf(source.object, lookup);
  return recordedCodes(source.object, original) ?? (original === undefined ? recorded : undefined);
}
