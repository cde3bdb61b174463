/**
 * DataImportCron: imports each new version of an image once, and moves a DataSource to it when it is finished.
 */
import type { Action } from "../../api/action.ts";
import type { DataSource, DataVolume } from "../../api/cdi.ts";
import { CLONE_DENIED, directSource } from "../../api/clone-source.ts";
import type { Blocker, CloneSource } from "../../api/clone-source.ts";
import { defined } from "../../api/defined.ts";
import type { Snapshot } from "../../api/kube.ts";
import { annotationsOf, isLeaving } from "../../api/metadata.ts";
import { ANNOTATIONS, API_VERSION, LABELS } from "../../api/names.ts";
import { timeText } from "../../api/time.ts";
import { ActionList } from "../common/action-list.ts";
import { releaseCdiFinalizers } from "../common/cdi-finalizers.ts";
import { conditionsWith, findCondition, saysTheSame, finding } from "../common/condition-times.ts";
import type { Finding } from "../common/condition-times.ts";
import { refusedCreation } from "../common/rejection.ts";
import { replacingPatch } from "../common/replacing-patch.ts";
import { snapshotNotReady } from "../common/snapshots.ts";
import {
  collectGarbage,
  cronMetadata,
  cronProfile,
  importDataVolume,
  importName,
  importSnapshot,
  importsOf,
  isFinished,
  newestFirst,
  sourceOfImport,
} from "./cron-imports.ts";
import type { ObservedCron } from "./observed-cron.ts";
import { planPoll, slowPoll } from "./poll.ts";

type Import = DataVolume | Snapshot;

/** The newest import: finished, or why not. */
type Outcome = { readonly finished: Import } | { readonly blocker: Blocker; readonly running?: DataVolume };

export function planCron(observed: ObservedCron): readonly Action[] {
  const { cron, now, lookup } = observed;
  const list = new ActionList();
  if (isLeaving(cron)) {
    releaseCdiFinalizers(list, cron);
    return list.actions;
  }

  const annotations = planPoll(list, observed);
  const digest = annotations[ANNOTATIONS.desiredDigest] ?? "";
  const name = importName(cron, digest);
  const sourceFormat = cronProfile(observed)?.status?.dataImportCronSourceFormat ?? "pvc";
  const outcome: Outcome =
    name === undefined
      ? { blocker: { reason: "NoDigest", message: "No source digest" } }
      : planImportOf(list, observed, name, digest, sourceFormat);
  const finished = "finished" in outcome ? outcome.finished : undefined;
  const running = "running" in outcome ? outcome.running : undefined;
  const source = finished && sourceOfImport(finished);

  const dataSource = lookup.get("DataSource", cron.metadata.namespace, cron.spec.managedDataSource);
  // An import that finished after the digest had moved on is still better than an older one.
  const usable =
    finished ??
    importsOf(observed)
      .filter(isFinished)
      .filter((object) => isOfFormat(object, sourceFormat))
      .sort(newestFirst)[0];
  const unmanaged = updateDataSource(list, observed, dataSource, usable && sourceOfImport(usable));
  const isNew = finished !== undefined && cron.status?.lastImportedPVC?.name !== name;
  if (isNew) list.annotate(finished, { [ANNOTATIONS.lastUseTime]: timeText(now) });
  // Only while the newest image is good: until then the old ones are what consumers have.
  if (finished !== undefined) collectGarbage(list, observed, [source, dataSource && directSource(dataSource)]);

  const pollError = annotations[ANNOTATIONS.pollError] ?? slowPoll(observed);
  const blocker =
    pollError === undefined
      ? "blocker" in outcome
        ? outcome.blocker
        : unmanaged
      : { reason: "PollFailed", message: pollError };
  const upToDate = blocker
    ? finding("UpToDate", "False", blocker.reason, blocker.message)
    : finding("UpToDate", "True", "UpToDate", "Latest import is up to date");
  const current = running && {
    DataVolumeName: running.metadata.name,
    Digest: annotationsOf(running)[ANNOTATIONS.desiredDigest] ?? digest,
  };
  const status = {
    currentImports: current === undefined ? null : [current],
    sourceFormat,
    conditions: conditionsWith([progressing(running), upToDate], cron.status?.conditions, now),
    ...defined({ lastExecutionTimestamp: validTime(annotations[ANNOTATIONS.lastCronTime]) }),
    ...(isNew
      ? { lastImportedPVC: { namespace: cron.metadata.namespace, name }, lastImportTimestamp: timeText(now) }
      : {}),
  };
  list.patch(cron, { status });
  const isFailure = blocker !== undefined && !["NoDigest", "ImportProgressing"].includes(blocker.reason);
  if (isFailure && !saysTheSame(findCondition(cron.status?.conditions, "UpToDate"), upToDate)) {
    list.event(cron, "Warning", blocker.reason, blocker.message);
  }
  return list.actions;
}

