/**
 * DataImportCron: imports each new version of an image once, and moves a DataSource to it when it is finished.
 */
import type { Action } from "../../api/action.ts";
import type { DataVolume } from "../../api/cdi.ts";
import { CLONE_DENIED, CLONE_REMEDY, type Blocker } from "../../api/clone-source.ts";
import { defined } from "../../api/defined.ts";
import type { Snapshot } from "../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS, VOLUME_IMPORT_SOURCE } from "../../api/names.ts";
import { controllerOf } from "../../api/ownership.ts";
import { formatTime } from "../../api/time.ts";
import { ActionList, type MapChange } from "../common/action-list.ts";
import { bindRestoredClaim } from "../common/binding-pod.ts";
import { releaseCdiFinalizers } from "../common/cdi-finalizers.ts";
import {
  conditionsWith,
  findCondition,
  isSameState,
  newCondition,
  type ConditionState,
} from "../common/condition-times.ts";
import { SIZE_NOT_VALID, invalidSizeText } from "../common/invalid-size.ts";
import { isRejectionOf, refusedChangeText, rejectedCreate, type Rejection } from "../common/rejection.ts";
import { snapshotNotReady } from "../common/snapshots.ts";
import { removeFailed, collectGarbage, removeOutdated } from "./collect-imports.ts";
import {
  importsOf,
  objectsOf,
  readySource,
  importProblem,
  type SourceFormat,
  type CronImport,
} from "./cron-imports.ts";
import { cronProfile, importDataVolume, importSnapshot } from "./cron-objects.ts";
import { importName } from "./import-name.ts";
import { newestFinished, publishedImport, updateDataSource } from "./managed-data-source.ts";
import type { ObservedCron } from "./observed-cron.ts";
import { confirmDigest, planPoll, slowPollMessage } from "./poll.ts";
import { mayHoldOtherDisk, recordSelection } from "./selection.ts";

/** Why the wanted import is not finished. */
interface Unfinished {
  readonly blocker: Blocker<string>;
  /** The DataVolume that is being imported now. It may be for an older digest than the wanted one. */
  readonly running?: DataVolume | undefined;
}

interface Wanted {
  readonly name: string;
  readonly digest: string;
  readonly format: SourceFormat;
  /** The cron's annotations, with this pass's changes. */
  readonly annotations: MapChange;
}

const PROGRESSING: Blocker<string> = { reason: "ImportProgressing", message: "Import is progressing" };

/** How often a missing permission to clone the source is checked again. The controller does not watch RBAC changes. */
const PERMISSION_RETRY_MS = 30_000;

export function planCron(observed: ObservedCron): readonly Action[] {
  const actions = planImports(observed);
  const { rejected } = observed;
  // A plan stops at a rejected write, so it would never reach the status.
  const isStopped = rejected !== undefined && actions.some((action) => isRejectionOf(rejected, action));
  return isStopped ? reportRejection(observed, rejected) : actions;
}

function reportRejection({ cron, now }: ObservedCron, rejected: Rejection): readonly Action[] {
  const list = new ActionList();
  const message = refusedChangeText(rejected);
  const upToDate = newCondition("UpToDate", "False", "ErrChangeRefused", message);
  const before = cron.status?.conditions;
  if (isSameState(findCondition(before, "UpToDate"), upToDate)) return [];
  // The event comes first, since the cron itself may be what cannot be changed.
  list.event(cron, "Warning", "ErrChangeRefused", message);
  list.patch(cron, { status: { conditions: conditionsWith([upToDate], before, now) } });
  return list.actions;
}

