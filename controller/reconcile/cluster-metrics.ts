/**
 * The metrics that alerts read: CDI's metrics, with the same labels, and decant's own metrics of failures. They are
 * computed from the cache at each scrape.
 */
import { UNKNOWN_TOTAL } from "../../importer/contract/speed-metrics.ts";
import type { DataVolume } from "../api/cdi.ts";
import { directSource, referencedDataSource } from "../api/clone-source.ts";
import type { KubeObject, StorageClass } from "../api/kube.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS, LABELS, NO_PROVISIONER } from "../api/names.ts";
import { hasEnded, hasPodRole } from "../api/pods.ts";
import type { ClusterCache } from "../kube/cache.ts";
import { boundedNames, boundedWords, OTHER_NAME } from "../kube/label-values.ts";
import type { Metrics, Sample } from "../kube/metrics.ts";
import type { InstallationHealth } from "../plan/cdi-config/installation-health.ts";
import type { ClusterFacts } from "../plan/common/cluster-facts.ts";
import { findCondition } from "../plan/common/condition-times.ts";
import { workerStatus } from "../plan/common/pod/running-state.ts";
import { defaultClass, profileOf } from "../plan/common/storage-class.ts";
import { preferredStrategy } from "../plan/data-volume/clone/strategy.ts";
import { hasTerminalError } from "../plan/data-volume/worker/retry.ts";
import { providesDisks } from "../plan/storage-profile/capabilities.ts";

export interface ClusterMetricsSources {
  readonly cache: ClusterCache;
  readonly facts: ClusterFacts;
  /** Undefined until the cache is filled and the installation has been read. */
  readonly health: () => InstallationHealth | undefined;
}

/** CDI's threshold for its alert. */
const TOLERATED_RESTARTS = 3;

/**
 * Reasons of the Bound and Running conditions that need no intervention. With any other reason, a DataVolume counts as
 * blocked.
 */
const ORDINARY_REASONS: readonly string[] = [
  "Pending",
  "Completed",
  "WaitingForTurn",
  "Scratch space required",
  "ImportPVCNotReady",
  "SnapshotNotReady",
  "SizeDetectionPodNotReady",
  "ExternalProvisioning",
  "Provisioning",
  "ProvisioningSucceeded",
];

const PROFILE_LABELS = [
  "storageclass",
  "provisioner",
  "complete",
  "default",
  "virtdefault",
  "rwx",
  "smartclone",
  "degraded",
] as const;

/**
 * Call only in the leader. A standby has an empty cache, and the zeros that it would report could silence or raise
 * alerts.
 */
export function addClusterMetrics({ gauge }: Metrics, { cache, facts, health }: ClusterMetricsSources): void {
  gauge("kubevirt_cdi_cr_ready", "1 while the installation is available", [], () => [
    [{}, Number(health()?.outages.length === 0)],
  ]);
  gauge("kubevirt_cdi_datavolume_pending", "Pending DataVolumes that need a default storage class", [], () => [
    [{}, [...cache.dataVolumes.all()].filter(isPendingOnDefaultClass).length],
  ]);
  gauge("kubevirt_cdi_storageprofile_info", "What each storage class can do", PROFILE_LABELS, () =>
    facts.storageClasses.flatMap((storageClass) => profileInfo(storageClass, facts)),
  );
  gauge(
    "kubevirt_cdi_dataimportcron_outdated",
    "1 for a DataImportCron whose latest import is not up to date",
    ["namespace", "cron_name", "pending"],
    () => outdatedCrons(cache, facts),
  );
  gauge(
    "decant_controller_failed_datavolumes",
    "1 for a DataVolume that has failed terminally",
    ["namespace", "datavolume"],
    () => samplesByName("datavolume", failedDataVolumes(cache)),
  );
  gauge(
    "decant_controller_blocked_datavolumes",
    "1 for a DataVolume that waits for something to be fixed",
    ["namespace", "datavolume", "reason"],
    () => blockedDataVolumes(cache),
  );
  gauge(
    "decant_controller_import_progress_percent",
    "The progress of a running import whose total is known",
    ["namespace", "datavolume"],
    () => runningImports(cache),
  );
  gauge(
    "decant_controller_restarting_workers",
    `1 for a worker pod that has restarted more than ${TOLERATED_RESTARTS} times`,
    ["namespace", "worker"],
    () => samplesByName("worker", restartingWorkers(cache)),
  );
}

function samplesByName(label: string, objects: readonly KubeObject[]): Sample[] {
  const names = boundedNames();
  return objects.map(({ metadata }) => {
    const [namespace, name] = names(metadata);
    return [{ namespace, [label]: name }, 1];
  });
}

function usesDefaultClass({ pvc, storage }: DataVolume["spec"]): boolean {
  return (pvc ?? storage)?.storageClassName === undefined;
}

function isPendingOnDefaultClass({ spec, status }: DataVolume): boolean {
  return ["", "Pending"].includes(status?.phase ?? "") && usesDefaultClass(spec);
}

