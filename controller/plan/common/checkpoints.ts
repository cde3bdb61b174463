/**
 * The annotations of a multi-stage import, on the PVC that its workers write. `checkpoint.current` is the stage that is
 * being copied, or was copied last. The last finished stage has a `checkpoint.copied.` annotation, which Forklift waits
 * for. CDI keeps one for every stage, which would exceed the size limit of annotations after three months.
 */
import { knownStage, type Stage } from "../../../importer/contract/stage.ts";
import type { Checkpoint } from "../../api/cdi.ts";
import { fingerprint } from "../../api/fingerprint.ts";
import type { Claim, StringMap } from "../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import type { MapChange } from "./action-list.ts";
import { parseObject } from "./pod/termination-message.ts";

/** The fields of a DataVolume or VolumeImportSource that list the stages. */
export interface Stages {
  readonly checkpoints?: readonly Checkpoint[] | undefined;
  readonly finalCheckpoint?: boolean | undefined;
}

/** What fits into a pod's name, and into the 63 characters of an annotation's name after its prefix. */
const USABLE_NAME = /^[a-z0-9](?:[a-z0-9-]{0,35}[a-z0-9])?$/;

/** The API group of the populator with which Forklift has a storage array copy the first stage. */
const OFFLOAD_GROUP = "forklift.konveyor.io";

/** A checkpoint as part of a name. The IDs of vSphere and oVirt stay as they are, but a snapshot's name may be any text. */
export function checkpointName(current: string): string {
  return USABLE_NAME.test(current) ? current : fingerprint([current]);
}

/** The annotations that request the stage at this index; none if there is no such stage. */
export function stageAnnotations({ checkpoints = [], finalCheckpoint = false }: Stages, index: number): MapChange {
  const checkpoint = checkpoints[index];
  if (checkpoint === undefined) return {};
  return {
    [ANNOTATIONS.checkpointCurrent]: checkpoint.current,
    [ANNOTATIONS.checkpointPrevious]: checkpoint.previous || undefined,
    [ANNOTATIONS.checkpointFinal]: String(finalCheckpoint && checkpoint.current === checkpoints.at(-1)?.current),
  };
}

/** True for a multi-stage import whose final stage has not finished. */
export function hasStagesLeft(annotations: StringMap): boolean {
  return annotations[ANNOTATIONS.checkpointCurrent] !== undefined && annotations[ANNOTATIONS.checkpointDone] !== "true";
}

/** True between two stages. */
export function isPaused(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  return annotations[ANNOTATIONS.podPhase] === "Succeeded" && hasStagesLeft(annotations);
}

/** Whether a stage has finished on this unfinished PVC. Its snapshot is soon gone, so the copy cannot be made again. */
export function holdsStage(claim: Claim | undefined): boolean {
  if (claim === undefined || !hasStagesLeft(annotationsOf(claim))) return false;
  return isPaused(claim) || Object.keys(copiedAnnotations(claim)).length > 0;
}

/** The name of the annotation that marks a checkpoint as copied. */
export function copiedName(current: string): string {
  return ANNOTATIONS.checkpointCopied + checkpointName(current);
}

export function isCopied(claim: Claim, current: string): boolean {
  return annotationsOf(claim)[copiedName(current)] !== undefined;
}

function copiedAnnotations(claim: Claim): StringMap {
  return filterKeys(annotationsOf(claim), (name) => name.startsWith(ANNOTATIONS.checkpointCopied));
}

/** The change that leaves the PVC with only these `checkpoint.copied.` annotations. */
export function replaceCopied(claim: Claim, copied: StringMap): MapChange {
  return { ...Object.fromEntries(Object.keys(copiedAnnotations(claim)).map((name) => [name, undefined])), ...copied };
}

/**
 * The annotations that record the success of the PVC's current stage; none if it has no stages.
 * @param stage what the worker has reported. CDI's importer reports nothing.
 */
export function finishedStageAnnotations(claim: Claim, podUid = "", stage?: Stage): MapChange {
  const { [ANNOTATIONS.checkpointCurrent]: current, [ANNOTATIONS.checkpointFinal]: final } = annotationsOf(claim);
  if (current === undefined) return {};
  if (final !== "true") {
    return {
      ...replaceCopied(claim, { [copiedName(current)]: podUid }),
      [ANNOTATIONS.checkpointPodId]: podUid,
      [ANNOTATIONS.lastStage]: stage && JSON.stringify({ ...stage, claim: claim.metadata.uid }),
    };
  }
  return {
    ...replaceCopied(claim, {}),
    [ANNOTATIONS.checkpointCurrent]: undefined,
    [ANNOTATIONS.checkpointPrevious]: undefined,
    [ANNOTATIONS.checkpointFinal]: undefined,
    [ANNOTATIONS.checkpointPodId]: undefined,
    [ANNOTATIONS.lastStage]: undefined,
    [ANNOTATIONS.finalStage]: checkpointName(current),
    [ANNOTATIONS.checkpointDone]: "true",
  };
}

/** Whether the PVC's import has ended with another stage than the last one that is listed now. */
export function lacksLastStage({ checkpoints }: Stages, claim: Claim): boolean {
  const [final, last] = [annotationsOf(claim)[ANNOTATIONS.finalStage], checkpoints?.at(-1)];
  return final !== undefined && last !== undefined && final !== checkpointName(last.current);
}

/** The last stage that decant's worker finished on this very PVC. A record that a backup has copied does not count. */
export function lastStageOf(claim: Claim): Stage | undefined {
  const record = parseObject(annotationsOf(claim)[ANNOTATIONS.lastStage] ?? "");
  return record?.["claim"] === claim.metadata.uid ? knownStage(record) : undefined;
}

/** True for a PVC whose first stage Forklift's storage offload copies. The later stages are applied to it in place. */
export function isOffloaded(claim: Claim | undefined): boolean {
  const { [ANNOTATIONS.checkpointCurrent]: current, [ANNOTATIONS.checkpointDone]: done } = annotationsOf(claim);
  return claim?.spec.dataSourceRef?.apiGroup === OFFLOAD_GROUP && (current ?? done) !== undefined;
}
