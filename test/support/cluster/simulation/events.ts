/**
 * What users and other programs do in a simulation. Each event takes two numbers that choose among its objects and variants.
 */
import { cloneObjectNames } from "../../../../controller/api/clone-objects.ts";
import { applyPatch } from "../../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, LABELS, POPULATOR_KINDS } from "../../../../controller/api/names.ts";
import { controllerReference } from "../../../../controller/api/ownership.ts";
import { mountedClaims } from "../../../../controller/api/pods.ts";
import { STRATEGY_CLASSES } from "../clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../objects.ts";
import type { Invariants } from "./invariants.ts";
import { ADMIN } from "./model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  TEAM_ACCOUNT,
  TENANT,
  cdiObject,
  claimIn,
  claimSpec,
  cloneReference,
  configure,
  dataVolumeIn,
  fromClaim,
  fromDataSource,
  fromUrl,
  publish,
  recreateCron,
  resize,
  sizePatch,
  userPod,
} from "./objects.ts";
import {
  backUp,
  copyOf,
  createVirtualMachine,
  deleteOrphaning,
  endPod,
  loseNode,
  regainNode,
  restoreDisk,
  restoreNamespace,
  restoreOverExisting,
} from "./other-programs.ts";
import { untilRefused } from "./random-sequences.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";

export interface World {
  readonly cluster: SimulatedCluster;
  readonly invariants: Invariants;
  /** New for each event. */
  readonly name: string;
  /** Of every DataVolume of the tenant. */
  readonly annotations: Record<string, string>;
  readonly backups: any[][];
}

const CLASSES = [...Object.values(STRATEGY_CLASSES), LOCAL_CLASS, WAITING_CSI_CLASS];
const FORGED = { forged: "true" };

const pick = (list, number) => list[number % list.length];
const removal = (names) => Object.fromEntries(names.map((name) => [name, null]));
const disks = (cluster, namespace?) =>
  cluster.all(PVC, namespace).filter(({ metadata }) => !/^(tmp|prime)-/.test(metadata.name));

/** Creates a DataVolume as the tenant. @throws ApiError if the webhook refuses it */
async function request({ cluster, invariants, name, ...world }: World, from, className, more = {}) {
  const annotations = { ...world.annotations, ...more };
  const created = await cluster.api.create(TENANT, dataVolumeIn(TEAM, name, from, className, annotations));
  if (cluster.api.permissions.size > 0 && !annotations[ANNOTATIONS.checkStaticVolume]) invariants.tickets.set(name, "");
  return created;
}

