/**
 * Names the objects that rely on a feature which CDI lacks. If the cluster went back to CDI, CDI would ignore the
 * feature, and so import a different disk or stop polling a cron's source. CDI's webhook also refuses every update of a
 * DataVolume that imports without a size, and CDI never continues a clone across namespaces that it did not admit.
 */
import type { DataImportCron, DataSource, DataVolume } from "../api/cdi.ts";
import { directSource, referencedDataSource, resolveDataSource } from "../api/clone-source.ts";
import { CACHED_KINDS } from "../api/kinds.ts";
import type { Claim, KubeObject, ObjectMeta, Volume } from "../api/kube.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS } from "../api/names.ts";
import { WORKER_ANNOTATIONS } from "../api/worker-annotations.ts";
import { annotatedState, hasFinishedCondition, isFilled, operationOf } from "../plan/common/claim-state.ts";
import { isMeasured } from "../plan/data-volume/size/measure.ts";
import { mayBeRestored } from "../plan/data-volume/target/retained-volume.ts";
import { listAll, namesOf, notPermitted, type Check, type Client } from "./check.ts";

type Find<T> = (name: Pick<ObjectMeta, "namespace" | "name"> | undefined) => T | undefined;

/** What only the PVCs can show. */
interface Disks {
  /** DataVolumes that have no disk yet, and may therefore be deleted. */
  readonly unfinished: readonly DataVolume[];
  readonly clonesAcrossNamespaces: readonly DataVolume[];
  readonly atRisk: readonly Claim[];
}

/** Only a warning: a `remedy` would make the doctor fail on a healthy cluster. */
const DISKS_NOT_CHECKED: Check = {
  name: "disks not checked",
  found: "you may not list PVCs or DataSources; run this as a cluster administrator before going back to CDI",
};

export async function checkGoingBack(client: Client): Promise<readonly Check[]> {
  const dataVolumes = await listAll<DataVolume>(client, CACHED_KINDS.DataVolume);
  const crons = await listAll<DataImportCron>(client, CACHED_KINDS.DataImportCron);
  const disks = await inspectDisks(client, dataVolumes).catch((error: unknown) => void notPermitted(error));
  const rows = {
    "unfinished DataVolumes": disks?.unfinished.filter(selectsDisk),
    // CDI would start again at the first checkpoint, since only the last finished one is marked as copied.
    "warm migrations": disks?.unfinished.filter(({ spec }) => (spec.checkpoints?.length ?? 0) > 1),
    DataImportCrons: crons.filter(({ spec: { template, schedule } }) => {
      const { registry, pvc } = template.spec.source ?? {};
      // CDI copies the schedule into a CronJob, where Kubernetes refuses a time zone.
      return (registry ?? pvc) === undefined || selectsDisk(template) || schedule.includes("TZ=");
    }),
    // CDI signs a clone's token only when the DataVolume is created. Even a token from before the switch may be void,
    // since its key is deleted with the CDI object.
    "clones across namespaces": disks?.clonesAcrossNamespaces,
    // CDI polls from its own namespace, and looks for the Secret and the ConfigMap there.
    "crons with a Secret or CA": crons.filter(({ spec }) => {
      const { secretRef, certConfigMap, pullMethod } = spec.template.spec.source?.registry ?? {};
      return pullMethod !== "node" && Boolean(secretRef || certConfigMap);
    }),
    "DataVolumes without a size": dataVolumes.filter(isMeasured),
    "crons without a size": crons.filter(({ spec }) => isMeasured(spec.template)),
    "disks that CDI may overwrite": disks?.atRisk,
  };
  const checks = Object.entries(rows).flatMap(([name, objects = []]) =>
    objects.length > 0 ? [{ name, found: namesOf(objects) }] : [],
  );
  return disks === undefined ? [...checks, DISKS_NOT_CHECKED] : checks;
}

