/**
 * Names the objects that rely on a feature which CDI lacks. If the cluster went back to CDI, CDI would ignore the
 * feature, and so import a different disk or stop polling a cron's source. CDI's webhook also refuses every update of a
 * DataVolume that imports without a size.
 */
import type { DataImportCron, DataVolume } from "../api/cdi.ts";
import { CACHED_KINDS } from "../api/kinds.ts";
import { ANNOTATIONS } from "../api/names.ts";
import { WORKER_ANNOTATIONS } from "../api/worker-annotations.ts";
import { isMeasured } from "../plan/data-volume/size/measure.ts";
import { listAll, namesOf } from "./check.ts";
import type { Check, Client } from "./check.ts";

export async function checkGoingBack(client: Client): Promise<readonly Check[]> {
  const dataVolumes = await listAll<DataVolume>(client, CACHED_KINDS.DataVolume);
  const crons = await listAll<DataImportCron>(client, CACHED_KINDS.DataImportCron);
  const rows = {
    "unfinished DataVolumes": dataVolumes.filter((one) => one.status?.phase !== "Succeeded" && selectsDisk(one)),
    DataImportCrons: crons.filter(({ spec: { template, schedule } }) => {
      const { registry, pvc } = template.spec.source ?? {};
      // CDI copies the schedule into a CronJob, where Kubernetes refuses a time zone.
      return (registry ?? pvc) === undefined || selectsDisk(template) || schedule.includes("TZ=");
    }),
    // CDI polls from its own namespace, and looks for the Secret and the ConfigMap there.
    "crons with a Secret or CA": crons.filter(({ spec }) => {
      const { secretRef, certConfigMap, pullMethod } = spec.template.spec.source?.registry ?? {};
      return pullMethod !== "node" && Boolean(secretRef || certConfigMap);
    }),
    "DataVolumes without a size": dataVolumes.filter(isMeasured),
    "crons without a size": crons.filter(({ spec }) => isMeasured(spec.template)),
  };
  return Object.entries(rows)
    .filter(([, objects]) => objects.length > 0)
    .map(([name, objects]) => ({ name, found: namesOf(objects) }));
}

function selectsDisk({ metadata, spec }: DataImportCron["spec"]["template"]): boolean {
  const isAnnotated = WORKER_ANNOTATIONS.some(
    ({ key, affectsDisk }) => affectsDisk && metadata?.annotations?.[ANNOTATIONS[key]],
  );
  return isAnnotated || spec.source?.registry?.layer !== undefined;
}