export const EVENTS: Record<string, (world: World, a: number, b: number) => unknown> = {
  async import(world, a, b) {
    await request(world, fromUrl(pick(["good", "large", "bad"], a)), pick(CLASSES, b));
  },
  async upload(world, _, b) {
    await request(world, { source: { upload: {} } }, pick(CLASSES, b));
  },
  async cloneClaim(world, a, b) {
    const { namespace, name } = pick(
      disks(world.cluster).filter(({ metadata }) => metadata.name !== "secret"),
      a,
    )?.metadata ?? { name: "base" };
    await request(world, fromClaim(name, namespace), pick(CLASSES, b));
  },
  async cloneGoldenImage(world, _, b) {
    await request(world, fromDataSource("os"), pick(CLASSES, b));
  },
  /** Asks for half of the golden image's size. */
  async cloneSmall(world, _, b) {
    const { cluster, invariants, name, annotations } = world;
    const dataVolume = dataVolumeIn(TEAM, name, fromDataSource("os"), pick(CLASSES, b), annotations);
    await cluster.api.create(TENANT, applyPatch(dataVolume, { spec: { pvc: sizePatch("512Mi") } }));
    invariants.tickets.set(name, "");
  },
  /** A PVC without a DataVolume asks for half of its source, with an annotation that skips the first check of sizes. */
  async cloneAnnotated({ cluster, invariants, name }, a, b) {
    const original = pick(
      disks(cluster, TEAM).filter((one) => invariants.isFinished(one)),
      a,
    );
    if (original === undefined) return;
    const source = { kind: PVC, name: original.metadata.name };
    await cluster.api.create(TENANT, cdiObject("VolumeCloneSource", TEAM, name, { source }));
    const { permissiveClone, cloneType } = ANNOTATIONS;
    const skipping = pick(
      [{ [permissiveClone]: "true" }, { [cloneType]: "snapshot" }, { [cloneType]: "csi-clone" }],
      a,
    );
    const spec = claimSpec(pick(Object.values(STRATEGY_CLASSES), b), {
      ...cloneReference(name),
      ...sizePatch("512Mi"),
    });
    await cluster.api.create(TENANT, claimIn(TEAM, name, spec, { annotations: { ...FORGED, ...skipping } }));
  },
  async cloneFutureDataSource(world, a, b) {
    await request(world, fromDataSource("future", pick([GOLDEN, TEAM], a)), pick(CLASSES, b));
  },
  async createFutureDataSource({ cluster }, a) {
    const [namespace, name] = pick(
      [
        [GOLDEN, "base"],
        [TEAM, "base"],
      ],
      a,
    );
    await cluster.api.create(ADMIN, cdiObject("DataSource", namespace, "future", fromClaim(name)));
  },
  async publishVersion({ cluster }, a) {
    await publish(cluster, pick([1, 2, 3, 4, 5, "bad"], a));
  },
  async editOverlays({ cluster }, a, b) {
    const dataVolume = pick(
      cluster.all("DataVolume", TEAM).filter(({ spec }) => spec.source?.http),
      a,
    );
    const overlays = pick(["monday", "monday,tuesday", "typo", null], b);
    if (dataVolume) await cluster.annotate(dataVolume, { [ANNOTATIONS.overlays]: overlays }, TENANT);
  },
  async raiseSize({ cluster }, a) {
    const dataVolume = pick(cluster.all("DataVolume", TEAM), a);
    const gib = Number.parseInt(dataVolume?.spec.pvc.resources.requests.storage);
    if (dataVolume) await resize(cluster, dataVolume, `${gib + 1}Gi`);
  },
  /** helm rollback, or a reverted commit. */
  async rollBack({ cluster }, a) {
    const dataVolume = pick(cluster.all("DataVolume", TEAM), a);
    const gib = Number.parseInt(dataVolume?.spec.pvc.resources.requests.storage);
    if (dataVolume) await resize(cluster, dataVolume, `${Math.max(gib - 1, 1)}Gi`);
  },
  /** A forced GitOps sync of the first manifest: it deletes and recreates an object whose update is rejected. */
  async forceApply(world, a) {
    const dataVolume = pick(world.cluster.all("DataVolume", TEAM), a);
    if (dataVolume === undefined) return;
    await resize(world.cluster, dataVolume, "1Gi").catch(() => world.cluster.model.remove(dataVolume));
    await EVENTS.replaceDataVolume(world, a, 0);
  },
  limitExpansion({ cluster }, a) {
    cluster.model.maxExpandedSize = pick([0, 2 ** 31, Infinity], a);
  },
  async allowExpansion({ cluster }, a) {
    for (const one of cluster.all("StorageClass")) await cluster.patch(one, { allowVolumeExpansion: a % 4 > 0 });
  },
  async retry({ cluster, name }, a) {
    const dataVolume = pick(cluster.all("DataVolume", TEAM), a);
    if (dataVolume) await cluster.annotate(dataVolume, { [ANNOTATIONS.retry]: name }, TENANT);
  },
  async changeProxy({ cluster }, a) {
    await configure(cluster, { importProxy: { HTTPProxy: pick(["http://typo", "http://proxy", null], a) } });
  },
  upgradeController({ cluster, name }) {
    cluster.settings = { ...cluster.settings, workerImage: `decant:${name}` };
    cluster.restart();
  },
  async correctCron({ cluster, name }) {
    await recreateCron(cluster, { spec: { priorityClassName: name } });
  },
  async startPod({ cluster, name }, a) {
    const claim = pick(
      disks(cluster).filter(
        ({ spec, status }) => status.phase === "Bound" || spec.storageClassName === WAITING_CSI_CLASS,
      ),
      a,
    );
    if (claim) await cluster.api.create(ADMIN, userPod(claim.metadata.namespace, `vm-${name}`, claim.metadata.name));
  },
  async stopPods({ cluster }) {
    for (const pod of cluster.all("Pod")) if (pod.metadata.name.startsWith("vm-")) await endPod(cluster, pod);
  },
  /** Starts and ends a pod on the source of a copy, while no controller runs. */
  async writeUnseen({ cluster, name }, a) {
    const volumes = cluster
      .all("Pod")
      .flatMap(({ metadata, spec }) => spec.volumes?.map((one) => [metadata, one]) ?? []);
    const [reader, volume] =
      pick(
        volumes.filter(([, one]) => one.name === "cdi-source-vol"),
        a,
      ) ?? [];
    const claimName = volume?.persistentVolumeClaim.claimName;
    if (reader === undefined || claimName.startsWith("tmp-")) return;
    const pod = await cluster.api.create(ADMIN, userPod(reader.namespace, `vm-${name}`, claimName));
    await cluster.patch(pod, { spec: { nodeName: cluster.model.nodeName }, status: { phase: "Running" } });
    cluster.runWithoutController(6);
    await endPod(cluster, pod);
    cluster.restart();
  },
  permit({ cluster }, a) {
    cluster.api.permissions.add(`${TENANT} ${GOLDEN}`);
    if (a % 2 === 1) cluster.api.permissions.add(`${TEAM_ACCOUNT} ${GOLDEN}`);
  },
  revoke({ cluster }) {
    cluster.api.permissions.clear();
  },
  async renew({ cluster, invariants }, a) {
    const dataVolume = pick(cluster.all("DataVolume", TEAM), a);
    if (dataVolume === undefined) return;
    await cluster.annotate(dataVolume, { [ANNOTATIONS.cloneGrant]: "renew" }, TENANT);
    if (cluster.api.permissions.size > 0) invariants.tickets.set(dataVolume.metadata.name, "");
  },
  deleteDisk({ cluster, invariants }, a, b) {
    const claim = pick(
      disks(cluster, b % 4 === 3 ? GOLDEN : TEAM).filter(({ metadata }) => metadata.name !== "secret"),
      a,
    );
    if (claim === undefined) return;
    invariants.excuse(claim);
    cluster.model.remove(
      (b % 2 === 1 && cluster.find("DataVolume", claim.metadata.namespace, claim.metadata.name)) || claim,
    );
  },
  async orphanDisk({ cluster }, a) {
    const dataVolume = pick(cluster.all("DataVolume"), a);
    if (dataVolume) await deleteOrphaning(cluster, dataVolume);
  },
  /** As when a VM is deleted without its disks, and created again. */
  async recreateDataVolume(world, a, b) {
    const { metadata, spec } = pick(world.cluster.all("DataVolume", TEAM), a) ?? {};
    if (metadata === undefined || metadata.annotations?.["forged"]) return;
    await deleteOrphaning(world.cluster, world.cluster.find("DataVolume", TEAM, metadata.name));
    await world.cluster.run(pick([0, 3, 30], b));
    const { pvc, ...from } = spec;
    await request({ ...world, name: metadata.name }, from, pvc.storageClassName);
  },
  /** As a user corrects a mistake: the same name, and another source. */
  async deleteAndCreateAgain(world, a, b) {
    const { cluster, invariants } = world;
    const dataVolume = pick(cluster.all("DataVolume", TEAM), a);
    if (dataVolume === undefined || dataVolume.metadata.annotations?.["forged"]) return;
    const { name } = dataVolume.metadata;
    const claim = cluster.find(PVC, TEAM, name);
    if (claim !== undefined) invariants.excuse(claim);
    cluster.model.remove(dataVolume);
    await cluster.run(pick([0, 3, 30], b));
    await request({ ...world, name }, fromUrl("good"), pick(CLASSES, a + b));
  },
  async startVirtualMachine({ cluster, invariants, name }, a, b) {
    const from = pick([fromUrl("good"), fromDataSource("os"), { source: { upload: {} } }], a);
    const created = await createVirtualMachine(cluster, TENANT, dataVolumeIn(TEAM, name, from, pick(CLASSES, b)));
    if (created !== undefined) invariants.tickets.set(name, "");
  },
  /** kubectl replace, with the manifest that it was created from. */
  async replaceDataVolume({ cluster, invariants, annotations: own }, a) {
    const dataVolume = pick(cluster.all("DataVolume", TEAM), a);
    if (dataVolume === undefined) return;
    const { name, annotations = {} } = dataVolume.metadata;
    const isOwn = (key) =>
      key in own || ["forged", ANNOTATIONS.immediateBind, ANNOTATIONS.checkStaticVolume].includes(key);
    await cluster.annotate(dataVolume, removal(Object.keys(annotations).filter((key) => !isOwn(key))), TENANT);
    if (cluster.api.permissions.size > 0) invariants.tickets.set(name, "");
  },
  backUp({ cluster, backups }, a) {
    backups.push(backUp(cluster.model.all(), a % 2 === 0));
  },
  async restoreOverExisting({ cluster, invariants, backups }, a) {
    invariants.forgetUnrecorded();
    invariants.hasForeignAnnotations ||= backups.length > 0;
    await restoreOverExisting(cluster, pick(backups, a) ?? []);
  },
  /** A tool that removes annotations which it does not know, or a late one that puts old values back. */
  async resetAnnotations({ cluster, invariants }, a, b) {
    const claim = pick(
      disks(cluster).filter((one) => invariants.isFinished(one)),
      a,
    );
    if (claim === undefined) return;
    invariants.forgetUnrecorded();
    const marks = removal([ANNOTATIONS.cloneOf, ANNOTATIONS.clonePhase, ANNOTATIONS.populatedFor]);
    await cluster.annotate(claim, { ...marks, [ANNOTATIONS.podPhase]: pick([null, "Running"], b) });
  },
  /** As somebody who cleans up does, with their pods, while no controller runs. */
  deleteTemporaryClaims({ cluster }) {
    const claims = cluster.all(PVC).filter(({ metadata }) => /^(tmp-pvc|prime)-/.test(metadata.name));
    const isUser = (pod) => mountedClaims(pod).some((name) => claims.some(({ metadata }) => metadata.name === name));
    for (const object of [...cluster.all("Pod").filter(isUser), ...claims]) cluster.model.remove(object);
    cluster.runWithoutController(20);
  },
  setQuota({ cluster }, a, b) {
    cluster.api.podQuotas.set(pick([GOLDEN, TEAM], a), pick([0, 1, 2, 3, Infinity], b));
  },
  setStorageQuota({ cluster }, a, b) {
    cluster.api.claimQuotas.set(pick([GOLDEN, TEAM], a), pick([1, 2, 4, 6, 8, Infinity], b) * 2 ** 30);
  },
  cordon({ cluster: { model } }, a) {
    model.cordonedNode = model.hasSecondNode ? pick([...model.nodeNames, undefined], a) : undefined;
  },
  /** The driver refuses for less than 30 s, while a clone starts. */
  async failDriver(world, a, b) {
    const { cluster } = world;
    await untilRefused(() => EVENTS[pick(["cloneClaim", "cloneGoldenImage"], a)](world, a, b));
    cluster.model.isDriverFailing = true;
    await cluster.runFor(10 + a);
    cluster.model.isDriverFailing = false;
    await cluster.runFor(30);
  },
  async loseNode({ cluster }, a) {
    await (a % 3 === 0 ? loseNode : regainNode)(cluster);
  },
  deleteNode({ cluster }) {
    cluster.model.deleteNode();
  },
  makeDriverStrict({ cluster }) {
    cluster.model.isDriverStrict = true;
  },
  async changeStrategy({ cluster }, a, b) {
    const spec = { cloneStrategy: pick(Object.keys(STRATEGY_CLASSES), b) };
    await cluster.patch(cluster.find("StorageProfile", undefined, pick(Object.values(STRATEGY_CLASSES), a)), { spec });
  },
  async veleroRestore({ cluster, invariants }, a, b) {
    const namespace = pick([GOLDEN, TEAM], a);
    // A backup would miss the snapshots of a restore under way. A real provisioner reports that; the model's does not.
    const isRestoring = ({ metadata, status }) => metadata.name.startsWith("velero-") && status === undefined;
    if (cluster.all("VolumeSnapshot", namespace).some(isRestoring)) return;
    await regainNode(cluster);
    cluster.api.claimQuotas.clear();
    for (const object of cluster.model.all()) if (object.metadata.namespace === namespace) invariants.excuse(object);
    // A DataVolume that had not finished goes on as it was admitted.
    for (const [name, ticket] of invariants.tickets)
      if (namespace === TEAM && ticket !== "over") invariants.tickets.set(name, "");
    const between = async () => await cluster.run(pick([0, 1, 5, 30], b));
    await restoreNamespace(cluster, namespace, a % 4 < 2, between, a % 8 >= 4);
  },
  async kubevirtRestore({ cluster, name }, a) {
    const isFinished = ({ metadata, spec }) =>
      spec.storageClassName !== LOCAL_CLASS &&
      cluster.find("DataVolume", TEAM, metadata.name)?.status?.phase === "Succeeded" &&
      !metadata.deletionTimestamp;
    const claim = pick(disks(cluster, TEAM).filter(isFinished), a);
    if (claim === undefined) return;
    cluster.api.claimQuotas.clear();
    await restoreDisk(cluster, claim, name);
    // KubeVirt restores from a snapshot that is ready.
    while (!cluster.find("VolumeSnapshot", TEAM, name).status) cluster.model.step(1);
  },
  async applyCopy({ cluster, invariants, name }, a) {
    const original = pick(cluster.all("DataVolume", TEAM), a);
    if (original === undefined) return;
    await cluster.api.create(TENANT, copyOf(original, name));
    if (cluster.api.permissions.size > 0) invariants.tickets.set(name, "");
  },
  async flapSnapshot({ cluster }, a, b) {
    const snapshot = pick(
      cluster.all("VolumeSnapshot").filter(({ status }) => status?.readyToUse),
      a,
    );
    if (snapshot === undefined) return;
    await cluster.patch(snapshot, {
      status: { readyToUse: false, error: b % 2 === 1 ? { message: "timeout" } : null },
    });
    for (let steps = b; steps > 0 && (await cluster.step()); steps--);
    const found = cluster.find(snapshot.kind, snapshot.metadata.namespace, snapshot.metadata.name);
    if (found?.metadata.uid === snapshot.metadata.uid)
      await cluster.patch(found, { status: { readyToUse: true, error: null } });
  },
  async changeDefaultClass({ cluster }, a) {
    const wanted = pick([CSI_CLASS, STRATEGY_CLASSES.copy, LOCAL_CLASS, WAITING_CSI_CLASS], a);
    for (const one of cluster.all("StorageClass")) {
      await cluster.annotate(one, { [ANNOTATIONS.defaultClass]: String(one.metadata.name === wanted) });
    }
  },
  async changeFormat({ cluster }, a) {
    const spec = { dataImportCronSourceFormat: pick(["pvc", "snapshot"], a) };
    await cluster.patch(cluster.find("StorageProfile", undefined, CSI_CLASS), { spec });
  },
  killController({ cluster }, a) {
    cluster.killAt = cluster.writes.length + a;
  },
  delayWrite({ cluster }, a, b) {
    cluster.killAt = cluster.writes.length + a;
    cluster.lateBy = 2 * b;
  },
  loseAnswer({ cluster }, a) {
    cluster.loseAnswerAt = cluster.writes.length + a;
  },

  /** A PVC that claims to be a clone of something in GOLDEN. */
  async forgeClone({ cluster, name }, a, b) {
    const annotations = {
      ...FORGED,
      [ANNOTATIONS.cloneSource]: `pvc/${GOLDEN}/${pick(disks(cluster, GOLDEN), a)?.metadata.name}`,
      ...(b % 2 && { [ANNOTATIONS.createdForDataVolume]: "any" }),
    };
    const claim = await cluster.api.create(
      TENANT,
      claimIn(TEAM, name, claimSpec(CSI_CLASS, b % 4 < 2 ? cloneReference("any") : {}), { annotations }),
    );
    if (claim.spec.dataSourceRef) return;
    while (cluster.find(PVC, TEAM, name).status.phase !== "Bound") cluster.model.step();
    cluster.model.write(`pvc-${claim.metadata.uid}`, `${TEAM} data`);
  },
  /** The target of a DataVolume whose DataSource does not exist, with a source of the tenant's choice. */
  async forgeTarget(world, _, b) {
    const dataVolume = await request(world, fromDataSource("missing"), CSI_CLASS, FORGED);
    const annotations = {
      [ANNOTATIONS.cloneSource]: `pvc/${GOLDEN}/secret`,
      [ANNOTATIONS.createdForDataVolume]: dataVolume.metadata.uid,
    };
    const metadata = { annotations, ownerReferences: [controllerReference(dataVolume)] };
    await world.cluster.api.create(
      TENANT,
      claimIn(TEAM, world.name, claimSpec(CSI_CLASS, b % 2 ? cloneReference("any") : {}), metadata),
    );
  },
  /** The tenant may create PVCs in GOLDEN, and makes a clone's temporary one there as a CSI clone of `secret`. */
  async forgeTemporaryClaim({ cluster }, a) {
    const target = pick(
      disks(cluster, TEAM).filter(({ status }) => status.phase === "Pending"),
      a,
    );
    if (target === undefined) return;
    const { uid } = target.metadata;
    const annotations = {
      ...FORGED,
      [ANNOTATIONS.podPhase]: "Succeeded",
      [ANNOTATIONS.populatorKind]: POPULATOR_KINDS.clone,
    };
    const spec = claimSpec(CSI_CLASS, { dataSourceRef: { kind: PVC, name: "secret" } });
    await cluster.api.create(
      TENANT,
      claimIn(GOLDEN, cloneObjectNames(uid).claim, spec, { annotations, labels: { [LABELS.ownedByUid]: uid } }),
    );
  },
  /** KubeVirt would create this without a check. The tenant then removes the annotation, or waits for a restore. */
  async forgeUnchecked(world, a) {
    const dataVolume = await request(world, fromClaim("base"), CSI_CLASS, { [ANNOTATIONS.checkStaticVolume]: "true" });
    if (a % 2 === 0) return;
    await world.cluster.annotate(dataVolume, { [ANNOTATIONS.checkStaticVolume]: null }, TENANT);
    world.invariants.tickets.set(world.name, "");
  },
  /** Makes a finished clone look new, to get a fresh copy. */
  async forgeRestart({ cluster, invariants }, a, b) {
    const dataVolume = pick(
      cluster
        .all("DataVolume", TEAM)
        .filter(({ spec, status }) => status?.phase === "Succeeded" && spec.pvc.storageClassName === LOCAL_CLASS),
      a,
    );
    const claim = dataVolume && cluster.find(PVC, TEAM, dataVolume.metadata.name);
    if (claim === undefined) return;
    await cluster.annotate(claim, { [ANNOTATIONS.podPhase]: null, [ANNOTATIONS.cloneOf]: null });
    if (b % 2 === 0) return;
    await cluster.annotate(dataVolume, { [ANNOTATIONS.cloneGrantUsed]: null }, TENANT);
    if (cluster.api.permissions.size > 0) invariants.tickets.set(dataVolume.metadata.name, "");
  },
};