function planImports(observed: ObservedCron): readonly Action[] {
  const { cron, now, mayObserveSource } = observed;
  const list = new ActionList();
  releaseRetained(list, observed);
  releaseCdiFinalizers(list, cron);
  if (isTerminating(cron)) return list.actions;

  const annotations = mayObserveSource ? planPoll(list, observed) : annotationsOf(cron);
  const digest = annotations[ANNOTATIONS.desiredDigest] ?? "";
  const imports = importsOf(observed);
  const name = importName(observed, imports, digest);
  const wanted = imports.find((one) => one.name === name);
  const others = imports.filter((one) => one !== wanted);
  const format = sourceFormat(observed, imports);
  const finished = wanted?.ready[format] === undefined ? undefined : wanted;
  if (name !== undefined) removeFailed(list, observed, others);
  for (const one of imports) restoreOwnership(list, one);
  for (const one of imports) recordSelection(list, observed, one);
  removeOutdated(list, observed, imports);
  const unbound = imports.map(({ claim }) => claim && bindRestoredClaim(list, claim, observed));
  let unfinished: Unfinished | undefined;
  if (name === undefined) unfinished = { blocker: { reason: "NoDigest", message: "No source digest" } };
  else if (finished === undefined)
    unfinished = planImport(list, observed, { name, digest, format, annotations }, wanted, others);

  const published = publishedImport(observed, imports);
  const earlier = others.filter((one) => !mayHoldOtherDisk(observed, one));
  const chosen = finished ?? (published === wanted ? wanted : undefined) ?? newestFinished(observed, earlier, wanted);
  // If the DataSource already points to this import's snapshot, do not switch to its PVC just because the snapshot is
  // briefly not ready.
  const source = chosen && (chosen === published ? chosen.ready[format] : readySource(chosen, format));
  const unmanaged = updateDataSource(list, observed, { chosen, published }, source);
  const isNew = finished !== undefined && cron.status?.lastImportedPVC?.name !== name;
  for (const object of isNew ? objectsOf(finished) : [])
    list.annotate(object, { [ANNOTATIONS.lastUseTime]: formatTime(now) });
  // Delete old imports only once the newest is finished, since consumers depend on the old ones until then.
  const held = finished && collectGarbage(list, observed, imports, [name, published?.name], format);

  const notBound =
    unfinished && wanted && importProblem(wanted) === undefined ? unbound[imports.indexOf(wanted)] : undefined;
  const blocker = supervisePoll(list, observed, annotations) ?? notBound ?? unfinished?.blocker ?? unmanaged;
  const invalid = invalidSizeText(cron.spec.template.spec);
  const upToDate = blocker
    ? newCondition("UpToDate", "False", blocker.reason, blocker.message)
    : newCondition(
        "UpToDate",
        "True",
        "UpToDate",
        ["Latest import is up to date", held && `The outdated import ${held}`, invalid].filter(Boolean).join(". "),
      );
  const running = unfinished?.running;
  const current = running?.metadata.name ?? wanted?.name;
  const Digest = annotationsOf(running)[ANNOTATIONS.desiredDigest] ?? digest;
  const status = {
    currentImports: current === undefined ? null : [{ DataVolumeName: current, Digest }],
    sourceFormat: format,
    conditions: conditionsWith([progressing(running, unfinished?.blocker), upToDate], cron.status?.conditions, now),
    ...defined({ lastExecutionTimestamp: validTime(annotations[ANNOTATIONS.lastCronTime]) }),
    ...(isNew
      ? { lastImportedPVC: { namespace: cron.metadata.namespace, name }, lastImportTimestamp: formatTime(now) }
      : {}),
  };
  list.patch(cron, { status });
  const isFailure = blocker !== undefined && !["NoDigest", PROGRESSING.reason].includes(blocker.reason);
  const isChanged = !isSameState(findCondition(cron.status?.conditions, "UpToDate"), upToDate);
  if (isFailure && isChanged) list.event(cron, "Warning", blocker.reason, blocker.message);
  if (invalid !== undefined && isChanged) list.event(cron, "Warning", SIZE_NOT_VALID, invalid);
  return list.actions;
}

/** Removes the cron's owner references once its retentionPolicy is no longer None, so that its objects outlive it. */
function releaseRetained(list: ActionList, { cron, labelled, lookup }: ObservedCron): void {
  if (cron.spec.retentionPolicy === "None") return;
  const dataSource = lookup.get("DataSource", cron.metadata.namespace, cron.spec.managedDataSource);
  for (const object of dataSource === undefined ? labelled : [...labelled, dataSource]) {
    const owners = object.metadata.ownerReferences ?? [];
    const ownerReferences = owners.filter(({ uid }) => uid !== cron.metadata.uid);
    if (ownerReferences.length < owners.length)
      list.patch(object, { metadata: { ownerReferences } }, { checked: true });
  }
}

/**
 * Whether imports are kept as PVCs or snapshots: as the StorageProfile says, or without one, like the latest import.
 */
function sourceFormat(observed: ObservedCron, imports: readonly CronImport[]): SourceFormat {
  const status = cronProfile(observed)?.status;
  if (status !== undefined) return status.dataImportCronSourceFormat ?? "pvc";
  return imports[0]?.snapshot === undefined ? "pvc" : "snapshot";
}

/**
 * Lets a DataVolume adopt its PVC again if the PVC has lost its owner reference, through a restore from a backup or a
 * delete with `--cascade=orphan`.
 */
function restoreOwnership(list: ActionList, { name, dataVolume, claim, ready, isUnfinished }: CronImport): void {
  if (dataVolume === undefined || claim === undefined || controllerOf(claim)) return;
  if (ready.pvc !== undefined) list.annotate(claim, { [ANNOTATIONS.populatedFor]: name });
  else if (isUnfinished) list.annotate(dataVolume, { [ANNOTATIONS.allowClaimAdoption]: "true" });
}

