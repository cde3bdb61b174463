/**
 * Read-only checks of a cluster, for `decant doctor --cluster`.
 */
import type { Cdi, CdiConfig, DataImportCron, DataSource, DataVolume, StorageProfile } from "../api/cdi.ts";
import { directSource, referencedDataSource, resolveDataSource } from "../api/clone-source.ts";
import { defined } from "../api/defined.ts";
import {
  API_SERVICE,
  CACHED_KINDS,
  CUSTOM_RESOURCE_DEFINITION,
  DEPLOYMENT,
  LEASE,
  WEBHOOK_CONFIGURATION,
  type Kind,
} from "../api/kinds.ts";
import type {
  ApiService,
  ClientConfig,
  Deployment,
  KubeObject,
  StorageClass,
  WebhookConfiguration,
} from "../api/kube.ts";
import { annotationsOf, isTerminating } from "../api/metadata.ts";
import {
  CONFIG_NAME,
  ANNOTATIONS,
  API_SERVICE_NAME,
  API_VERSION,
  CONTROLLER_DEPLOYMENT,
  GROUP,
  PROXY_DEPLOYMENT,
  TOKEN_API,
  WEBHOOKS,
} from "../api/names.ts";
import { allCrds } from "../crds/all-crds.ts";
import { ownedByCdi } from "../crds/cdi-owner.ts";
import { OWNER, OWNER_LABEL } from "../crds/definition.ts";
import { WITHOUT_CLAIM_POLICY, hasClaimPolicy } from "../kube/claim-policy.ts";
import { CDI_LEASE_NAME, isLive } from "../kube/leader.ts";
import { activeCdi } from "../plan/cdi-config/plan-cdi.ts";
import { authoritativeConfig } from "../plan/cdi-config/plan-config.ts";
import { providesDisks } from "../plan/storage-profile/capabilities.ts";
import { checkBackups } from "./check-backups.ts";
import { checkCrds } from "./check-crds.ts";
import { checkGoingBack } from "./check-going-back.ts";
import { checkImporter, findCdiController, usesDecant, needsVddk } from "./check-importer.ts";
import { checkManagers } from "./check-managers.ts";
import { checkSettings } from "./check-settings.ts";
import { listAll, namesOf, notPermitted, type Check, type Client } from "./check.ts";

export interface CheckSection {
  readonly title: string;
  readonly checks: readonly Check[];
  /**
   * True if the section is about an optional step, such as replacing CDI. Its findings then do not count as problems.
   */
  readonly isAdvice: boolean;
}

const VALIDATING_WEBHOOKS: Kind = {
  ...WEBHOOK_CONFIGURATION,
  kind: "ValidatingWebhookConfiguration",
  plural: "validatingwebhookconfigurations",
};
const APPLY = "Apply decant's manifest, or install or upgrade its Helm chart: see docs/start/install.md";
const SWITCH =
  "Only a complete switch needs this: follow the steps in docs/switching-from-cdi.md, which stop CDI first";

/**
 * Programs that notice a failed import only by the pod's restart count. Each maps to a CRD that shows it is installed.
 */
const RESTART_COUNTERS = { Forklift: "plans.forklift.konveyor.io", Tekton: "tasks.tekton.dev" };
const RESTART_FLAG = "--restart-terminal-errors";

/** Signs that CDI still runs (Leases), or that its CRDs have not been handed over. */
interface CdiTraces {
  readonly leases: readonly KubeObject[];
  readonly foreign: readonly KubeObject[];
}

