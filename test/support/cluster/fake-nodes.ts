/**
 * Fakes of the Kubernetes components that an import needs around a FakeApiServer: PV binder, provisioner, PVC protection,
 * garbage collector and a scripted kubelet. They run in a fixed order after every change.
 * It also records which PVs hold a disk, and which of those were destroyed.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Claim, OwnerReference, Pod } from "../../../controller/api/kube.ts";
import { mountedClaims } from "../../../controller/api/pods.ts";
import type { FakeApiServer, Stored } from "./fake-api-server.ts";
import { provisionedVolume } from "./provisioned-volume.ts";

export interface FakeNodesOptions {
  /** False keeps pods in ContainerCreating. */
  readonly startsPods?: () => boolean;
  /** The termination message and exit code of the next run of a worker; undefined: it goes on running. */
  readonly endOf?: (pod: Stored) => { readonly exitCode: number; readonly message: string } | undefined;
  /** One thing at a time, each when the controller has nothing more to say to the one before. */
  readonly oneStepAtATime?: boolean;
}

const GOOD_END = { exitCode: 0, message: JSON.stringify({ preallocationApplied: false, message: "Import Complete" }) };
const NODE = "node-1";
const PROTECTION = "kubernetes.io/pvc-protection";
/** Event loop turns without an API call after which the controller counts as idle. */
const QUIET_TURNS = 100;
const MAX_CALLS = 10_000;

export class FakeNodes {
  /** Names of volumes that hold a whole disk. */
  readonly filled = new Set<string>();
  /** Those of them that were destroyed, with the claim that they were of. */
  readonly destroyed: string[] = [];
  readonly #server: FakeApiServer;
  readonly #endOf: NonNullable<FakeNodesOptions["endOf"]>;
  readonly #startsPods: () => boolean;
  readonly #oneStepAtATime: boolean;
  #isDue = false;
  #changes = 0;

  constructor(server: FakeApiServer, options: FakeNodesOptions = {}) {
    server.load({ apiVersion: "v1", kind: "Node", metadata: { name: NODE } });
    const { startsPods = () => true, endOf = () => GOOD_END, oneStepAtATime = false } = options;
    this.#server = server;
    this.#startsPods = startsPods;
    this.#endOf = endOf;
    this.#oneStepAtATime = oneStepAtATime;
    server.finalizersOf = (kind) => (kind === "PersistentVolumeClaim" ? [PROTECTION] : undefined);
    server.onChange = () => {
      this.#changes++;
      if (!this.#isDue) void this.#act();
    };
  }

  async #act(): Promise<void> {
    this.#isDue = true;
    await (this.#oneStepAtATime ? this.untilQuiet() : nextTurn());
    this.#isDue = false;
    for (const part of this.#parts()) {
      const before = this.#changes;
      part();
      if (this.#oneStepAtATime && this.#changes > before) return;
    }
  }

  /** Waits until the controller makes no more calls. It counts turns, so the speed of the machine does not matter. */
  async untilQuiet(): Promise<void> {
    let calls = -1;
    for (let turns = 0; turns < QUIET_TURNS; turns++) {
      await nextTurn();
      if (this.#server.calls.length === calls) continue;
      calls = this.#server.calls.length;
      if (calls > MAX_CALLS) throw new Error("the controller does not come to rest");
      turns = 0;
    }
  }

  *#parts(): Generator<() => void> {
    const each = (kind: string, act: (object: Stored) => void) => this.#server.all(kind).map((one) => () => act(one));
    yield () => this.#server.all("CustomResourceDefinition").forEach((crd) => this.#serveKind(crd));
    yield () => this.#collectGarbage();
    yield* each("PersistentVolumeClaim", (claim) => this.#unprotect(claim));
    yield* each("PersistentVolume", (volume) => this.#releaseVolume(volume));
    yield* each("PersistentVolumeClaim", (claim) => this.#bindClaim(claim));
    yield* each("Pod", (pod) => this.#runPod(pod));
  }

  #serveKind(crd: Stored): void {
    if (crd["status"] !== undefined) return;
    this.#server.update(crd, { status: { conditions: [{ type: "Established", status: "True" }] } });
  }

  #collectGarbage(): void {
    const objects = ["Pod", "PersistentVolumeClaim", "VolumeImportSource", "DataVolume"].flatMap((kind) => {
      return this.#server.all(kind);
    });
    const uids = new Set(objects.map(({ metadata }) => metadata.uid));
    for (const object of objects) {
      const owners: readonly OwnerReference[] = object.metadata.ownerReferences ?? [];
      const isOrphan = owners.length > 0 && owners.every(({ uid }) => !uids.has(uid));
      if (isOrphan && object.metadata.deletionTimestamp === undefined) this.#server.delete(object);
    }
  }

  /** PVC protection: a scheduled pod holds its PVCs, even after it has terminated. */
  #unprotect(claim: Stored): void {
    const { name, deletionTimestamp, finalizers = [] } = claim.metadata;
    if (deletionTimestamp === undefined || !finalizers.includes(PROTECTION)) return;
    const isUsed = this.#server.all("Pod").some((pod) => {
      return pod["spec"].nodeName !== undefined && mountedClaims(pod as Pod).includes(name);
    });
    if (!isUsed) this.#finish(claim, PROTECTION);
  }

  #finish(object: Stored, finalizer: string): void {
    const finalizers = object.metadata.finalizers?.filter((one) => one !== finalizer);
    this.#server.patch(object, { metadata: { finalizers } });
  }

