/**
 * Copies state from the prime to the target: the worker's annotations (removing those that the prime lacks), the
 * progress, and the labels from the disk image. All go in one patch, so the labels are present when `pod.phase` says
 * Succeeded.
 */
import { MAX_MESSAGE_LENGTH } from "../../../../importer/contract/termination.ts";
import { truncate } from "../../../api/truncate.ts";
import type { Claim, StringMap } from "../../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../../api/metadata.ts";
import { ANNOTATIONS, annotationsThatAre } from "../../../api/names.ts";
import type { MapChange } from "../../common/action-list.ts";
import { copiedName, isPaused, replaceCopied } from "../../common/checkpoints.ts";
import { isFilled, operationOf } from "../../common/claim-state.ts";
import { recordedCodes } from "../../common/disk-warnings.ts";
import { firmwareHint } from "../../common/firmware-hint.ts";
import { claimEvent } from "../claim-events.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { mayGainSpace } from "../scratch-shortage.ts";
import { mayDisplaceDisk } from "../upload/upload-scratch.ts";
import { WORDING, pausedText } from "../wording.ts";

const MIRRORED = annotationsThatAre("mirrored");

const DONE = "100.0%";
const UNKNOWN = "N/A";
/** Matches the worker's progress below 100 %. A worker may report 100 % before it has finished. */
const PERCENT_PATTERN = /^\d{1,2}\.\d{2}%$/;
const KUBEVIRT_LABEL_PATTERN = /^(?:[a-z0-9.-]+\.)?kubevirt\.io\//;

export function mirrorPrime(draft: DataVolumeDraft, target: Claim, prime: Claim): void {
  const from = annotationsOf(prime);
  const before = annotationsOf(target);
  if (prime.status?.phase === "Bound") draft.annotate(target, { [ANNOTATIONS.provisioningError]: undefined });
  if (isTooEarly(draft.observed, from, before)) return;
  const operation = operationOf(target) ?? "import";
  if (operation === "import") draft.label(target, newLabels(target, prime));
  draft.annotate(target, {
    [ANNOTATIONS.prime]: operation === "upload" && isFilled(prime) ? undefined : prime.metadata.name,
    ...Object.fromEntries(MIRRORED.map((name) => [name, withinLimit(from[name])])),
    ...replaceCopied(target, lastCopied(prime)),
    [ANNOTATIONS.populatorProgress]: operation === "upload" ? undefined : progressOf(draft.observed, from, before),
    // A clone's target also has the codes of its source.
    [ANNOTATIONS.warnings]: recordedCodes(operation === "clone" ? target : undefined, prime),
    ...firmwareHint(prime),
    ...boundAnnotations(draft.observed, before),
  });

  const phase = from[ANNOTATIONS.podPhase];
  if (phase === before[ANNOTATIONS.podPhase]) return;
  const { name } = target.metadata;
  const { title, past } = WORDING[operation];
  // In CDI, the reasons of import events start in lower case, unlike those of uploads and clones.
  const prefix = operation === "import" ? operation : title;
  if (phase === "Failed")
    claimEvent(draft, target, "Warning", `${prefix}Failed`, `Failed to ${operation} into PVC ${name}`);
  if (isPaused(prime)) claimEvent(draft, target, "Normal", "ImportPaused", pausedText(name));
  else if (phase === "Succeeded")
    claimEvent(draft, target, "Normal", `${prefix}Succeeded`, `Successfully ${past} into PVC ${name}`);
}

/** Forklift looks for the current stage's annotation on the target. */
function lastCopied(prime: Claim): StringMap {
  const name = copiedName(annotationsOf(prime)[ANNOTATIONS.checkpointCurrent] ?? "");
  const podUid = withinLimit(annotationsOf(prime)[name]);
  return podUid === undefined ? {} : { [name]: podUid };
}

/** Truncates a value, since a user may have written one that is too long for the target's annotations. */
function withinLimit(text: string | undefined): string | undefined {
  return text === undefined ? undefined : truncate(text, MAX_MESSAGE_LENGTH);
}

/**
 * Whether to put off copying the prime's annotations to the target. Waiting until the worker has reported a state saves
 * a patch. The exception is a target without a DataVolume, once an event says why its prime is pending: the target's
 * annotations are the only place to show that reason.
 */
function isTooEarly({ worker, pending, dataVolume }: ObservedDataVolume, prime: StringMap, target: StringMap): boolean {
  const { podPhase, running } = ANNOTATIONS;
  const hasState = [podPhase, running].some((name) => prime[name] !== undefined || target[name] !== undefined);
  // A prime with a selected node expects a worker even if it has none yet: that pod is created once the prime is bound.
  const expectsWorker = worker !== undefined || prime[ANNOTATIONS.selectedNode] !== undefined;
  if (!expectsWorker || hasState || target[ANNOTATIONS.prime] !== undefined) return false;
  return pending === undefined || dataVolume !== undefined;
}

/** The prime's labels in any kubevirt.io domain that the target does not have yet. */
function newLabels(target: Claim, prime: Claim): StringMap {
  const own = target.metadata.labels ?? {};
  return filterKeys(prime.metadata.labels, (key) => KUBEVIRT_LABEL_PATTERN.test(key) && !Object.hasOwn(own, key));
}

function progressOf({ progress }: ObservedDataVolume, prime: StringMap, target: StringMap): string {
  const phase = prime[ANNOTATIONS.podPhase];
  if (phase === "Succeeded") return DONE;
  if (phase === "Running" && progress !== undefined && PERCENT_PATTERN.test(progress)) return progress;
  const before = target[ANNOTATIONS.populatorProgress];
  return before === undefined || before === DONE ? UNKNOWN : before;
}

/**
 * Annotations that say why the prime is pending. They are for a PVC without a DataVolume, which has no Bound condition.
 */
function boundAnnotations({ dataVolume, pending, prime }: ObservedDataVolume, before: StringMap): MapChange {
  const isPending = dataVolume === undefined && pending !== undefined && pending.claim === prime?.metadata.name;
  if (isPending && prime.status?.phase === "Pending") {
    return {
      [ANNOTATIONS.bound]: "false",
      [ANNOTATIONS.boundReason]: pending.reason,
      [ANNOTATIONS.boundMessage]: pending.message,
    };
  }
  // Once the prime is no longer pending, remove the annotations that said why it was.
  const isOurs =
    dataVolume === undefined && before[ANNOTATIONS.bound] !== undefined && prime?.status?.phase !== "Pending";
  if (!isOurs) return {};
  return {
    [ANNOTATIONS.bound]: undefined,
    [ANNOTATIONS.boundReason]: undefined,
    [ANNOTATIONS.boundMessage]: undefined,
  };
}

/**
 * Copies the prime's events to the target. Each event is given to only one plan, so this runs before any action that
 * may fail and stop that plan.
 */
export function copyPrimeEvents(draft: DataVolumeDraft): void {
  const { target, primeEvents = [] } = draft.observed;
  const prime = claimToFill(draft.observed);
  if (target === undefined || prime === undefined) return;
  for (const { isWarning, reason, message } of primeEvents) {
    // virtctl gives up at a provisioning failure, although a scratch volume is about to make room.
    if (isWarning && (mayDisplaceDisk(draft.observed, prime) || mayGainSpace(draft.observed))) continue;
    draft.event(target, isWarning ? "Warning" : "Normal", reason, `[${prime.metadata.name}] : ${message}`);
  }
}