export async function checkCluster(client: Client, now: Date): Promise<readonly CheckSection[]> {
  const results: CheckSection[] = [];
  const add = async (title: string, check: Promise<readonly Check[]>, isAdvice = false): Promise<void> => {
    const checks = await check.catch(notPermitted);
    if (checks.length > 0) results.push({ title, checks, isAdvice });
  };
  // A user who may not list Deployments still gets the other checks.
  const cdi = await findCdiController(client).catch((error: unknown) => void notPermitted(error));
  if (cdi !== undefined) await add("Trying decant in CDI", checkImporter(client, cdi));
  // CDI may run decant's image as its importer while decant's controller is not installed. That is a valid setup, so
  // whatever would prevent replacing CDI completely is reported only as advice.
  if (cdi !== undefined && usesDecant(cdi) && (await findTokenApi(client)).own === undefined) {
    const obstacles = async (): Promise<Check[]> => [...(await checkCrds(client)), ...(await checkSwitch(client, now))];
    await add("Settings that a complete switch would ignore", checkSettings(client));
    await add("Before a complete switch, which is optional", obstacles(), true);
    return results;
  }
  const storage = async (): Promise<Check[]> => [...(await checkStorage(client)), ...(await checkBackups(client))];
  await add("Installation", checkInstallation(client, now));
  await add("Storage", storage());
  await add("Ignored settings", checkSettings(client));
  await add("Switching from CDI", checkSwitch(client, now));
  await add("Only if you move to CDI: objects that it could not take back", checkGoingBack(client));
  return results;
}

/**
 * Finds the APIService of the upload token API. `own` is the Service that it points to, if that Service is decant's.
 */
async function findTokenApi(client: Client): Promise<{ service?: ApiService; own?: ClientConfig["service"] }> {
  const service = (await client.find(API_SERVICE, TOKEN_API)) as ApiService | undefined;
  return defined({ service, own: service?.spec.service?.name === API_SERVICE_NAME ? service.spec.service : undefined });
}

async function findCrds(client: Client): Promise<readonly KubeObject[]> {
  const found = allCrds().map(async ({ metadata }) => await client.find(CUSTOM_RESOURCE_DEFINITION, metadata.name));
  return (await Promise.all(found)).filter((crd) => crd !== undefined);
}

async function findCdi(client: Client, now: Date): Promise<CdiTraces> {
  const leases = await listAll(client, LEASE, { fieldSelector: `metadata.name=${CDI_LEASE_NAME}` });
  return {
    leases: leases.filter((lease) => isLive(lease, now.getTime())),
    foreign: (await findCrds(client)).filter(({ metadata }) => metadata.labels?.[OWNER_LABEL] !== OWNER),
  };
}

async function checkTerminatingCrds(client: Client): Promise<readonly Check[]> {
  const terminating = (await findCrds(client)).filter(isTerminating).map(({ metadata }) => metadata.name);
  const checks = allCrds()
    .filter(({ metadata }) => terminating.includes(metadata.name))
    .map(async ({ metadata: { name }, spec }): Promise<Check> => {
      const { kind, plural } = spec.names;
      const namespaced = spec.scope === "Namespaced";
      const objects = await listAll(client, { apiVersion: API_VERSION, kind, plural, namespaced });
      const holders = objects.filter(({ metadata }) => (metadata.finalizers ?? []).length > 0);
      const release = `kubectl patch ${plural} NAME --type merge -p '{"metadata":{"finalizers":null}}'`;
      return {
        name: "terminating CRD",
        found: holders.length === 0 ? name : `${name}, held by finalizers on ${namesOf(holders)}`,
        remedy: `The controller waits until it is gone. ${release} releases an object, which deletes what it owns, such as its PVC with all data on it`,
      };
    });
  return await Promise.all(checks);
}

