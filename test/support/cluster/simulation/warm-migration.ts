/**
 * Forklift's side of a warm migration of the DataVolume vm, and workers that apply a delta to whatever they find.
 */
import assert from "node:assert/strict";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { TARGET_VOLUME } from "../../../../controller/plan/common/pod/pod-spec.ts";
import { CSI_CLASS } from "../objects.ts";
import { PVC, TEAM } from "./objects.ts";
import { IMMEDIATE, start, target, vm } from "./one-disk.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

export const VDDK = { vddk: { url: "https://vcenter.example.org/sdk", uuid: "1", backingFile: "[ds] a.vmdk" } };
export const IMAGEIO = { imageio: { url: "https://engine.example.org/ovirt-engine/api", diskId: "d" } };
export const IN_PLACE = { [ANNOTATIONS.usePopulator]: "false" };

export const variable = (pod, name) => pod.spec.containers[0].env.find((one) => one.name === name)?.value;
export const changeIdOf = (snapshot) => `52 de/${snapshot}`;

export class WarmMigration {
  readonly cluster = new SimulatedCluster();
  /** Every worker that was created. */
  readonly pods: any[] = [];
  checkpoints = [{ previous: "", current: "snapshot-1" }];
  port = 10_809;
  /** While true, workers keep running. */
  isHeld = false;
  /** The termination message of workers, instead of success. */
  failure: object | undefined;
  /** The last snapshot that was copied whole or as a right delta, by volume. */
  readonly #bases = new Map<string, string>();
  readonly #source;

  constructor(source: object = VDDK) {
    this.#source = source;
    const { model } = this.cluster;
    const create = model.do.bind(model);
    model.do = (change) => {
      if (change.do === "create" && change.object.kind === "Pod") this.pods.push(change.object);
      create(change);
    };
    model.imageFor = (pod) => (this.isHeld ? undefined : this.failure ? "broken" : this.#copy(pod));
    model.endingOf = (pod) => {
      const checkpoint = variable(pod, "IMPORTER_CURRENT_CHECKPOINT");
      const stage = { checkpoint, changeId: source === VDDK ? changeIdOf(checkpoint) : undefined, size: 2 ** 20 };
      return { message: JSON.stringify(this.failure ?? { message: "Import Complete", stage }) };
    };
  }

  get address() {
    return { [ANNOTATIONS.nbdConnection]: `nbd://appliance.example.org:${this.port}` };
  }

  get last(): string {
    return this.checkpoints.at(-1).current;
  }

  /** The PVC that workers write. */
  get claim(): any {
    const found = target(this.cluster);
    return this.cluster.find(PVC, TEAM, `prime-${found?.metadata.uid}`) ?? found;
  }

  /** Whether Forklift would go on. */
  get isCopied(): boolean {
    const phase = vm(this.cluster).status?.phase;
    const isMarked = target(this.cluster)?.metadata.annotations[ANNOTATIONS.checkpointCopied + this.last] !== undefined;
    return phase === "Succeeded" || (phase === "Paused" && isMarked);
  }

  async start(annotations = {}, className = CSI_CLASS): Promise<void> {
    const from = { source: this.#source, checkpoints: this.checkpoints };
    await start(this.cluster, from, className, { annotations: { ...IMMEDIATE, ...this.address, ...annotations } });
  }

  /** Appends the next snapshot. */
  async append(finalCheckpoint = false, more = {}): Promise<void> {
    const previous = this.#source === VDDK ? changeIdOf(this.last) : this.last;
    const next = { previous, current: `snapshot-${this.checkpoints.length + 1}`, ...more };
    await this.list([...this.checkpoints, next], finalCheckpoint);
  }

  async list(checkpoints, finalCheckpoint = false): Promise<void> {
    this.checkpoints = checkpoints;
    await this.cluster.patch(vm(this.cluster), { spec: { checkpoints, finalCheckpoint } });
  }

  /** Another disk is at the old port from now on. */
  async swapPorts(): Promise<void> {
    this.port ^= 3;
    await this.cluster.annotate(vm(this.cluster), this.address);
  }

  /** Lets the cluster come to rest, and asserts that the last snapshot has been copied. */
  async assertCopied(): Promise<void> {
    await this.cluster.settle(20);
    assert.ok(this.isCopied, JSON.stringify(vm(this.cluster).status));
    assert.equal(this.cluster.contentOf(this.claim), this.last);
  }

  /** As if another program had copied the snapshot to the PVC. */
  fill(claim, snapshot: string): void {
    this.cluster.model.write(claim.spec.volumeName, snapshot);
    this.#bases.set(claim.spec.volumeName, snapshot);
  }

  #copy(pod): string {
    const [current, previous] = ["CURRENT", "PREVIOUS"].map((name) => variable(pod, `IMPORTER_${name}_CHECKPOINT`));
    const { claimName } = pod.spec.volumes.find(({ name }) => name === TARGET_VOLUME).persistentVolumeClaim;
    const { volumeName } = this.cluster.find(PVC, TEAM, claimName).spec;
    const uri = variable(pod, "IMPORTER_VDDK_NBD_CONNECTION");
    if (this.#source === VDDK && !uri.endsWith(`:${this.port}`)) return "another disk";
    const base = this.#bases.get(volumeName);
    if (previous !== "" && base !== current && ![base, changeIdOf(base)].includes(previous)) return "wrong base";
    this.#bases.set(volumeName, current);
    return current;
  }
}
