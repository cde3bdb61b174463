/**
 * A running vSphere VM whose disks change between snapshots, and the copy appliance that serves them.
 *
 * The changed areas come from a dirty bitmap of QEMU. As on Forklift's appliance, one nbdkit with mutual TLS serves each
 * disk as of the latest snapshot.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { NBD_TLS_FILES } from "../../../importer/contract/stage.ts";
import { withTemporaryFolder } from "../system/temporary-folder.ts";
import { requireTools } from "../tools.ts";
import { makeAuthority } from "./certificates.ts";
import { changeRandomly, createDisk, flatten, qemuImg } from "./guest-disk.ts";
import { withServerProcess } from "./server-process.ts";
import { DATASTORE, PASSWORD, withVsphere, type Vsphere } from "./vsphere.ts";
import { withRelay } from "./tcp-relay.ts";
import { until } from "../process/start-decant.ts";
import type { StartedWorker } from "../process/worker.ts";

export const VM_UUID = "42161d28-2b0c-4a4c-9f52-5c0b0c2b7c11";

const BITMAP = "changes";

export function requireWarmVmware(): false | string {
  return requireTools("openssl", "nbdkit", "nbdinfo", "qemu-img", "qemu-io", "qemu-nbd");
}

export interface WarmDisk {
  readonly backingFile: string;
  /** The appliance's port on 127.0.0.1. */
  readonly port: number;
  /** The qcow2 that the guest writes. */
  readonly file: string;
  /** The raw file that the appliance serves. */
  readonly frozenFile: string;
  /** The disk as of the latest snapshot. */
  bytes(): Buffer;
}

export interface WarmSnapshot {
  /** Such as `snapshot-7`. */
  readonly id: string;
  /** One for each disk. */
  readonly changeIds: readonly string[];
}

export interface WarmVm {
  readonly vsphere: Vsphere;
  readonly disks: readonly WarmDisk[];
  /** The keys of the appliance's Secret, and the directory that has them as files. */
  readonly pems: Readonly<Record<string, string>>;
  readonly certDir: string;
  /** Random writes and trims on every disk. */
  change(): void;
  /** Gives later snapshots change IDs that are unrelated to the earlier ones. */
  resetTracking(): void;
  /**
   * Removes the last snapshot and takes a new one, as Forklift does.
   * @param options `disk` overrides what vSphere says of each disk, such as its `parents`, and `firstDisk` of the first
   */
  snapshot(options?: {
    readonly keepsEarlier?: boolean;
    readonly disk?: object;
    readonly firstDisk?: object;
  }): Promise<WarmSnapshot>;
  /** The worker's variables for a disk, without checkpoints. */
  environment(disk?: number): Record<string, string>;
}

export interface WarmVmConfig {
  /** Of each disk, in bytes: a multiple of 16 KiB. */
  readonly sizes: readonly number[];
  /** In the appliance's certificate. Default: `IP:127.0.0.1` and `DNS:host.test`. */
  readonly names?: readonly string[];
}

/** Creates the files of an NBD server with mutual TLS. @returns the directories of the server and of its client */
export function makeNbdCertificates(folder: string, names: readonly string[] = ["IP:127.0.0.1", "DNS:host.test"]) {
  const [server = "", client = ""] = ["server", "client"].map((name) => fs.mkdtempSync(path.join(folder, name)));
  const authority = makeAuthority(server);
  for (const [directory, role] of [
    [server, "server"],
    [client, "client"],
  ] as const) {
    const { cert, key } = authority.issue(...(role === "server" ? names : ["DNS:client"]));
    const files = { "ca-cert": authority.certificate, [`${role}-cert`]: cert, [`${role}-key`]: key };
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(directory, `${name}.pem`), text);
  }
  return { server, client };
}

/** Runs nbdkit on 127.0.0.1. @param certificates the server's directory; undefined for no TLS */
export async function withNbdkit<T>(
  certificates: string | undefined,
  plugin: readonly string[],
  use: (port: number) => Promise<T>,
): Promise<T> {
  const tls = certificates ? ["--tls=require", "--tls-verify-peer", `--tls-certificates=${certificates}`] : [];
  const command = (port: number): string[] => ["-fr", "-i", "127.0.0.1", "-p", String(port), ...tls, ...plugin];
  return await withServerProcess("nbdkit", command, ({ port }) => use(port));
}

/** @param simulator `goProgram`'s path of the vSphere simulator */
export async function withWarmVm<T>(
  simulator: string,
  { sizes, names }: WarmVmConfig,
  use: (vm: WarmVm) => Promise<T>,
): Promise<T> {
  return await withTemporaryFolder(async (folder) => {
    const certificates = makeNbdCertificates(folder, names);
    const described = sizes.map((size, unit) => ({ file: `vm/disk${unit}.vmdk`, content: size, unit }));
    const withDisks = async (vsphere: Vsphere, disks: readonly WarmDisk[]): Promise<T> => {
      const next = described[disks.length];
      if (next === undefined) return await use(vmOf(vsphere, disks, described, certificates.client, folder));
      const [file = "", frozenFile = ""] = ["qcow2", "raw"].map((kind) => path.join(folder, `${next.unit}.${kind}`));
      createDisk(file, next.content, next.file);
      qemuImg("bitmap", "--add", file, BITMAP);
      flatten(file, frozenFile);
      const disk = { backingFile: `[${DATASTORE}] ${next.file}`, file, frozenFile };
      return await withNbdkit(certificates.server, ["file", frozenFile], (port) =>
        withDisks(vsphere, [...disks, { ...disk, port, bytes: () => fs.readFileSync(frozenFile) }]),
      );
    };
    const vms = [{ name: "warm", uuid: VM_UUID, running: true, disks: described }];
    return await withVsphere(simulator, { kind: "vCenter", vms }, (vsphere) => withDisks(vsphere, []));
  });
}