async function checkInstallation(client: Client, now: Date): Promise<readonly Check[]> {
  // While CDI is present, advise the procedure for switching from CDI instead of a plain installation. Next to CDI,
  // decant's controller would not start, and its webhook would refuse DataVolumes.
  const install = await findCdi(client, now).then(
    ({ leases, foreign }) => (leases.length + foreign.length > 0 ? SWITCH : APPLY),
    // A failure to look for CDI is ignored here, because a later check (checkSwitch) repeats the lookup and reports it.
    () => APPLY,
  );
  const [config] = await listAll<CdiConfig>(client, CACHED_KINDS.CDIConfig);
  // Prefer the APIService for finding decant's namespace: unlike CDIConfig's annotation, it is set before any
  // controller has started.
  const { service, own } = await findTokenApi(client);
  const namespace = own?.namespace ?? config?.metadata.annotations?.[ANNOTATIONS.namespace] ?? "decant";
  const logs = `See kubectl -n ${namespace} get pods, and their logs`;
  const deployment = async (name: string): Promise<Check> => {
    const found: Deployment | undefined = await client.find(DEPLOYMENT, name, namespace);
    if (found === undefined) return { name, found: "not installed", remedy: install };
    if (name === PROXY_DEPLOYMENT && found.spec?.replicas === 0) return { name, found: "0 replicas; uploads are off" };
    const { replicas = 0, readyReplicas: ready = 0, updatedReplicas = 0 } = found.status ?? {};
    // Ready pods do not prove that a rollout has finished: the old pods stay ready while the new ones fail.
    const old = replicas - updatedReplicas;
    if (old > 0) return { name, found: `rollout unfinished: ${old} of ${replicas} pods are outdated`, remedy: logs };
    return { name, found: `${ready} ready`, remedy: ready > 0 ? undefined : logs };
  };
  const available = service?.status?.conditions?.find(({ type }) => type === "Available");
  const configuration: WebhookConfiguration | undefined = await client.find(WEBHOOK_CONFIGURATION, WEBHOOKS);
  const hooks = configuration?.webhooks;
  // The API server's health check of the token API covers the webhook too: they share a port.
  const apiProblem =
    own === undefined
      ? "not installed"
      : available?.status === "True"
        ? undefined
        : `unreachable: ${available?.message}`;
  const hookProblem =
    hooks === undefined
      ? "not installed"
      : hooks.every(({ clientConfig }) => clientConfig.caBundle)
        ? apiProblem
        : "has no CA bundle yet";
  const served = (name: string, problem: string | undefined): Check => {
    const remedy =
      problem === "not installed"
        ? install
        : `${logs}. The API server must reach them on port 8443, or the chart's controller.apiPort`;
    return { name, found: problem ?? "available", remedy: problem && remedy };
  };
  const cdis = await listAll<Cdi>(client, CACHED_KINDS.CDI);
  return [
    ...(await checkCrds(client)),
    ...(await checkTerminatingCrds(client).catch(notPermitted)),
    await deployment(CONTROLLER_DEPLOYMENT),
    served("admission webhook", hookProblem),
    served("upload token API", apiProblem),
    ...(await checkClaimPolicy(client, install).catch(notPermitted)),
    await deployment(PROXY_DEPLOYMENT),
    { name: "upload proxy URL", found: config?.status?.uploadProxyURL ?? "not set; virtctl needs --uploadproxy-url" },
    {
      name: "CDI objects",
      found: String(cdis.length),
      remedy:
        cdis.length > 1
          ? "KubeVirt ignores CDIConfig unless there is exactly one: delete the others with --cascade=orphan, which loses their settings but nothing that they own"
          : undefined,
    },
    { name: "settings in force", found: settingsPlace(cdis) },
    ...(config === undefined ? [] : await checkCdiOwner(client, namespace).catch(notPermitted)),
    ...(await checkRestartCounters(client, namespace).catch(notPermitted)),
  ];
}

async function checkClaimPolicy(client: Client, remedy: string): Promise<readonly Check[]> {
  const missing = { found: `not installed, so ${WITHOUT_CLAIM_POLICY}`, remedy };
  return [{ name: "admission policy", ...((await hasClaimPolicy(client)) ? { found: "installed" } : missing) }];
}

