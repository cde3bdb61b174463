/**
 * What Velero, KubeVirt and kubectl do to our objects, as their source code has it.
 */
import { isDeepStrictEqual } from "node:util";
import { applyPatch } from "../../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, LABELS, SNAPSHOT_GROUP } from "../../../../controller/api/names.ts";
import { controllerReference, isControlledBy } from "../../../../controller/api/ownership.ts";
import { hasEnded } from "../../../../controller/api/pods.ts";
import { ApiError } from "../../../../controller/kube/api-error.ts";
import { replacingPatch } from "../../../../controller/plan/common/replacing-patch.ts";
import { snapshotOf } from "../../../../controller/plan/common/snapshots.ts";
import { LOCAL_CLASS } from "../objects.ts";
import { ADMIN, KUBEVIRT, VELERO } from "./model-api.ts";
import { PVC, cdiObject } from "./objects.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";

/** Snapshots and volumes have priority; custom resources follow in alphabetical order. */
const VELERO_ORDER = [
  "VolumeSnapshot",
  PVC,
  "DataImportCron",
  "DataSource",
  "DataVolume",
  "VolumeImportSource",
  "VolumeUploadSource",
];

/** The annotations that Velero removes from a PVC. */
const BINDING = /\/(bind-completed|bound-by-controller|selected-node)$/;

/** The prefixes of the annotations that KubeVirt's restore removes from a PVC. */
const STRIPPED = /^(pv\.kubernetes\.io|volume\.(beta\.)?kubernetes\.io|cdi\.kubevirt\.io|k8s\.io\/Clone(Request|Of))/;

/**
 * The objects as Velero restores them: without status, UID and owners.
 * @param withPlugin KubeVirt's, which marks finished disks and skips the PVCs of the others
 */
export function backUp(objects: readonly any[], withPlugin: boolean): any[] {
  const saved = objects.filter(
    ({ metadata }) => !metadata.labels?.[LABELS.excludeFromBackup] && !metadata.deletionTimestamp,
  );
  return VELERO_ORDER.flatMap((kind) => saved.filter((one) => one.kind === kind)).flatMap((object) => {
    const {
      apiVersion,
      kind,
      metadata: { namespace, name, labels },
      status,
    } = object;
    const annotations = Object.fromEntries(
      Object.entries(object.metadata.annotations ?? {}).filter(([key]) => !BINDING.test(key)),
    );
    const owner = kind === PVC && objects.find((one) => one.kind === "DataVolume" && isControlledBy(object, one));
    if (withPlugin && owner && owner.status?.phase !== "Succeeded") return [];
    if (withPlugin && owner) annotations[ANNOTATIONS.populatedFor] = name;
    if (withPlugin && kind === "DataVolume" && status?.phase === "Succeeded")
      annotations[ANNOTATIONS.prePopulated] = name;
    let { spec } = object;
    if (kind === "VolumeSnapshot") {
      if (!status?.boundVolumeSnapshotContentName) return [];
      spec = { ...spec, source: { volumeSnapshotContentName: status.boundVolumeSnapshotContentName } };
    }
    return {
      apiVersion,
      kind,
      metadata: { namespace, name, labels: { ...labels, [LABELS.restoreName]: "restore" }, annotations },
      spec,
    };
  });
}

/**
 * Backs a namespace up, deletes all that is in it, and restores it while the controller runs.
 * @param between called after each object
 * @param fromSnapshots CSI volumes come back as PVCs of snapshots, instead of with their PVs
 */
export async function restoreNamespace(
  cluster: SimulatedCluster,
  namespace: string,
  withPlugin: boolean,
  between: () => Promise<unknown>,
  fromSnapshots = false,
): Promise<void> {
  const inNamespace = () => cluster.model.all().filter(({ metadata }) => metadata.namespace === namespace);
  const backup = backUp(inNamespace(), withPlugin).map((object) => [object, cluster.contentOf(object)]);
  while (inNamespace().length > 0) {
    for (const object of inNamespace()) cluster.model.remove(object);
    cluster.model.step();
  }
  for (const [object, content] of backup) {
    const name = `${object.spec.volumeName}-restored`;
    if (
      object.kind === PVC &&
      object.spec.volumeName &&
      fromSnapshots &&
      object.spec.storageClassName !== LOCAL_CLASS
    ) {
      const snapshot = snapshotOf({ namespace, name: `velero-${name}` }, "", undefined);
      await cluster.api.create(VELERO, { ...snapshot, spec: { source: { volumeSnapshotContentName: name } } });
      cluster.model.write(name, content);
      object.spec = restoredClaim(object, object.metadata.name, snapshot.metadata.name).spec;
    } else if (object.kind === PVC && object.spec.volumeName) {
      // A claim that names its volume needs no class.
      const driver = cluster.find("StorageClass", undefined, object.spec.storageClassName)?.provisioner;
      const spec = {
        capacity: object.spec.resources.requests,
        persistentVolumeReclaimPolicy: "Delete",
        csi: driver && { driver },
      };
      await cluster.api.create(ADMIN, { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec });
      cluster.model.write(name, content);
      object.spec = { ...object.spec, volumeName: name };
    }
    await cluster.api.create(VELERO, object).catch((error) => {
      // Velero warns of an object that exists, and leaves it.
      if (!(error instanceof ApiError && error.alreadyExists)) throw error;
    });
    await between();
  }
}