function profileInfo(storageClass: StorageClass, facts: ClusterFacts): Sample[] {
  const { metadata, provisioner } = storageClass;
  const status = profileOf(metadata.name, facts)?.status;
  if (status === undefined) return [];
  const sets = status.claimPropertySets ?? [];
  const rwx = sets.some(({ accessModes }) => accessModes?.includes("ReadWriteMany"));
  const strategy = preferredStrategy(metadata.name, facts);
  const smartclone =
    facts.csiDrivers.some((driver) => driver.metadata.name === provisioner) &&
    (strategy === "csi-clone" || (strategy === "snapshot" && status.snapshotClass !== undefined));
  const labels: Record<(typeof PROFILE_LABELS)[number], string> = {
    storageclass: metadata.name,
    provisioner,
    complete: String(sets.length > 0 || provisioner === NO_PROVISIONER || !providesDisks(provisioner)),
    default: String(annotationsOf(storageClass)[ANNOTATIONS.defaultClass] === "true"),
    virtdefault: String(annotationsOf(storageClass)[ANNOTATIONS.defaultVirtClass] === "true"),
    rwx: String(rwx),
    smartclone: String(smartclone),
    degraded: String(!rwx || !smartclone),
  };
  return [[labels, 1]];
}

function outdatedCrons(cache: ClusterCache, facts: ClusterFacts): Sample[] {
  const names = boundedNames();
  const crons = [...cache.crons.all()].map((cron) => {
    return { cron, outdated: Number(findCondition(cron.status?.conditions, "UpToDate")?.status !== "True") };
  });
  // Only a limited number of cron names become label values. Outdated crons go first, so that alerts can name them.
  return crons
    .sort((a, b) => b.outdated - a.outdated)
    .map(({ cron, outdated }) => {
      const [namespace, name] = names(cron.metadata);
      const spec = cron.spec.template?.spec ?? {};
      const lacksClass = usesDefaultClass(spec) && defaultClass(facts, spec.contentType ?? "kubevirt") === undefined;
      return [{ namespace, cron_name: name, pending: String(outdated === 1 && lacksClass) }, outdated];
    });
}

/**
 * Also checks the PVC for a terminal error, because after most such errors the DataVolume's phase stays "in progress"
 * instead of becoming Failed. KubeVirt expects that behaviour.
 */
function failedDataVolumes(cache: ClusterCache): DataVolume[] {
  return [...cache.dataVolumes.all()].filter(({ metadata, status }) => {
    if (status?.phase === "Succeeded") return false;
    const claim = cache.claims.get(metadata.namespace, metadata.name);
    return status?.phase === "Failed" || (claim !== undefined && hasTerminalError(claim));
  });
}

function blockedDataVolumes(cache: ClusterCache): Sample[] {
  const failed = new Set(failedDataVolumes(cache));
  const [names, reasons] = [boundedNames(), boundedWords()];
  return [...cache.dataVolumes.all()].flatMap((dataVolume): Sample[] => {
    const { metadata, status } = dataVolume;
    if (status?.phase === "Succeeded" || failed.has(dataVolume)) return [];
    // A false condition without a message does not count as blocked. It is normal, for example during an image pull.
    const { reason } =
      ["Bound", "Running"]
        .map((type) => findCondition(status?.conditions, type))
        .find((one) => one?.status === "False" && one.message && !ORDINARY_REASONS.includes(one.reason ?? "")) ?? {};
    if (!reason || (reason === "CloneWithoutSource" && awaitsFirstImport(dataVolume, cache))) return [];
    const [namespace, name] = names(metadata);
    return [[{ namespace, datavolume: name, reason: reasons(reason) }, 1]];
  });
}

/**
 * Whether the clone waits for the first import of a cron, whose DataSource names no source until then. Such a clone
 * does not count as blocked: if the import is stuck, the cron has its own alert.
 */
function awaitsFirstImport(dataVolume: DataVolume, cache: ClusterCache): boolean {
  const ref = referencedDataSource(dataVolume);
  const dataSource = ref && cache.dataSources.get(ref.namespace, ref.name);
  return dataSource?.metadata.labels?.[LABELS.dataImportCron] !== undefined && directSource(dataSource) === undefined;
}

function runningImports(cache: ClusterCache): Sample[] {
  const names = boundedNames();
  return [...cache.dataVolumes.all()].flatMap(({ metadata, status }): Sample[] => {
    const running = findCondition(status?.conditions, "Running");
    const percent = Number.parseFloat(status?.progress ?? "");
    if (status?.phase !== "ImportInProgress" || running?.status !== "True" || Number.isNaN(percent)) return [];
    if (running.message?.includes(UNKNOWN_TOTAL) === true) return [];
    const [namespace, name] = names(metadata);
    // A sum of percentages would mean nothing.
    return name === OTHER_NAME ? [] : [[{ namespace, datavolume: name }, percent]];
  });
}

function restartingWorkers(cache: ClusterCache): KubeObject[] {
  return [...cache.pods.all()].filter(
    (pod) => hasPodRole(pod) && !hasEnded(pod) && (workerStatus(pod)?.restartCount ?? 0) > TOLERATED_RESTARTS,
  );
}