function settingsPlace(cdis: readonly Cdi[]): string {
  const cdi = activeCdi(cdis);
  return cdi === undefined || authoritativeConfig(cdi) === undefined
    ? `CDIConfig ${CONFIG_NAME}`
    : `spec.config of the CDI object ${cdi.metadata.name}, which overwrites CDIConfig`;
}

/**
 * Reports the objects that decant needs but that CDI's custom resource still owns. decant's controller normally removes
 * that owner reference, but cannot where the admission plugin OwnerReferencesPermissionEnforcement is on, as on
 * OpenShift.
 */
async function checkCdiOwner(client: Client, namespace: string): Promise<readonly Check[]> {
  const owned = await Array.fromAsync(ownedByCdi(client, namespace));
  if (owned.length === 0) return [];
  const remedy =
    "Deleting the CDI object would delete these, and with the CRDs every DataVolume and its disk. Remove the owner as in docs/switching-from-cdi.md";
  return [{ name: "owned by the CDI object", found: namesOf(owned), remedy }];
}

/**
 * Says whether Forklift and Tekton would notice a failed import. This is only advice, since they may be installed for
 * other work.
 */
async function checkRestartCounters(client: Client, namespace: string): Promise<readonly Check[]> {
  const controller: Deployment | undefined = await client.find(DEPLOYMENT, CONTROLLER_DEPLOYMENT, namespace);
  const containers = controller?.spec?.template?.spec?.containers ?? [];
  const found = containers.some(({ command = [], args = [] }) => [...command, ...args].includes(RESTART_FLAG))
    ? `counts restarts, and the controller has ${RESTART_FLAG}`
    : `counts restarts: it notices a failed import only if the controller gets ${RESTART_FLAG}`;
  const checks: Check[] = [];
  for (const [name, crd] of Object.entries(RESTART_COUNTERS)) {
    if ((await client.find(CUSTOM_RESOURCE_DEFINITION, crd)) !== undefined) checks.push({ name, found });
  }
  return checks;
}

function isDefault(storageClass: StorageClass): boolean {
  return [ANNOTATIONS.defaultClass, ANNOTATIONS.defaultVirtClass].some(
    (name) => annotationsOf(storageClass)[name] === "true",
  );
}

async function checkStorage(client: Client): Promise<readonly Check[]> {
  const classes = await listAll<StorageClass>(client, CACHED_KINDS.StorageClass);
  const profiles = await listAll<StorageProfile>(client, CACHED_KINDS.StorageProfile);
  const drivers = await listAll(client, CACHED_KINDS.CSIDriver);
  const override = (await listAll<Cdi>(client, CACHED_KINDS.CDI)).find(({ spec }) => spec.cloneStrategyOverride)?.spec
    .cloneStrategyOverride;
  const checks = classes.map((storageClass): Check => {
    const { name } = storageClass.metadata;
    const status = profiles.find(({ metadata }) => metadata.name === name)?.status;
    if (status === undefined)
      return { name, found: "no StorageProfile", remedy: "The controller creates it once it runs" };
    if (!providesDisks(storageClass.provisioner)) {
      const remedy = isDefault(storageClass) ? "Make another class the default" : undefined;
      return { name, found: "not for disks", remedy };
    }
    const isCsi = drivers.some(({ metadata }) => metadata.name === storageClass.provisioner);
    const preferred = override ?? status.cloneStrategy ?? "snapshot";
    const fallback = isCsi
      ? status.snapshotClass === undefined && preferred !== "csi-clone"
        ? "copy (no VolumeSnapshotClass)"
        : undefined
      : "copy (no CSIDriver)";
    const [set] = status.claimPropertySets ?? [];
    const defaults = set === undefined ? "no default access mode" : `${set.accessModes?.join(",")} ${set.volumeMode}`;
    const found = `${defaults}; binding ${storageClass.volumeBindingMode ?? "Immediate"}; clones by ${fallback ?? preferred}`;
    return {
      name,
      found,
      remedy: set
        ? undefined
        : `Set spec.claimPropertySets with kubectl edit storageprofile ${name}, or give accessModes in each DataVolume`,
    };
  });
  return [
    ...checks,
    ...(classes.some(isDefault) ? [] : [{ name: "default class", found: "none; each DataVolume must name its class" }]),
  ];
}