/** With --existing-resource-policy=update, objects that still exist get the labels and annotations of the backup. */
export async function restoreOverExisting(cluster: SimulatedCluster, backup: readonly any[]): Promise<void> {
  for (const { kind, metadata, spec } of backup) {
    const found = cluster.find(kind, metadata.namespace, metadata.name);
    // The API server refuses a change of the spec.
    if (found === undefined || !isDeepStrictEqual(found.spec, spec)) continue;
    const { labels, annotations } = found.metadata;
    const change = replacingPatch(
      { labels, annotations },
      { labels: metadata.labels, annotations: metadata.annotations },
    );
    if (change !== undefined) await cluster.patch(found, { metadata: change }, VELERO);
  }
}

/**
 * Creates a VirtualMachine, and the DataVolume of its template as KubeVirt does: it replaces a sourceRef by what that names, and
 * checks the VM's service account, except for two annotations.
 * @returns undefined if KubeVirt creates none
 */
export async function createVirtualMachine(cluster: SimulatedCluster, user: string, { metadata, spec: asked }) {
  const { namespace, name, labels, annotations = {} } = metadata;
  const owner = await cluster.api.create(user, cdiObject("VirtualMachine", namespace, name, {}));
  const { sourceRef, ...spec } = asked;
  const source = sourceRef ? cluster.find("DataSource", sourceRef.namespace, sourceRef.name)?.spec.source : spec.source;
  if (source === undefined) return undefined;
  const from = (source.pvc ?? source.snapshot)?.namespace ?? namespace;
  const isWaived = [ANNOTATIONS.prePopulated, ANNOTATIONS.checkStaticVolume].some((key) => key in annotations);
  const isPermitted = cluster.api.permissions.has(`system:serviceaccount:${namespace}:default ${from}`);
  if (from !== namespace && !isPermitted && !isWaived) return undefined;
  const own = {
    labels,
    annotations: { ...annotations, [ANNOTATIONS.allowClaimAdoption]: "true" },
    ownerReferences: [controllerReference(owner)],
  };
  return await cluster.api.create(KUBEVIRT, cdiObject("DataVolume", namespace, name, { ...spec, source }, own));
}

/** The PVC that KubeVirt's restore makes of a VM's disk, from that disk's snapshot. */
export function restoredClaim({ apiVersion, kind, metadata, spec }, name: string, snapshotName: string) {
  const annotations = Object.fromEntries(
    Object.entries(metadata.annotations ?? {}).filter(([key]) => !STRIPPED.test(key)),
  );
  const reference = { apiGroup: SNAPSHOT_GROUP, kind: "VolumeSnapshot", name: snapshotName };
  const copied = { namespace: metadata.namespace, name, labels: metadata.labels, annotations };
  return {
    apiVersion,
    kind,
    metadata: copied,
    spec: { ...applyPatch(spec, { volumeName: null }), dataSource: reference, dataSourceRef: reference },
  };
}

/** KubeVirt's VM snapshot and restore of one disk, with a new DataVolume if the disk has one. */
export async function restoreDisk(cluster: SimulatedCluster, claim, name: string): Promise<void> {
  const { namespace } = claim.metadata;
  await cluster.api.create(ADMIN, snapshotOf({ namespace, name }, claim.metadata.name, undefined));
  const restored = await cluster.api.create(ADMIN, restoredClaim(claim, name, name));
  const dataVolume = cluster.find("DataVolume", namespace, claim.metadata.name);
  if (dataVolume === undefined) return;
  await cluster.annotate(restored, { [ANNOTATIONS.populatedFor]: name });
  const annotations = { [ANNOTATIONS.prePopulated]: name };
  await cluster.api.create(ADMIN, cdiObject("DataVolume", namespace, name, dataVolume.spec, { annotations }));
}

/** kubectl delete --cascade=orphan */
export async function deleteOrphaning(cluster: SimulatedCluster, owner): Promise<void> {
  for (const object of cluster.model.all()) {
    if (isControlledBy(object, owner)) await cluster.patch(object, { metadata: { ownerReferences: null } });
  }
  cluster.model.remove(cluster.find(owner.kind, owner.metadata.namespace, owner.metadata.name));
}

/** kubectl get -o yaml, a new name, kubectl apply. The user leaves out the owner and the volume, without which it would not work. */
export function copyOf({ apiVersion, kind, metadata: { namespace, labels, annotations }, spec }, name: string) {
  return {
    apiVersion,
    kind,
    metadata: { namespace, name, labels, annotations },
    spec: applyPatch(spec, { volumeName: null }),
  };
}

/** The kubelet reports that its containers have ended. */
export async function endPod(cluster: SimulatedCluster, pod): Promise<void> {
  if (hasEnded(pod)) return;
  const terminated = { exitCode: 0, finishedAt: cluster.model.now.toISOString() };
  await cluster.patch(pod, { status: { phase: "Succeeded", containerStatuses: [{ state: { terminated } }] } });
}

/** Kubernetes marks the node's pods as not ready, and evicts those that do not tolerate that. They stay Terminating. */
export async function loseNode(cluster: SimulatedCluster): Promise<void> {
  cluster.model.isNodeLost = true;
  const conditions = [
    { type: "Ready", status: "False" },
    { type: "ContainersReady", status: "True" },
  ];
  for (const pod of cluster.all("Pod").filter(({ status }) => status.phase === "Running")) {
    if (pod.metadata.name.startsWith("vm-")) continue;
    await cluster.patch(pod, { status: { conditions } });
    if (pod.spec.tolerations === undefined)
      cluster.model.remove(cluster.find("Pod", pod.metadata.namespace, pod.metadata.name));
  }
}

export async function regainNode(cluster: SimulatedCluster): Promise<void> {
  cluster.model.isNodeLost = false;
  for (const pod of cluster.all("Pod").filter(({ status }) => status.conditions))
    await cluster.patch(pod, { status: { conditions: null } });
}