function planImportOf(
  list: ActionList,
  observed: ObservedCron,
  name: string,
  digest: string,
  format: "snapshot" | "pvc",
): Outcome {
  const { cron, lookup } = observed;
  const imports = importsOf(observed);
  const own = imports.filter(({ metadata }) => metadata.name === name);
  const dataVolume = own.find((object) => object.kind === "DataVolume");
  const snapshot = own.find((object) => object.kind === "VolumeSnapshot");

  // An older import that is making progress may finish: a source that changes often would otherwise never be imported.
  const older = imports.filter((object) => object.metadata.name !== name && !isFinished(object) && !isLeaving(object));
  const running = older.find((object): object is DataVolume => object.kind === "DataVolume" && isHealthy(object));
  for (const object of older) if (object !== running) list.delete(object);

  if (snapshot !== undefined && isFinished(snapshot)) return { finished: snapshot };
  if (dataVolume !== undefined && isFinished(dataVolume)) {
    if (format === "pvc") return { finished: dataVolume };
    const blocker =
      snapshot === undefined ? create(list, observed, importSnapshot(observed, dataVolume)) : snapshotTrouble(snapshot);
    return { blocker: blocker ?? { reason: "ImportProgressing", message: "Snapshot of the import is in progress" } };
  }
  const current = dataVolume ?? running;
  if (current !== undefined) return { blocker: importState(current), running: current };
  if (lookup.get("DataVolume", cron.metadata.namespace, name) !== undefined) {
    return {
      blocker: {
        reason: "ErrResourceExists",
        message: `DataVolume ${name} exists and does not belong to this DataImportCron`,
      },
    };
  }
  const created = importDataVolume(observed, name, digest);
  const blocker = create(list, observed, created);
  return blocker === undefined ? { blocker: importState(created), running: created } : { blocker };
}

function isOfFormat({ kind }: Import, format: "snapshot" | "pvc"): boolean {
  return kind === (format === "pvc" ? "DataVolume" : "VolumeSnapshot");
}

function create(list: ActionList, observed: ObservedCron, object: Import): Blocker | undefined {
  const rejected = refusedCreation(observed, object.kind, object.metadata.name);
  if (rejected === undefined) list.create(object);
  return (
    rejected && {
      reason: rejected.message.includes(CLONE_DENIED) ? "NotAuthorized" : "Outdated",
      message: rejected.message,
    }
  );
}

function snapshotTrouble(snapshot: Snapshot): Blocker | undefined {
  return snapshot.status?.error === undefined ? undefined : snapshotNotReady(snapshot);
}

function isHealthy({ status }: DataVolume): boolean {
  return findCondition(status?.conditions, "Running")?.status === "True" && (status?.restartCount ?? 0) === 0;
}

function importState({ metadata, status }: DataVolume): Blocker {
  const ordinary = [undefined, "Pending", "Completed"];
  const trouble = ["Running", "Bound"]
    .map((type) => findCondition(status?.conditions, type))
    .find(
      (condition) =>
        condition?.status === "False" && condition.message !== undefined && !ordinary.includes(condition.reason),
    );
  if (trouble === undefined) return { reason: "ImportProgressing", message: "Import is progressing" };
  return { reason: "Outdated", message: `DataVolume ${metadata.name}: ${trouble.message}` };
}

function progressing(running: DataVolume | undefined): Finding {
  if (running === undefined) return finding("Progressing", "False", "NoImport", "No current import");
  const phase = running.status?.phase ?? "Pending";
  if (phase.endsWith("InProgress") && importState(running).reason === "ImportProgressing") {
    return finding("Progressing", "True", "ImportProgressing", "Import is progressing");
  }
  if (phase === "Pending" || phase.endsWith("Scheduled"))
    return finding("Progressing", "False", "ImportScheduled", "Import is scheduled");
  return finding("Progressing", "False", phase, `Import DataVolume phase ${phase}`);
}

/** @returns why the DataSource is left alone, if it is */
function updateDataSource(
  list: ActionList,
  observed: ObservedCron,
  found: DataSource | undefined,
  source: CloneSource | undefined,
): Blocker | undefined {
  const { cron } = observed;
  const metadata = cronMetadata(observed, cron.spec.managedDataSource);
  const wanted = source === undefined ? {} : { [source.kind]: { namespace: source.namespace, name: source.name } };
  if (found === undefined) {
    const rejected = refusedCreation(observed, "DataSource", metadata.name);
    if (rejected === undefined)
      list.create({ apiVersion: API_VERSION, kind: "DataSource", metadata, spec: { source: wanted } } as DataSource);
    return rejected && { reason: "Outdated", message: rejected.message };
  }
  if (found.metadata.labels?.[LABELS.dataImportCron] !== cron.metadata.name) {
    const label = `${LABELS.dataImportCron}=${cron.metadata.name}`;
    return {
      reason: "DataSourceNotManaged",
      message: `DataSource ${metadata.name} is not updated, because it lacks the label ${label}`,
    };
  }
  if (source === undefined) return undefined;
  list.patch(found, { spec: { source: replacingPatch(found.spec.source, wanted) ?? {} } });
  return undefined;
}

/** Users can write the annotation, and the API server would refuse the whole status for a bad time. */
function validTime(text = ""): string | undefined {
  return /^\d{4}-/.test(text) && !Number.isNaN(Date.parse(text)) ? timeText(new Date(text)) : undefined;
}