async function checkSwitch(client: Client, now: Date): Promise<readonly Check[]> {
  const { leases, foreign } = await findCdi(client, now);
  const hooks = [
    ...(await listAll<WebhookConfiguration>(client, WEBHOOK_CONFIGURATION)),
    ...(await listAll<WebhookConfiguration>(client, VALIDATING_WEBHOOKS)),
  ];
  const dataVolumes = (await listAll<DataVolume>(client, CACHED_KINDS.DataVolume)).filter(
    ({ status }) => status?.phase !== "Succeeded",
  );
  const crons = await listAll<DataImportCron>(client, CACHED_KINDS.DataImportCron);
  const dataSources = await listAll<DataSource>(client, CACHED_KINDS.DataSource);
  const lacksGrant = (dataVolume: DataVolume): boolean => {
    const from = sourceNamespace(dataVolume, dataSources) ?? dataVolume.metadata.namespace;
    return from !== dataVolume.metadata.namespace && annotationsOf(dataVolume)[ANNOTATIONS.cloneGrant] === undefined;
  };
  const rows: readonly (readonly [string, readonly KubeObject[], string])[] = [
    ["CDI's controller is running", leases, "Scale all Deployments in that namespace to 0, the operator first"],
    [
      "CRDs of another installation",
      foreign,
      `Once CDI is stopped, label each with ${OWNER_LABEL}=${OWNER}. Deleting them would delete every DataVolume and its disk`,
    ],
    [
      "CDI's webhooks",
      hooks.filter(({ webhooks }) => webhooks?.some(({ name }) => name.endsWith(GROUP))),
      "Delete these webhook configurations once CDI is stopped",
    ],
    [
      "unfinished DataVolumes",
      foreign.length > 0 ? dataVolumes : [],
      "Wait for those that are running; the others continue after the switch",
    ],
    [
      "clones without a grant",
      dataVolumes.filter(lacksGrant),
      `After the switch, a user who may clone their source runs kubectl annotate dv NAME ${ANNOTATIONS.cloneGrant}=renew`,
    ],
    ["warm imports that need VDDK", dataVolumes.filter(needsVddk), "Let CDI finish them"],
    [
      "crons of image streams",
      crons.filter(({ spec }) => spec.template.spec.source?.registry?.imageStream),
      "Delete them with --cascade=orphan, which keeps their imports, and create them again with the registry's URL",
    ],
  ];
  const checks = rows
    .filter(([, objects]) => objects.length > 0)
    .map(([name, objects, remedy]) => ({ name, found: namesOf(objects), remedy }));
  const isSwitched = leases.length + foreign.length === 0;
  const managers = await checkManagers(client, isSwitched).catch((error: unknown) =>
    notPermitted(error).filter(() => !isSwitched),
  );
  return [...managers, ...(checks.length > 0 ? checks : [{ name: "obstacles", found: "none" }])];
}

/**
 * The namespace of a clone's source. If the clone's DataSource does not resolve to a source, the DataSource's
 * namespace.
 */
function sourceNamespace(dataVolume: DataVolume, dataSources: readonly DataSource[]): string | undefined {
  const referencedBy = (object: DataVolume | DataSource): DataSource | undefined => {
    const ref = referencedDataSource(object);
    return dataSources.find(({ metadata }) => metadata.name === ref?.name && metadata.namespace === ref.namespace);
  };
  const dataSource = referencedBy(dataVolume);
  const source = dataSource ? resolveDataSource(dataSource, referencedBy(dataSource)) : directSource(dataVolume);
  return (source === undefined || "reason" in source ? referencedDataSource(dataVolume) : source)?.namespace;
}