async function inspectDisks(client: Client, dataVolumes: readonly DataVolume[]): Promise<Disks> {
  const claims = await listAll<Claim>(client, CACHED_KINDS.PersistentVolumeClaim);
  const [findClaim, findDataVolume] = [byName(claims), byName(dataVolumes)];
  const findDataSource = byName(await listAll<DataSource>(client, CACHED_KINDS.DataSource));
  // Without the right to list PVs, any restored PVC counts as one that may hold a disk.
  const volumes = await listAll<Volume>(client, CACHED_KINDS.PersistentVolume).catch(
    (error: unknown) => void notPermitted(error),
  );
  const atRisk = claims.filter((one) => mayBeOverwritten(one, findDataVolume(one.metadata), volumes));
  const findAtRisk = byName(atRisk);
  const unfinished = dataVolumes.filter((one) => !findAtRisk(one.metadata) && lacksDisk(one, findClaim(one.metadata)));
  const clonesAcrossNamespaces = unfinished.filter((one) => crossesNamespaces(one, findDataSource));
  return { unfinished, clonesAcrossNamespaces, atRisk };
}

function byName<T extends KubeObject>(objects: readonly T[]): Find<T> {
  const found = new Map(objects.map((one) => [`${one.metadata.namespace}/${one.metadata.name}`, one]));
  return (key) => key && found.get(`${key.namespace}/${key.name}`);
}

/**
 * Whether CDI would fill a PVC that may hold a disk. It fills every PVC whose annotations request that and show no
 * succeeded pod, and ignores all other evidence, even `populatedFor`.
 */
function mayBeOverwritten(
  claim: Claim,
  dataVolume: DataVolume | undefined,
  volumes: readonly Volume[] | undefined,
): boolean {
  if (dataVolume?.status?.conditions?.some(({ reason }) => reason === "ErrClaimNotFilled") === true) return true;
  const { importSource, importEndpoint, uploadTarget, cloneRequest } = ANNOTATIONS;
  const isRequested = [importSource, importEndpoint, uploadTarget, cloneRequest].some(
    (name) => annotationsOf(claim)[name] !== undefined,
  );
  const isFinished =
    annotatedState(claim) === "finished" || hasFinishedCondition(claim) || dataVolume?.status?.phase === "Succeeded";
  return (
    isRequested &&
    !isFilled(claim) &&
    (isFinished || (mayBeRestored(claim, { dataVolume }) && mayGetData(claim, volumes)))
  );
}

/** False if the PVC can only get a new, empty volume. */
function mayGetData({ spec }: Claim, volumes: readonly Volume[] | undefined): boolean {
  if (spec.volumeName || spec.dataSourceRef || volumes === undefined) return true;
  const className = spec.storageClassName ?? "";
  return volumes.some((one) => one.status?.phase !== "Bound" && (one.spec.storageClassName ?? "") === className);
}

/** The manual has these DataVolumes deleted, so a restored disk that waits for its VM must not count. */
function lacksDisk(dataVolume: DataVolume, claim: Claim | undefined): boolean {
  if (dataVolume.status?.phase === "Succeeded") return false;
  if (claim === undefined) return annotationsOf(dataVolume)[ANNOTATIONS.prePopulated] === undefined;
  return operationOf(claim) !== undefined && annotatedState(claim) === "unfinished" && !hasFinishedCondition(claim);
}

/** A DataSource that names no disk yet is expected to name one in its own namespace. */
function crossesNamespaces(dataVolume: DataVolume, find: Find<DataSource>): boolean {
  const reference = referencedDataSource(dataVolume);
  const dataSource = find(reference);
  const resolved = dataSource && resolveDataSource(dataSource, find(referencedDataSource(dataSource)));
  const source = resolved === undefined || "reason" in resolved ? (reference ?? directSource(dataVolume)) : resolved;
  return source !== undefined && source.namespace !== dataVolume.metadata.namespace;
}

function selectsDisk({ metadata, spec }: DataImportCron["spec"]["template"]): boolean {
  const isAnnotated = WORKER_ANNOTATIONS.some(
    ({ key, affectsDisk }) => affectsDisk && metadata?.annotations?.[ANNOTATIONS[key]],
  );
  return isAnnotated || spec.source?.registry?.layer !== undefined;
}
