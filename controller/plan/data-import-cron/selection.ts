/**
 * A digest names a version of the source, and the template selects a disk from it: by layer, platform, member or format, for example.
 * A cron that is created again under its name must not adopt an import of another disk.
 */
import type { DataImportCron } from "../../api/cdi.ts";
import { fingerprint } from "../../api/fingerprint.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { isOlder } from "../../api/time.ts";
import { WORKER_ANNOTATIONS } from "../../api/worker-annotations.ts";
import type { ActionList } from "../common/action-list.ts";
import { objectsOf } from "./cron-imports.ts";
import type { CronImport } from "./cron-imports.ts";
import type { ObservedCron } from "./observed-cron.ts";

/** The selection of an import that an earlier cron of this name made without recording it. */
const UNKNOWN = "unknown";

/**
 * A hash of the template's settings that select the disk, which is stored on imports. The URL is left out: a registry's
 * digest identifies the content at any URL, and every other digest includes the URL.
 */
export function selectionOf({ metadata, spec }: DataImportCron["spec"]["template"]): string {
  const { registry } = spec.source ?? {};
  const overrides = WORKER_ANNOTATIONS.filter(({ affectsDisk }) => affectsDisk).map(
    ({ key }) => [key, metadata?.annotations?.[ANNOTATIONS[key]]] as const,
  );
  return fingerprint({
    layer: registry?.layer,
    architecture: registry?.platform?.architecture,
    archive: spec.contentType === "archive",
    ...Object.fromEntries(overrides),
  });
}

export function mayHoldOtherDisk(observed: ObservedCron, one: CronImport): boolean {
  const wanted = selectionOf(observed.cron.spec.template);
  return (knownSelection(observed, one) ?? wanted) !== wanted;
}

export function holdsOtherDisk(observed: ObservedCron, one: CronImport): boolean {
  return mayHoldOtherDisk(observed, one) && knownSelection(observed, one) !== UNKNOWN;
}

/**
 * Annotates a PVC or snapshot that CDI or an earlier release left without its DataVolume, if this cron has made it.
 * The template's selection cannot have been edited since.
 */
export function recordSelection(list: ActionList, observed: ObservedCron, one: CronImport): void {
  if (knownSelection(observed, one) !== undefined) return;
  for (const object of objectsOf(one))
    list.annotate(object, { [ANNOTATIONS.selection]: selectionOf(observed.cron.spec.template) });
}

function knownSelection(observed: ObservedCron, one: CronImport): string | undefined {
  const recorded = objectsOf(one).flatMap((object) => annotationsOf(object)[ANNOTATIONS.selection] ?? []);
  if (recorded.length > 0) return recorded[0];
  // An import that is older than the cron was made by a predecessor, whose template is gone.
  if (one.dataVolume === undefined)
    return objectsOf(one).some((object) => isOlder(object, observed.cron)) ? UNKNOWN : undefined;
  // If this template made the DataVolume, go by the template, since a user may have corrected the DataVolume's
  // annotations.
  const isOurs = annotationsOf(one.dataVolume)[ANNOTATIONS.requestHash] === templateHash(observed);
  return selectionOf(isOurs ? observed.cron.spec.template : one.dataVolume);
}

export function templateHash({ cron }: ObservedCron): string {
  const { template, serviceAccountName } = cron.spec;
  return fingerprint([template.spec, template.metadata?.labels, template.metadata?.annotations, serviceAccountName]);
}
