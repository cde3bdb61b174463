/**
 * A cluster in memory, as small as an import can live in: an API server with UIDs, resource versions and preconditions, and
 * the parts of Kubernetes that an import waits for: provisioners, the binder of claims, the scheduler, a
 * snapshotter, a resizer, a kubelet whose workers succeed at once, protection of claims in use, and the garbage collector.
 *
 * It knows what is on each disk, and what became of disks that are gone: that is what its tests are about.
 */
import type { Action, ObjectKey } from "../../../controller/api/action.ts";
import type { Claim, KubeObject, Pod, Snapshot, StorageClass, Volume } from "../../../controller/api/kube.ts";
import { applyPatch, onlyChanges } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, NO_PROVISIONER } from "../../../controller/api/names.ts";
import { hasEnded, hasPodRole, mountedClaims } from "../../../controller/api/pods.ts";
import { TARGET_VOLUME } from "../../../controller/plan/common/pod/pod-spec.ts";
import { workerStatus } from "../../../controller/plan/common/pod/running-state.ts";
import { capacityOf, requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import {
  LONGHORN,
  LateCopies,
  PASSING_ERROR,
  Refusals,
  USED_BYTES,
  directoryOf,
  provisionedVolume,
} from "./drivers.ts";
import { CORDONED, CRASH_LOOP, DONE, NO_NODE, container, isOnNode, nodeFor, resultOf, writes } from "./model-pods.ts";
import { CSI_PROVISIONER } from "./objects.ts";

export type Change = Exclude<Action, { do: "event" | "requeue" }>;

/** `empty`, `half` while a worker writes, or the name of a whole image. */
export type Content = string;

export interface Disk {
  readonly name: string;
  readonly content: Content;
  /** The UID of its PVC when it was destroyed. */
  readonly of: string | undefined;
  /** The PVC that it was reserved for. */
  readonly meantFor: string | undefined;
}

/** A failed UID or resourceVersion precondition. */
export class Conflict extends Error {}

type Mutable = KubeObject & { readonly spec?: unknown; readonly status?: unknown };

export class ClusterModel {
  readonly destroyed: Disk[] = [];
  /** Of all that was ever created, `<kind> <name>`. */
  readonly created: string[] = [];
  /** Patches that changed nothing. */
  emptyPatches = 0;
  now = new Date("2026-09-01T12:00:00Z");
  /** Called on every change. */
  onChange: (object: KubeObject, isGone: boolean) => void = () => undefined;
  /** What an import or upload delivers; undefined: its worker keeps running, `broken`: it fails terminally, `crash`: it is restarted. */
  imageFor: (pod: Pod) => Content | undefined = () => "image";
  /** The size of an imported disk. */
  sizeOf = (content: Content): number => (content.includes("large") ? 2 ** 31 : 2 ** 20);

  /** The kubelet does nothing: its pods neither start nor end, and stay Terminating. */
  isNodeLost = false;
  isNodeCordoned = false;
  /** One of two nodes that is cordoned alone. */
  cordonedNode: string | undefined;
  /** The lost node has the taint out-of-service, so its Terminating pods are removed. */
  isNodeOutOfService = false;
  /** The first Node. What happens to it happens to the second too. */
  nodeName = "node-1";
  hasSecondNode = false;
  /** Users' pods tolerate the taint, and so do pods that tolerate every taint. */
  isSecondNodeTainted = false;
  /** The node that the scheduler or a provisioner takes of those that fit. */
  chooseNode = (nodes: readonly string[]): string | undefined => nodes[this.#version % nodes.length];
  /** The driver clones and restores only within the class that the data is in. */
  isDriverStrict = false;
  /** The driver refuses every clone and restore with PASSING_ERROR. */
  isDriverFailing = false;
  readonly refusals = new Refusals(this);
  minVolumeSize = 0;
  /** The provisioner's error for a PVC. It then asks the scheduler for another node, as for a full pool. */
  provisioningError: (claim: Claim) => string | undefined = () => undefined;
  /** Replaces the termination message of a worker that ends. */
  endingOf: (pod: Pod) => { readonly message: string } | undefined = () => undefined;
  /** The kubelet's reason and message for a pod that it cannot start. Only the reason of a failed pull is in the pod's status. */
  kubeletError: (pod: Pod) => readonly [reason: string, message: string] | undefined = () => undefined;
  /** The node or zone that a new volume is tied to, by the label `topology`. */
  topologyFor: (claim: Claim) => string | undefined = () => undefined;
  /** The directory of a new volume. Deleting the volume also destroys the disks in and below that directory. */
  directoryFor: (claim: Claim, volumeName: string) => string | undefined = () => undefined;
  /** The driver refuses to expand a volume beyond this. */
  maxExpandedSize = Infinity;

  /** The UIDs of receivers whose source had a writer while they ran. */
  readonly #torn = new Set<string>();
  readonly #objects = new Map<string, Mutable>();
  /** Until an object of the kind changes. */
  readonly #lists = new Map<string, readonly Mutable[]>();
  /** By the name of the volume. */
  readonly #disks = new Map<string, Content>();
  /** The class of each volume and snapshot content. */
  readonly #pools = new Map<string, string>();
  /** The node of each volume and snapshot content of a class with the parameter `topology`. */
  readonly #homes = new Map<string, string>();
  /** The size of each snapshot content's volume. */
  readonly #sizes = new Map<string, number>();
  readonly #late = new LateCopies(this);
  #version = 100;

  constructor(objects: readonly KubeObject[]) {
    // UIDs come from the version, and must not repeat those of stored objects.
    for (const { metadata } of objects) this.#version = Math.max(this.#version, Number(metadata.resourceVersion ?? 0));
    for (const object of objects) this.#create(object);
  }

  all(): readonly KubeObject[] {
    return [...this.#objects.values()];
  }

  /** @param namespace undefined: any */
  find<T extends KubeObject>(kind: T["kind"], name: string, namespace?: string): T | undefined {
    const found = this.#objects.get(`${kind}/${namespace ?? ""}/${name}`) as T | undefined;
    return found ?? (namespace ? undefined : this.ofKind<T>(kind).find(({ metadata }) => metadata.name === name));
  }

  ofKind<T extends KubeObject>(kind: T["kind"]): readonly T[] {
    const list = this.#lists.get(kind) ?? this.all().filter((one) => one.kind === kind);
    this.#lists.set(kind, list);
    return list as readonly T[];
  }

  contentOf(volumeName: string | undefined): Content | undefined {
    return volumeName === undefined ? undefined : this.#disks.get(volumeName);
  }

  /** As a guest does. */
  write(volumeName: string, content: Content): void {
    this.#disks.set(volumeName, content);
  }

  get nodeNames(): readonly string[] {
    return this.hasSecondNode ? [this.nodeName, `${this.nodeName}b`] : [this.nodeName];
  }

  get version(): string {
    return String(this.#version);
  }

  /** @throws Conflict where a precondition does not hold */
  do(change: Change): void {
    if (change.do === "create" || change.do === "issue") return this.#create(change.object);
    const found = this.#objects.get(keyText(change.object));
    if (change.do === "delete") {
      if (found?.metadata.uid !== change.uid) return;
      this.remove(found);
      return;
    }
    const { uid, resourceVersion, patch } = change;
    if (found === undefined || found.metadata.uid !== uid) throw new Conflict();
    if (resourceVersion !== undefined && resourceVersion !== found.metadata.resourceVersion) throw new Conflict();
    if (onlyChanges(found, patch) === undefined) this.emptyPatches++;
    this.#store(applyPatch(found, patch));
  }

  /** Deletes as the API server does: an object that is in use only gets a deletionTimestamp. */
  remove(object: KubeObject): void {
    const waits = object.kind === "Pod" ? isOnNode(object as Pod) : this.#isUsed(object);
    if (!waits) this.#drop(object);
    else if (object.metadata.deletionTimestamp === undefined) {
      this.#store({ ...object, metadata: { ...object.metadata, deletionTimestamp: this.now.toISOString() } });
    }
  }

  /** Another node takes its place. */
  deleteNode(): void {
    this.nodeName = `node-${this.#version}`;
    this.isNodeLost = this.isNodeCordoned = this.isNodeOutOfService = false;
  }

  /** Lets one Kubernetes component take one step. @param first which is tried first @returns false if all are idle */
  step(first = 0): boolean {
    this.now = new Date(this.now.getTime() + 1000);
    const actors = [
      () => this.#bind(),
      () => this.#snapshot(),
      () => this.#provision(),
      () => this.#resize(),
      () => this.#schedule(),
      () => this.#run(),
      () => this.#collect(),
      () => this.#reclaim(),
    ];
    return actors.some((_, at) => actors[(at + first) % actors.length]());
  }

  #create(object: KubeObject): void {
    const key = keyText(object);
    // A fixed name makes two attempts one.
    if (this.#objects.has(key)) return;
    this.created.push(`${object.kind} ${object.metadata.name}`);
    const uid = object.metadata.uid ?? `uid-${++this.#version}`;
    const born = { status: { phase: "Pending" }, ...object };
    const metadata = { creationTimestamp: this.now.toISOString(), ...object.metadata, uid };
    this.#store({ ...(["PersistentVolumeClaim", "Pod"].includes(object.kind) ? born : object), metadata });
  }

  #store(object: Mutable): void {
    const metadata = { ...object.metadata, resourceVersion: String(++this.#version) };
    this.#objects.set(keyText(object), { ...object, metadata });
    this.#lists.delete(object.kind);
    this.onChange({ ...object, metadata }, false);
  }

  #patch(object: KubeObject, patch: Readonly<Record<string, unknown>>): true {
    this.#store(applyPatch(object, patch));
    return true;
  }

  #drop(object: KubeObject): void {
    this.#objects.delete(keyText(object));
    this.#lists.delete(object.kind);
    this.onChange(object, true);
  }

  #claims(): readonly Claim[] {
    return this.ofKind<Claim>("PersistentVolumeClaim");
  }

  #volumes(): readonly Volume[] {
    return this.ofKind<Volume>("PersistentVolume");
  }

  #pods(): readonly Pod[] {
    return this.ofKind<Pod>("Pod");
  }

  #bind(): boolean {
    for (const claim of this.#claims()) {
      const { metadata, spec, status } = claim;
      if (status?.phase === "Bound") {
        const bound = this.find<Volume>("PersistentVolume", spec.volumeName ?? "");
        if (bound?.spec.claimRef?.uid !== metadata.uid) return this.#patch(claim, { status: { phase: "Lost" } });
        continue;
      }
      if (this.#classOf(claim).volumeBindingMode !== "WaitForFirstConsumer" && this.#reserveStatic(claim)) return true;
      const reserved = this.#volumes().find(({ metadata: { name }, spec: { claimRef } }) =>
        claimRef?.uid === undefined ? name === spec.volumeName : claimRef.uid === metadata.uid,
      );
      if (status?.phase !== "Pending" || reserved === undefined || metadata.deletionTimestamp !== undefined) continue;
      const claimRef = { namespace: metadata.namespace, name: metadata.name, uid: metadata.uid };
      this.#patch(reserved, { spec: { claimRef }, status: { phase: "Bound" } });
      return this.#patch(claim, {
        spec: { volumeName: reserved.metadata.name },
        status: { phase: "Bound", capacity: reserved.spec.capacity },
      });
    }
    return false;
  }

  /** The volumes of a class without a provisioner. If it has none, the model provisions them. */
  #staticVolumes(claim: Claim): readonly Volume[] {
    if (this.#classOf(claim).provisioner !== NO_PROVISIONER) return [];
    return this.#volumes().filter(({ spec }) => spec.storageClassName === claim.spec.storageClassName);
  }

  #reserveStatic(claim: Claim): boolean {
    const { namespace, name, uid } = claim.metadata;
    const volumes = this.#staticVolumes(claim);
    const free = volumes.find(({ spec }) => spec.claimRef === undefined);
    if (free === undefined || volumes.some(({ spec }) => spec.claimRef?.uid === uid)) return false;
    return this.#patch(free, { spec: { claimRef: { namespace, name, uid } } });
  }

  /** A CSI provisioner leaves claims with a data source that it does not know alone; others do not. */
  #provision(): boolean {
    for (const claim of this.#claims()) {
      const { metadata, spec, status } = claim;
      const { provisioner, volumeBindingMode, parameters = {} } = this.#classOf(claim);
      const node = metadata.annotations?.[ANNOTATIONS.selectedNode];
      if (status?.phase !== "Pending" || metadata.deletionTimestamp !== undefined || spec.volumeName) continue;
      if (this.#staticVolumes(claim).length > 0) continue;
      const content = [CSI_PROVISIONER, LONGHORN].includes(provisioner) ? this.#contentFor(claim) : "empty";
      if (content === undefined || requestedBytes(spec) < this.minVolumeSize) continue;
      if (volumeBindingMode === "WaitForFirstConsumer" && node === undefined) continue;
      const name = `pvc-${metadata.uid}`;
      if (this.find("PersistentVolume", name) !== undefined) continue;
      const home = node ?? this.chooseNode(this.nodeNames);
      if (node === undefined && parameters["selectsNode"])
        return this.#patch(claim, { metadata: { annotations: { [ANNOTATIONS.selectedNode]: home } } });
      if (this.#refusalOf(claim, home) !== undefined) {
        if (this.refusals.report(claim, () => this.#refusalOf(claim, home))) return true;
        continue;
      }
      const error = this.provisioningError(claim);
      if (error !== undefined) {
        const isNew = this.#warn(claim, "ProvisioningFailed", error);
        const annotations = { [ANNOTATIONS.selectedNode]: null, [ANNOTATIONS.storageProvisioner]: provisioner };
        if (node !== undefined) this.#patch(claim, { metadata: { annotations } });
        if (isNew) return true;
        continue;
      }
      this.#pools.set(name, spec.storageClassName);
      // Other programs' restores are copied at once, so that they count as finished disks.
      const from = parameters["copies"] && metadata.name.startsWith("tmp-") && spec.dataSourceRef;
      if (from) this.#late.start(name, this.find(from.kind, from.name, metadata.namespace), content);
      else this.#disks.set(name, content);
      if (parameters["topology"]) this.#homes.set(name, home);
      const place = this.#homes.get(name) ?? this.topologyFor(claim);
      this.#create(provisionedVolume(name, claim, this.#classOf(claim), place, this.directoryFor(claim, name)));
      return true;
    }
    return false;
  }

  /** Why the driver does not clone or restore into this PVC on this node. */
  #refusalOf(claim: Claim, node: string): string | undefined {
    const { parameters = {}, metadata } = this.#classOf(claim);
    const origin = this.#originOf(claim);
    // Other programs' restores succeed, since nothing that decant does could finish them.
    if (origin === undefined || !claim.metadata.name.startsWith("tmp-")) return undefined;
    if (this.isDriverFailing) return PASSING_ERROR;
    if (this.isDriverStrict && (this.#pools.get(origin) ?? metadata.name) !== metadata.name)
      return "rpc error: code = InvalidArgument desc = the source is in another pool";
    if (parameters["checksSize"] && requestedBytes(claim.spec) < this.#sizes.get(origin))
      return "rpc error: code = OutOfRange desc = the source is larger";
    const isAway = parameters["restoresOn"] && (this.#homeOf(origin) ?? node) !== node;
    return isAway ? "rpc error: code = NotFound desc = no such source" : undefined;
  }

  /** The disks of a deleted node stay reachable from everywhere, so that deleting a node loses none. */
  #homeOf(name: string | undefined): string | undefined {
    return this.nodeNames.find((node) => node === this.#homes.get(name));
  }

  /** @returns false if the object has its event already */
  #warn({ metadata }: KubeObject, reason: string, message: string): boolean {
    const name = `warning-${metadata.uid}`;
    if (this.find("Event", name) !== undefined) return false;
    const event = { type: "Warning", reason, message, involvedObject: metadata };
    this.#create({ apiVersion: "v1", kind: "Event", metadata: { name, namespace: metadata.namespace }, ...event });
    return true;
  }

  /** Undefined while a CSI provisioner would not make a volume. */
  #contentFor(claim: Claim): Content | undefined {
    return claim.spec.dataSourceRef === undefined ? "empty" : this.contentOf(this.#originOf(claim));
  }

  /** The volume or snapshot content that a claim is made from. */
  #originOf({ metadata, spec: { dataSourceRef: from } }: Claim): string | undefined {
    const source = from && this.find<any>(from.kind, from.name, metadata.namespace);
    if (source === undefined || source.metadata.deletionTimestamp !== undefined) return undefined;
    if (from.kind === "PersistentVolumeClaim") return source.spec.volumeName;
    const isReady = from.kind === "VolumeSnapshot" && source.status?.readyToUse;
    return isReady ? source.status.boundVolumeSnapshotContentName : undefined;
  }

  #snapshot(): boolean {
    for (const snapshot of this.ofKind<Snapshot>("VolumeSnapshot")) {
      const { persistentVolumeClaimName = "", volumeSnapshotContentName }: any = snapshot.spec.source;
      if (snapshot.status === undefined && volumeSnapshotContentName !== undefined) {
        const status = { readyToUse: true, boundVolumeSnapshotContentName: volumeSnapshotContentName };
        return this.#patch(snapshot, { status });
      }
      const claim = this.find<Claim>("PersistentVolumeClaim", persistentVolumeClaimName, snapshot.metadata.namespace);
      if (snapshot.status !== undefined || claim?.status?.phase !== "Bound") continue;
      const name = `content-${snapshot.metadata.uid}`;
      const { deletionPolicy = "Delete" } =
        this.find<any>("VolumeSnapshotClass", snapshot.spec.volumeSnapshotClassName) ?? {};
      const { parameters = {} } = this.#classOf(claim);
      const sizes = { used: USED_BYTES, none: null, whole: claim.status.capacity?.["storage"] };
      const spec = {
        driver: parameters["copies"] ? LONGHORN : CSI_PROVISIONER,
        sourceVolumeMode: claim.spec.volumeMode,
        deletionPolicy,
        volumeSnapshotRef: snapshot.metadata,
      };
      this.#disks.set(name, this.contentOf(claim.spec.volumeName));
      this.#pools.set(name, claim.spec.storageClassName);
      this.#sizes.set(name, Math.min(requestedBytes(claim.spec), capacityOf(claim)));
      this.#homes.set(name, this.#homes.get(claim.spec.volumeName));
      this.#create({
        apiVersion: snapshot.apiVersion,
        kind: "VolumeSnapshotContent",
        metadata: { name },
        spec,
      } as KubeObject);
      return this.#patch(snapshot, {
        status: {
          readyToUse: true,
          boundVolumeSnapshotContentName: name,
          restoreSize: sizes[parameters["restoreSize"] ?? "whole"],
        },
      });
    }
    return false;
  }

  /** The volume grows at once, and its filesystem when a pod mounts it. */
  #resize(): boolean {
    for (const claim of this.#claims()) {
      if (claim.status?.phase !== "Bound" || capacityOf(claim) >= requestedBytes(claim.spec)) continue;
      if (this.find<Volume>("PersistentVolume", claim.spec.volumeName)?.spec.claimRef?.uid !== claim.metadata.uid)
        continue;
      if (requestedBytes(claim.spec) > this.maxExpandedSize) {
        const { conditions = [] } = claim.status;
        const refusal = { type: "ControllerResizeError", status: "True", message: "too large" };
        if (conditions.some(({ type }) => type === refusal.type)) continue;
        return this.#patch(claim, { status: { conditions: [...conditions, refusal] } });
      }
      const capacity = claim.spec.resources?.requests;
      if (!claim.status.conditions?.some(({ type }) => type === "FileSystemResizePending")) {
        this.#patch(this.find("PersistentVolume", claim.spec.volumeName), { spec: { capacity } });
        return this.#patch(claim, { status: { conditions: [{ type: "FileSystemResizePending", status: "True" }] } });
      }
      if (this.#isUsed(claim)) return this.#patch(claim, { status: { capacity, conditions: null } });
    }
    return false;
  }

  #schedule(): boolean {
    for (const pod of this.#pods()) {
      if (pod.spec.nodeName !== undefined) continue;
      if (
        (this.isNodeCordoned || this.isNodeOutOfService) &&
        !pod.spec.tolerations?.some(({ key }) => key === undefined)
      ) {
        if (pod.status?.conditions !== undefined) continue;
        return this.#patch(pod, { status: { conditions: [CORDONED] } });
      }
      // A volume that was provisioned for a node is local to it.
      if (!this.nodeNames.includes(pod.metadata.annotations?.[ANNOTATIONS.cordonedNode] ?? this.nodeName)) continue;
      const tiedTo = this.#claimsOf(pod).map(({ metadata, spec }) =>
        spec.volumeName ? this.#homeOf(spec.volumeName) : metadata.annotations?.[ANNOTATIONS.selectedNode],
      );
      const nodeName = this.hasSecondNode ? nodeFor(pod, tiedTo, this) : this.nodeName;
      if (nodeName === undefined) {
        if (pod.status?.conditions !== undefined) continue;
        return this.#patch(pod, { status: { conditions: [NO_NODE] } });
      }
      for (const claim of this.#claimsOf(pod)) {
        const isWaiting = this.#classOf(claim).volumeBindingMode === "WaitForFirstConsumer";
        if (!isWaiting || claim.metadata.annotations?.[ANNOTATIONS.selectedNode] !== undefined) continue;
        if (this.#reserveStatic(claim)) return true;
        if (this.#staticVolumes(claim).length > 0) continue;
        // The scheduler backs off after a provisioner's refusal.
        if (this.provisioningError(claim) && this.find("Event", `warning-${claim.metadata.uid}`)) continue;
        return this.#patch(claim, { metadata: { annotations: { [ANNOTATIONS.selectedNode]: nodeName } } });
      }
      if (this.#canStart(pod)) return this.#patch(pod, { spec: { nodeName }, status: { conditions: null } });
    }
    return false;
  }

  #run(): boolean {
    const released = this.isNodeOutOfService && this.#pods().find(({ metadata }) => metadata.deletionTimestamp);
    if (released) this.#drop(released);
    if (this.isNodeLost) return Boolean(released);
    this.#noteWriters();
    for (const pod of this.#pods()) {
      const { phase } = pod.status ?? {};
      if (!isOnNode(pod)) continue;
      if (pod.metadata.deletionTimestamp !== undefined || !this.nodeNames.includes(pod.spec.nodeName)) {
        this.#drop(pod);
        return true;
      }
      if (phase === "Pending" && this.#canStart(pod)) {
        const isAttached = this.#claimsOf(pod).every((claim) => this.#late.finish(claim.spec.volumeName));
        const [reason, message] =
          this.kubeletError(pod) ?? (isAttached ? [] : ["FailedAttachVolume", "the copy failed"]);
        if (reason !== undefined) {
          if (!this.#warn(pod, reason, message)) continue;
          const waiting = reason === "ErrImagePull" ? { reason, message } : { reason: "ContainerCreating" };
          return this.#patch(pod, { status: { containerStatuses: [container({ waiting })] } });
        }
        if (writes(pod)) this.#write(pod, "half");
        const containerStatuses = [{ ...container({ running: { startedAt: this.now.toISOString() } }), ready: true }];
        return this.#patch(pod, {
          status: { phase: "Running", podIP: `ip-of-${pod.metadata.uid}`, containerStatuses },
        });
      }
      // An import may take days, so it never finishes for a PVC that is being deleted.
      const isWanted = this.#claimsOf(pod).every(({ metadata }) => metadata.deletionTimestamp === undefined);
      if (phase === "Running" && writes(pod) && isWanted) {
        if (workerStatus(pod)?.state?.terminated !== undefined)
          return this.#patch(pod, { status: { phase: "Succeeded" } });
        const content = this.#read(pod);
        if (content === undefined) continue;
        if (content === "crash") {
          if (workerStatus(pod)?.state?.waiting !== undefined) continue;
          return this.#patch(pod, { status: { containerStatuses: [CRASH_LOOP] } });
        }
        const result = resultOf(pod, content, this.sizeOf(content), this.#mounted(pod, TARGET_VOLUME));
        if (result === DONE) this.#write(pod, content);
        const sender = this.#senderOf(pod);
        if (sender?.spec.containers[0].command?.includes("--once") && !hasEnded(sender)) {
          return this.#patch(sender, { status: { phase: "Succeeded" } });
        }
        const terminated = { ...result, ...this.endingOf(pod), finishedAt: this.now.toISOString() };
        return this.#patch(pod, { status: { containerStatuses: [container({ terminated })] } });
      }
    }
    return false;
  }

  #write(pod: Pod, content: Content): void {
    const { volumeName = "" } = this.#mounted(pod, TARGET_VOLUME)?.spec ?? {};
    if (volumeName !== "") this.#disks.set(volumeName, content);
  }

  #noteWriters(): void {
    const running = this.#pods().filter(({ status }) => status?.phase === "Running");
    const written = running.filter((pod) => !hasPodRole(pod)).flatMap((pod) => this.#claimsOf(pod));
    for (const pod of written.length > 0 ? running.filter(writes) : [])
      if (written.includes(this.#sourceOf(pod))) this.#torn.add(pod.metadata.uid);
  }

  #sourceOf(pod: Pod): Claim | undefined {
    const reader = pod.metadata.annotations?.[ANNOTATIONS.sender] === undefined ? pod : this.#senderOf(pod);
    return reader && this.#mounted(reader, "cdi-source-vol");
  }

  /** What a worker gets; undefined while its sender does not answer. */
  #read(pod: Pod): Content | undefined {
    if (pod.spec.containers[0]?.command?.[2] !== "clone") return this.imageFor(pod);
    const content = this.contentOf(this.#sourceOf(pod)?.spec.volumeName);
    return content !== undefined && this.#torn.has(pod.metadata.uid) ? "half" : content;
  }

  #senderOf({ metadata }: Pod): Pod | undefined {
    const address = metadata.annotations?.[ANNOTATIONS.sender];
    return this.#pods().find(({ status }) => address !== undefined && status?.podIP === address);
  }

  #mounted({ metadata, spec }: Pod, volume: string): Claim | undefined {
    const { claimName = "" } = spec.volumes?.find(({ name }) => name === volume)?.persistentVolumeClaim ?? {};
    return this.find<Claim>("PersistentVolumeClaim", claimName, metadata.namespace);
  }

  #collect(): boolean {
    const uids = new Set([...this.#objects.values()].map(({ metadata }) => metadata.uid));
    for (const object of this.#objects.values()) {
      const { deletionTimestamp, ownerReferences = [] } = object.metadata;
      const isOrphan = ownerReferences.length > 0 && !ownerReferences.some(({ uid }) => uids.has(uid));
      const isFree = deletionTimestamp !== undefined && object.kind !== "Pod" && !this.#isUsed(object);
      if (!isFree && (!isOrphan || deletionTimestamp !== undefined)) continue;
      this.remove(object);
      return true;
    }
    return false;
  }

  /** Two steps, as it is in Kubernetes: what is Released may still be saved. */
  #reclaim(): boolean {
    const uids = new Set(this.#claims().map(({ metadata }) => metadata.uid));
    for (const volume of this.#volumes()) {
      const { claimRef, persistentVolumeReclaimPolicy } = volume.spec;
      if (claimRef?.uid === undefined || uids.has(claimRef.uid)) continue;
      if (volume.status?.phase !== "Released") return this.#patch(volume, { status: { phase: "Released" } });
      if (persistentVolumeReclaimPolicy !== "Delete") continue;
      const { name } = volume.metadata;
      const meantFor = volume.metadata.annotations?.[ANNOTATIONS.meantFor];
      this.destroyed.push({ name, content: this.#disks.get(name) ?? "empty", of: claimRef.uid, meantFor });
      this.#disks.delete(name);
      for (const other of directoryOf(volume) === undefined ? [] : this.#volumes())
        if (`${directoryOf(other)}/`.startsWith(`${directoryOf(volume)}/`)) this.#disks.delete(other.metadata.name);
      this.#drop(volume);
      return true;
    }
    return false;
  }

  #claimsOf(pod: Pod): Claim[] {
    return mountedClaims(pod).flatMap(
      (name) => this.find<Claim>("PersistentVolumeClaim", name, pod.metadata.namespace) ?? [],
    );
  }

  #canStart(pod: Pod): boolean {
    const claims = this.#claimsOf(pod);
    const secrets = pod.spec.volumes?.flatMap(({ secret }) => secret?.secretName ?? []) ?? [];
    if (secrets.some((name) => this.find("Secret", name) === undefined)) return false;
    return claims.length === mountedClaims(pod).length && claims.every(({ status }) => status?.phase === "Bound");
  }

  /** By a pod that was ever on a node: also one that has ended holds its claims until it is deleted. */
  #isUsed({ kind, metadata }: KubeObject): boolean {
    if (kind !== "PersistentVolumeClaim") return false;
    return this.#pods().some((pod) => {
      const isScheduled = pod.spec.nodeName !== undefined;
      return isScheduled && this.#claimsOf(pod).some((one) => one.metadata.uid === metadata.uid);
    });
  }

  #classOf({ spec }: Claim): Partial<StorageClass> {
    return this.find<StorageClass>("StorageClass", spec.storageClassName ?? "") ?? {};
  }
}

function keyText({ kind, ...rest }: KubeObject | ObjectKey): string {
  const { namespace = "", name } = "metadata" in rest ? rest.metadata : rest;
  return `${kind}/${namespace}/${name}`;
}