function planImport(
  list: ActionList,
  observed: ObservedCron,
  { name, digest, format, annotations }: Wanted,
  wanted: CronImport | undefined,
  others: readonly CronImport[],
): Unfinished {
  const { cron, lookup } = observed;
  if (wanted !== undefined && format === "snapshot" && (wanted.snapshot ?? wanted.ready.pvc) !== undefined) {
    const { snapshot } = wanted;
    const blocker =
      snapshot === undefined ? create(list, observed, importSnapshot(observed, wanted)) : snapshotBlocker(snapshot);
    return { blocker: blocker ?? { ...PROGRESSING, message: "Snapshot of the import is in progress" } };
  }
  // An unfinished PVC from a backup lacks its VolumeImportSource, so nothing fills it. Its import does not count as
  // under way, so that a new DataVolume is created, which recreates the VolumeImportSource.
  const isUnderWay =
    wanted?.dataVolume !== undefined || (wanted?.claim !== undefined && !lacksSource(wanted, observed));
  // Let an older import that is making progress finish first. Otherwise no import would ever finish for a source that
  // changes often.
  const current = isUnderWay ? wanted : others.find(isHealthy);
  if (current !== undefined) {
    const message = importProblem(current);
    return {
      blocker: message === undefined ? PROGRESSING : { reason: "Outdated", message },
      running: current.dataVolume,
    };
  }
  const foreign = lookup.get("DataVolume", cron.metadata.namespace, name);
  if (foreign !== undefined) {
    const message = `DataVolume ${name} exists and does not belong to this DataImportCron`;
    return { blocker: { reason: "ErrResourceExists", message } };
  }
  if (!observed.mayObserveSource || !confirmDigest(list, observed, annotations)) return { blocker: PROGRESSING };
  const created = importDataVolume(observed, name, digest);
  const blocker = create(list, observed, created);
  return blocker === undefined ? { blocker: PROGRESSING, running: created } : { blocker };
}

function lacksSource({ claim, isUnfinished }: CronImport, { lookup }: ObservedCron): boolean {
  const { kind, name = "" } = claim?.spec.dataSourceRef ?? {};
  return (
    isUnfinished && kind === VOLUME_IMPORT_SOURCE && lookup.get(kind, claim?.metadata.namespace, name) === undefined
  );
}

function supervisePoll(list: ActionList, observed: ObservedCron, annotations: MapChange): Blocker<string> | undefined {
  if (observed.mayObserveSource) {
    const message = annotations[ANNOTATIONS.pollError] ?? slowPollMessage(observed);
    return message === undefined ? undefined : { reason: "PollFailed", message };
  }
  list.requeue(PERMISSION_RETRY_MS);
  const { template, serviceAccountName = template.spec.serviceAccountName } = observed.cron.spec;
  const denied = `Service account ${serviceAccountName || "default"} ${CLONE_DENIED} ${template.spec.source?.pvc?.namespace}`;
  return { reason: "NotAuthorized", message: `${denied}. ${CLONE_REMEDY}` };
}

function create(list: ActionList, observed: ObservedCron, object: DataVolume | Snapshot): Blocker<string> | undefined {
  const rejected = rejectedCreate(observed, object.kind, object.metadata.name);
  if (rejected === undefined) list.create(object);
  return (
    rejected && {
      reason: rejected.message.includes(CLONE_DENIED) ? "NotAuthorized" : "Outdated",
      message: rejected.message,
    }
  );
}

function snapshotBlocker(snapshot: Snapshot): Blocker<string> | undefined {
  return snapshot.status?.error === undefined ? undefined : snapshotNotReady(snapshot);
}

function isHealthy({ dataVolume, ready }: CronImport): boolean {
  if (ready.pvc !== undefined) return false;
  const { conditions, restartCount = 0 } = dataVolume?.status ?? {};
  return !isTerminating(dataVolume) && findCondition(conditions, "Running")?.status === "True" && restartCount === 0;
}

function progressing(running: DataVolume | undefined, blocker: Blocker<string> | undefined): ConditionState {
  if (running === undefined) return newCondition("Progressing", "False", "NoImport", "No current import");
  const phase = running.status?.phase ?? "Pending";
  if (phase.endsWith("InProgress") && blocker === PROGRESSING) {
    return newCondition("Progressing", "True", "ImportProgressing", "Import is progressing");
  }
  if (phase === "Pending" || phase.endsWith("Scheduled"))
    return newCondition("Progressing", "False", "ImportScheduled", "Import is scheduled");
  return newCondition("Progressing", "False", phase, `Import DataVolume phase ${phase}`);
}

/**
 * Normalises a time from an annotation, or drops it if it is invalid. Users can write the annotation, and the API
 * server would refuse the whole status for a bad time.
 */
function validTime(text = ""): string | undefined {
  return /^\d{4}-/.test(text) && !Number.isNaN(Date.parse(text)) ? formatTime(new Date(text)) : undefined;
}