  /** A volume whose claim is gone is released, and with the policy Delete destroyed. */
  #releaseVolume(volume: Stored): void {
    const { claimRef, persistentVolumeReclaimPolicy: policy } = volume["spec"] as Spec;
    if (claimRef === undefined) return;
    const claim = this.#server.find("PersistentVolumeClaim", claimRef.name ?? "", claimRef.namespace);
    if (claim !== undefined && claim.metadata.uid === claimRef.uid) return;
    const { name } = volume.metadata;
    if (policy === "Delete") {
      if (this.filled.delete(name)) this.destroyed.push(`${name} of ${claimRef.name}`);
      this.#server.delete(volume);
    } else if (volume["status"]?.phase !== "Released") this.#server.update(volume, { status: { phase: "Released" } });
  }

  #bindClaim(claim: Stored): void {
    const { namespace, name, uid } = claim.metadata;
    const spec = claim["spec"] as Spec;
    if (spec.volumeName !== undefined) {
      const volume = this.#server.find("PersistentVolume", spec.volumeName);
      const isIts = (volume?.["spec"] as Spec | undefined)?.claimRef?.uid === uid;
      if (!isIts && claim["status"].phase === "Bound") this.#server.update(claim, { status: { phase: "Lost" } });
      return;
    }
    const reserved = this.#server.all("PersistentVolume").find((one) => {
      const { claimRef } = one["spec"] as Spec;
      return claimRef?.uid === uid && claimRef?.name === name && claimRef?.namespace === namespace;
    });
    const volume =
      reserved ?? (this.#mayProvision(claim) ? this.#server.create(provisionedVolume(claim as Claim)) : undefined);
    if (volume === undefined) return;
    this.#server.update(volume, { status: { phase: "Bound" } });
    const capacity = (volume["spec"] as Spec).capacity;
    this.#server.update(claim, { spec: { volumeName: volume.metadata.name }, status: { phase: "Bound", capacity } });
  }

  #mayProvision(claim: Stored): boolean {
    const spec = claim["spec"] as Spec;
    if (spec.dataSourceRef !== undefined) return false;
    const storageClass = this.#server.find("StorageClass", spec.storageClassName ?? "");
    if (storageClass === undefined) return false;
    if (storageClass["volumeBindingMode"] !== "WaitForFirstConsumer") return true;
    if (claim.metadata.annotations?.["volume.kubernetes.io/selected-node"] !== undefined) return true;
    return this.#server.all("Pod").some((pod) => mountedClaims(pod as Pod).includes(claim.metadata.name));
  }

  /** Pending, Running, ended: a step for each change that somebody makes. */
  #runPod(pod: Stored): void {
    const { phase, containerStatuses } = pod["status"];
    const claims = mountedClaims(pod as Pod).map((name) =>
      this.#server.find("PersistentVolumeClaim", name, pod.metadata.namespace),
    );
    const restartCount: number = containerStatuses?.[0]?.restartCount ?? 0;
    const status = (state: object, lastState: object = {}) => [{ name: "importer", restartCount, state, lastState }];
    if (phase === "Pending") {
      if (claims.some((claim) => claim?.["status"].phase !== "Bound")) return;
      if (!this.#startsPods()) {
        const waiting = status({ waiting: { reason: "ContainerCreating" } });
        if (containerStatuses === undefined) this.#server.update(pod, { status: { containerStatuses: waiting } });
        return;
      }
      const running = { phase: "Running", containerStatuses: status({ running: {} }) };
      this.#server.update(pod, { spec: { nodeName: NODE }, status: running });
    } else if (phase === "Running") {
      // As a kubelet has it: first the container, then the pod.
      if (containerStatuses?.[0]?.state?.terminated !== undefined) {
        this.#server.update(pod, { status: { phase: "Succeeded" } });
        return;
      }
      const end = this.#endOf(pod);
      if (end === undefined) return;
      const volumes = claims.flatMap((claim) => (claim?.["spec"] as Spec | undefined)?.volumeName ?? []);
      if (end.exitCode === 0) for (const volume of volumes) this.filled.add(volume);
      const reason = end.exitCode === 0 ? "Completed" : "Error";
      const terminated = { ...end, reason, finishedAt: new Date().toISOString() };
      this.#server.update(pod, { status: { containerStatuses: status({ terminated }) } });
    }
  }
}

interface Spec {
  readonly volumeName?: string;
  readonly storageClassName?: string;
  readonly capacity?: object;
  readonly dataSourceRef?: object;
  readonly persistentVolumeReclaimPolicy?: string;
  readonly claimRef?: { readonly namespace?: string; readonly name?: string; readonly uid?: string };
}
