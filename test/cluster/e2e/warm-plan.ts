/**
 * Forklift's steps in a warm plan, for a vSphere VM with two disks of equal size and two oVirt disks. Each disk's data
 * passes a gate, at which a test can stall it or lead it to another disk.
 */
import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import net, { type AddressInfo } from "node:net";
import type { Checkpoint, DataVolumeSource } from "../../../controller/api/cdi.ts";
import type { Claim, Pod, StringMap, VolumeMode } from "../../../controller/api/kube.ts";
import { ANNOTATIONS, primeName } from "../../../controller/api/names.ts";
import { runCommands } from "../../support/servers/guest-disk.ts";
import * as engine from "../../support/servers/ovirt-engine.ts";
import { PASSWORD } from "../../support/servers/vsphere.ts";
import { withWarmOvirt, type WarmOvirt } from "../../support/servers/warm-ovirt.ts";
import { VM_UUID, withWarmVm, type WarmVm } from "../../support/servers/warm-vmware.ts";
import type { Cluster } from "../cluster.ts";
import { runPod } from "../objects.ts";
import { Imports } from "./imports.ts";

const SIZE = 32 * 1024 * 1024;
const PATIENCE_MS = 150_000;

/** A TCP proxy on the loopback interface. */
export class Gate implements Disposable {
  upstream: number;
  readonly #sockets = new Set<net.Socket>();
  readonly #server = net.createServer((client) => this.#forward(client));
  readonly #events = new EventEmitter();
  #left = Infinity;

  constructor(upstream: number) {
    this.upstream = upstream;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return this;
  }