function vmOf(
  vsphere: Vsphere,
  disks: readonly WarmDisk[],
  described: readonly { readonly content: number }[],
  certDir: string,
  folder: string,
): WarmVm {
  let [changes, snapshots, resets] = [0, 0, 0];
  let latest: string | undefined;
  const pemOf = (name: string) => [name, fs.readFileSync(path.join(certDir, name), "utf8")] as const;
  return {
    vsphere,
    disks,
    certDir,
    pems: Object.fromEntries(Object.values(NBD_TLS_FILES).map(pemOf)),
    change() {
      for (const [unit, { file }] of disks.entries()) changeRandomly(file, described[unit]!.content, `${changes++}`);
    },
    resetTracking: () => void (resets += 1),
    async snapshot({ keepsEarlier = false, disk, firstDisk } = {}) {
      if (latest !== undefined && !keepsEarlier) await vsphere.control(`remove-snapshot?uuid=${VM_UUID}&id=${latest}`);
      snapshots += 1;
      const states = disks.map(({ file, frozenFile }, unit) => {
        flatten(file, frozenFile);
        const { content: capacity, ...rest } = described[unit]!;
        return {
          ...rest,
          capacity,
          changeId: changeIdOf(unit, snapshots, resets),
          changes: takeChanges(file),
          ...disk,
          ...(unit === 0 && firstDisk),
        };
      });
      latest = await takeSnapshot(vsphere, folder, `precopy ${snapshots}`, states);
      return { id: latest, changeIds: states.map(({ changeId }) => changeId) };
    },
    environment: (index = 0) => ({
      ...vddkEnvironment(vsphere, disks[index]!.backingFile),
      IMPORTER_VDDK_NBD_CONNECTION: `nbds://127.0.0.1:${disks[index]!.port}`,
      DECANT_NBD_CERT_DIR: certDir,
    }),
  };
}

export interface ExportRelay {
  /** The worker's variables for the first disk, with the relay's address. */
  readonly env: Record<string, string>;
  /** The disk whose export new connections reach. */
  disk: number;
  forwarded(): number;
  /** Cuts the connection once, after so many more bytes. */
  cutAfter(bytes: number): void;
  /** Sends the signal once the worker has got so many bytes and `isDue`, unless it ends first. It gets no more meanwhile. */
  stop(worker: StartedWorker, bytes: number, signal: NodeJS.Signals, isDue?: () => boolean): Promise<void>;
}

/** One NBD address that can serve any of the VM's disks. */
export async function withExportRelay<T>(vm: WarmVm, use: (relay: ExportRelay) => Promise<T>): Promise<T> {
  const cuts: number[] = [];
  let relay: ExportRelay;
  let holdsAt = Infinity;
  const options = {
    port: () => vm.disks[relay.disk]?.port,
    counts: "to-client",
    cuts,
    holdsAt: () => holdsAt,
  } as const;
  return await withRelay(options, async ({ port, forwarded, cuts: done }) => {
    relay = {
      env: { ...vm.environment(), IMPORTER_VDDK_NBD_CONNECTION: `nbds://127.0.0.1:${port}` },
      disk: 0,
      forwarded,
      cutAfter: (bytes) => void (cuts[done()] = forwarded() + bytes),
      async stop({ child, ended }, bytes, signal, isDue = () => true) {
        [holdsAt, cuts.length] = [forwarded() + bytes, done()];
        await until(() => child.exitCode !== null || (forwarded() >= holdsAt && isDue()));
        child.kill(signal);
        await ended;
        holdsAt = Infinity;
      },
    };
    return await use(relay);
  });
}

export function changeIdOf(unit: number, snapshot: number, resets = 0): string {
  return `52 de c0 d9 b9 43 9d 10-61 d5 4c 1b e9 7b 65 ${resets}${unit}/${snapshot}`;
}

/** @param disks as vsphere-simulator/inventory.go reads them. @returns the snapshot's ID */
export async function takeSnapshot(vsphere: Vsphere, folder: string, name: string, disks: readonly object[]) {
  const file = path.join(folder, "snapshot.json");
  fs.writeFileSync(file, JSON.stringify({ uuid: VM_UUID, name, disks }));
  const id = await vsphere.control(`snapshot?file=${encodeURIComponent(file)}`);
  if (typeof id !== "string") throw new Error("the simulator took no snapshot");
  return id;
}

export function vddkEnvironment(vsphere: Vsphere, backingFile: string): Record<string, string> {
  return {
    IMPORTER_SOURCE: "vddk",
    IMPORTER_ENDPOINT: `https://${vsphere.host}/sdk`,
    IMPORTER_ACCESS_KEY_ID: "admin",
    IMPORTER_SECRET_KEY: PASSWORD,
    IMPORTER_THUMBPRINT: vsphere.thumbprints[0],
    IMPORTER_UUID: VM_UUID,
    IMPORTER_BACKING_FILE: backingFile,
  };
}

/** Lists the bitmap's dirty ranges, and clears it. */
function takeChanges(file: string): { start: number; length: number }[] {
  const server = ["[", "qemu-nbd", "--read-only", "-f", "qcow2", "-B", BITMAP, file, "]"];
  const map = execFileSync("nbdinfo", [`--map=qemu:dirty-bitmap:${BITMAP}`, "--json", "--", ...server]);
  qemuImg("bitmap", "--clear", file, BITMAP);
  const extents = JSON.parse(map.toString()) as { offset: number; length: number; type: number }[];
  return extents.filter(({ type }) => type === 1).map(({ offset, length }) => ({ start: offset, length }));
}