  /** Lets so many more bytes reach clients. A connection that has stalled stays so. @returns when they have passed */
  async allow(bytes: number): Promise<void> {
    this.#left = bytes;
    if (bytes < Infinity) await once(this.#events, "stall", { signal: AbortSignal.timeout(PATIENCE_MS) });
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(client: net.Socket): void {
    const server = net.connect(this.upstream, "127.0.0.1");
    for (const socket of [client, server]) {
      this.#sockets.add(socket);
      socket.on("error", () => client.destroy());
    }
    client.on("close", () => server.destroy());
    client.pipe(server);
    server.on("end", () => client.end());
    server.on("data", (data: Buffer) => {
      if (this.#left <= 0) server.pause();
      client.write(data);
      if ((this.#left -= data.length) <= 0) this.#events.emit("stall");
    });
  }
}

export interface PlannedDisk {
  readonly name: string;
  readonly volumeMode: VolumeMode;
  readonly hasPrime: boolean;
  gate: Gate;
  readonly checkpoints: Checkpoint[];
  /** What the next checkpoint names as its `previous`. */
  base: string;
  /** As of the last snapshot. */
  bytes: Buffer;
}

export class WarmPlan {
  readonly imports: Imports;
  readonly vm: WarmVm;
  /** The first two are vSphere's. */
  readonly disks: readonly PlannedDisk[];
  readonly #cluster: Cluster;
  readonly #ovirts: readonly WarmOvirt[];

  constructor(cluster: Cluster, namespace: string, vm: WarmVm, ovirts: readonly WarmOvirt[], gates: readonly Gate[]) {
    [this.#cluster, this.imports, this.vm, this.#ovirts] = [cluster, new Imports(cluster, namespace), vm, ovirts];
    const kinds = [
      ["vsphere-block", "Block", false],
      ["vsphere-file", "Filesystem", true],
      ["ovirt-block", "Block", true],
      ["ovirt-file", "Filesystem", false],
    ] as const;
    this.disks = kinds.map(([name, volumeMode, hasPrime], at) => {
      return { name, volumeMode, hasPrime, gate: gates[at], checkpoints: [], base: "", bytes: Buffer.alloc(0) };
    });
  }

  /** The guests write and trim, and Forklift takes new snapshots. */
  async snapshot(): Promise<void> {
    const pattern = this.disks[0].checkpoints.length * 4 + 1;
    const files = [...this.vm.disks.map(({ file }) => file), ...this.#ovirts.map((one) => one.active().file)];
    // A delta must be large enough to be interrupted.
    files.forEach((file, at) => runCommands(file, [`write -P ${pattern + at} 4M 12M`]));
    for (const guest of [this.vm, ...this.#ovirts]) guest.change();
    const { id, changeIds } = await this.vm.snapshot();
    this.disks.forEach((disk, at) => {
      const ovirt = this.#ovirts[at - 2];
      const current = ovirt?.snapshot() ?? id;
      disk.checkpoints.push({ previous: disk.base, current });
      disk.base = changeIds[at] ?? current;
      disk.bytes = ovirt?.bytes(current) ?? this.vm.disks[at].bytes();
    });
  }

  /** Creates the DataVolumes, with the first snapshot as their checkpoint. */
  async start(annotations: StringMap = {}): Promise<void> {
    const { imports, vm } = this;
    const logins = {
      vsphere: { accessKeyId: "admin", secretKey: PASSWORD, ...vm.pems },
      ovirt: { accessKeyId: engine.USER, secretKey: engine.PASSWORD },
    };
    for (const [name, stringData] of Object.entries(logins))
      await imports.create("secrets", { metadata: { name }, stringData });
    for (const [at, disk] of this.disks.entries()) {
      const { name, volumeMode, hasPrime, checkpoints } = disk;
      const ca = this.#ovirts[at - 2]?.ca;
      if (ca !== undefined) await imports.create("configmaps", { metadata: { name }, data: { "ca.pem": ca } });
      await imports.start(name, this.#sourceOf(at), {
        volumeMode,
        size: volumeMode === "Block" ? "32Mi" : "48Mi",
        spec: { checkpoints },
        annotations: {
          [ANNOTATIONS.usePopulator]: String(hasPrime),
          [ANNOTATIONS.immediateBind]: "true",
          ...(at < 2 && { ...this.#addressOf(disk), [ANNOTATIONS.nbdTlsSecret]: "vsphere" }),
          ...annotations,
        },
      });
    }
  }

  async addCheckpoints(finalCheckpoint: boolean): Promise<void> {
    for (const { name, checkpoints } of this.disks)
      await this.imports.patch("datavolumes", name, { spec: { checkpoints, finalCheckpoint } });
  }

  /** The appliance serves each of the two disks at the other's port. The DataVolumes do not know yet. */
  swapPorts(): void {
    const [a, b] = this.disks;
    [a.gate.upstream, b.gate.upstream] = [b.gate.upstream, a.gate.upstream];
    [a.gate, b.gate] = [b.gate, a.gate];
  }

  async updateAddresses(): Promise<void> {
    for (const disk of this.disks.slice(0, 2))
      await this.imports.patch("datavolumes", disk.name, { metadata: { annotations: this.#addressOf(disk) } });
  }

  /** The running worker, found as Forklift finds it. */
  async worker(disk: PlannedDisk): Promise<Pod> {
    await this.imports.until(disk.name, ({ status }) => status?.phase === "ImportInProgress");
    const { metadata } = await this.#written(disk);
    const podName = metadata.annotations?.[ANNOTATIONS.importPodName];
    assert.equal(podName, `importer-${metadata.name}-checkpoint-${disk.checkpoints.at(-1).current}`);
    return await this.imports.untilObject<Pod>("pods", podName, ({ status }) =>
      Boolean(status?.containerStatuses?.[0]?.state?.running),
    );
  }

  /** Waits as Forklift does, and asserts that the volume equals the last snapshot. */
  async assertCopied(disk: PlannedDisk, isFinal: boolean): Promise<void> {
    const { name, volumeMode, hasPrime, checkpoints, bytes } = disk;
    const copied = ANNOTATIONS.checkpointCopied + checkpoints.at(-1).current;
    // CDI does not copy that annotation from a prime.
    const claim = isFinal || !hasPrime ? name : (await this.#written(disk)).metadata.name;
    if (!isFinal) await this.imports.untilClaim(claim, ({ metadata }) => metadata.annotations?.[copied] !== undefined);
    await this.imports.until(name, ({ status }) => status?.phase === (isFinal ? "Succeeded" : "Paused"));
    await this.imports.untilClaim(name, ({ status }) => status?.phase === (claim === name ? "Bound" : "Pending"));
    const [file, volumes] =
      volumeMode === "Block"
        ? ["/dev/volume", { devices: { "/dev/volume": claim } }]
        : ["/volume/disk.img", { folders: { "/volume": claim } }];
    const script = `head -c ${bytes.length} ${file} | sha256sum > /dev/termination-log`;
    const reader = `reader-${randomUUID().slice(0, 8)}`;
    const { message } = await runPod(
      this.#cluster,
      this.imports.namespace,
      reader,
      { script, ...volumes },
      PATIENCE_MS,
    );
    await this.imports.remove("pods", reader);
    assert.equal(message.slice(0, 64), createHash("sha256").update(bytes).digest("hex"), `${name} differs`);
  }

  async #written({ name, hasPrime }: PlannedDisk): Promise<Claim> {
    const target = await this.imports.untilClaim(name);
    return hasPrime ? await this.imports.untilClaim(primeName(target.metadata.uid)) : target;
  }

  #addressOf({ gate }: PlannedDisk): StringMap {
    return { [ANNOTATIONS.nbdConnection]: `nbds://${this.#cluster.hostName}:${gate.port}` };
  }

  #sourceOf(at: number): DataVolumeSource {
    const [{ vsphere, disks }, ovirt, { hostName }] = [this.vm, this.#ovirts[at - 2], this.#cluster];
    if (ovirt !== undefined) {
      const url = `https://${hostName}:${ovirt.enginePort}/ovirt-engine/api`;
      return { imageio: { url, diskId: engine.DISK_ID, secretRef: "ovirt", certConfigMap: this.disks[at].name } };
    }
    const [url, thumbprint] = [`https://${hostName}:${vsphere.port}/sdk`, vsphere.thumbprints[0]];
    return { vddk: { url, thumbprint, uuid: VM_UUID, backingFile: disks[at].backingFile, secretRef: "vsphere" } };
  }
}

/** @param simulator `goProgram`'s path of the vSphere simulator */
export async function withWarmPlan(cluster: Cluster, simulator: string, use: (plan: WarmPlan) => Promise<void>) {
  const migrate = async (vm: WarmVm, ovirts: readonly WarmOvirt[]): Promise<void> => {
    using stack = new DisposableStack();
    const upstreams = [...vm.disks.map(({ port }) => port), ...ovirts.map(({ imageioPort }) => imageioPort)];
    const gates = await Promise.all(upstreams.map((port) => stack.use(new Gate(port)).listen()));
    ovirts.forEach((ovirt, at) => (ovirt.transferOrigin = `https://${cluster.hostName}:${gates[at + 2].port}`));
    const expose = async ([port, ...rest]: readonly number[]): Promise<void> =>
      port === undefined
        ? await cluster.withNamespace((namespace) => use(new WarmPlan(cluster, namespace, vm, ovirts, gates)))
        : await cluster.expose(port, () => expose(rest));
    await expose([vm.vsphere.port, ...ovirts.map(({ enginePort }) => enginePort), ...gates.map(({ port }) => port)]);
  };
  await withWarmVm(simulator, { sizes: [SIZE, SIZE] }, (vm) =>
    withWarmOvirt(SIZE, (first) => withWarmOvirt(SIZE, (second) => migrate(vm, [first, second]))),
  );
}
