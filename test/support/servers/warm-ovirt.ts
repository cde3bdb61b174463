/**
 * A running oVirt VM whose disk changes between snapshots. The disk is a chain of qcow2 volumes, which the real imageio
 * daemon serves: raw through qemu-nbd, or one volume as it is stored. The engine is a mock.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import type http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { text } from "node:stream/consumers";
import { withTemporaryFolder } from "../system/temporary-folder.ts";
import { makeAuthority } from "./certificates.ts";
import { changeRandomly, createDisk, flatten, qemuImg } from "./guest-disk.ts";
import { NO_IDLE_TIMEOUT } from "./keep-alive.ts";
import { withNbdServer } from "./nbd-server.ts";
import { DISK_ID, importEnvironment, PASSWORD, USER } from "./ovirt-engine.ts";
import { withImageio, type Imageio } from "./ovirt-imageio.ts";

const API = "/ovirt-engine/api";
const DOMAIN = "7a1f0c3e-domain";
const TOKEN = "sso-token-secret";

/** A disk snapshot in the same storage domain that belongs to another disk. */
export const FOREIGN_SNAPSHOT = "5e0c6d1a-foreign";

export interface WarmOvirt {
  /** Of the engine and the imageio daemon, on 127.0.0.1. Their certificates also name `host.test`. */
  readonly enginePort: number;
  readonly imageioPort: number;
  /** In PEM, and as a file. */
  readonly ca: string;
  readonly caFile: string;
  /** The start of the transfer URLs that the engine gives out. A test may change it. */
  transferOrigin: string;
  /** Each transfer so far, such as `snapshot ID cow`, and how it was ended. */
  readonly transfers: readonly { readonly what: string; readonly ended: string | undefined }[];
  /** The ID and the file of the volume that the guest writes. The last checkpoint of a stopped VM may name it. */
  readonly active: () => { readonly id: string; readonly file: string };
  /** Random writes and trims. */
  change(): void;
  /** Freezes the active volume. @returns its ID, which is the disk snapshot's */
  snapshot(): string;
  /** Removes the VM's snapshot as oVirt does: the volume above is merged into this one, which keeps its ID. */
  removeSnapshot(id: string): void;
  /** The ID of the VM's snapshot that a disk snapshot belongs to. */
  readonly owners: ReadonlyMap<string, string>;
  /** The disk as of a disk snapshot or the active volume. */
  bytes(id: string): Buffer;
  /** The worker's variables, without checkpoints. */
  environment(): Record<string, string>;
}

/** The caller needs `requireImageio`. @param size a multiple of 16 KiB */
export async function withWarmOvirt<T>(size: number, use: (ovirt: WarmOvirt) => Promise<T>): Promise<T> {
  return await withTemporaryFolder(async (folder) => {
    const authority = makeAuthority(folder);
    const keys = authority.issue("IP:127.0.0.1", "DNS:host.test");
    return await withImageio(folder, keys, async (imageio) => {
      await using engine = new Engine(folder, size, imageio, authority.certificate);
      const server = https.createServer({ ...keys, ...NO_IDLE_TIMEOUT }, (request, response) => {
        engine.answer(request).then(
          ([status, body]) => response.writeHead(status).end(body),
          (error: unknown) => response.writeHead(500).end(`<fault><detail>${String(error)}</detail></fault>`),
        );
      });
      using _ = { [Symbol.dispose]: () => server.close().closeAllConnections() };
      await once(server.listen(0, "127.0.0.1"), "listening");
      engine.enginePort = (server.address() as AddressInfo).port;
      return await use(engine);
    });
  });
}

interface Transfer {
  readonly id: string;
  readonly what: string;
  ended: string | undefined;
  /** Stops its qemu-nbd, if it has one. */
  readonly stop: () => Promise<void>;
}

class Engine implements WarmOvirt, AsyncDisposable {
  enginePort = 0;
  transferOrigin: string;
  readonly imageioPort: number;
  readonly ca: string;
  readonly caFile: string;
  readonly transfers: Transfer[] = [];
  readonly owners = new Map<string, string>();
  readonly #folder: string;
  readonly #size: number;
  readonly #imageio: Imageio;
  #active: string = randomUUID();
  #changes = 0;

  constructor(folder: string, size: number, imageio: Imageio, ca: string) {
    [this.#folder, this.#size, this.#imageio, this.ca] = [folder, size, imageio, ca];
    this.caFile = path.join(folder, "ca.pem");
    this.imageioPort = imageio.port;
    this.transferOrigin = `https://127.0.0.1:${imageio.port}`;
    createDisk(this.active().file, size, "ovirt");
  }

  readonly active = () => ({ id: this.#active, file: path.join(this.#folder, this.#active) });

  change(): void {
    changeRandomly(this.active().file, this.#size, `${this.#changes++}`);
  }

  snapshot(): string {
    const frozen = this.#active;
    this.owners.set(frozen, randomUUID());
    this.#active = randomUUID();
    qemuImg("create", "-f", "qcow2", "-b", frozen, "-F", "qcow2", this.active().file);
    return frozen;
  }

  removeSnapshot(id: string): void {
    const chain = [...this.owners.keys(), this.#active];
    const [upper, next] = chain.slice(chain.indexOf(id) + 1);
    qemuImg("commit", path.join(this.#folder, upper));
    if (next === undefined) {
      this.owners.delete((this.#active = id));
      return;
    }
    qemuImg("rebase", "-u", "-b", id, "-F", "qcow2", path.join(this.#folder, next));
    this.owners.set(id, this.owners.get(upper)).delete(upper);
  }

  bytes(id: string): Buffer {
    const raw = path.join(this.#folder, "flat.raw");
    flatten(path.join(this.#folder, id), raw);
    return fs.readFileSync(raw);
  }

  environment(): Record<string, string> {
    return { ...importEnvironment(`https://127.0.0.1:${this.enginePort}${API}`), IMPORTER_CERT_DIR: this.caFile };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.transfers.map(({ stop }) => stop()));
  }

  async answer(request: http.IncomingMessage): Promise<readonly [status: number, body: string]> {
    const [body, { url = "", headers }] = [await text(request), request];
    if (url.endsWith("/sso-logout")) return [200, "{}"];
    if (url.endsWith("/sso/oauth/token")) {
      const form = new URLSearchParams(body);
      const isValid = form.get("username") === USER && form.get("password") === PASSWORD;
      return isValid ? [200, JSON.stringify({ access_token: TOKEN })] : [400, '{"error":"access_denied"}'];
    }
    if (headers.authorization !== `Bearer ${TOKEN}`) return [401, ""];
    const found = await this.#api(url.slice(API.length + 1), body);
    return found === undefined ? [404, "<fault><reason>Not Found</reason></fault>"] : [200, found];
  }

  async #api(resource: string, body: string): Promise<string | undefined> {
    if (resource === `disks/${DISK_ID}`) {
      const domains = `<storage_domains><storage_domain id="${DOMAIN}"/></storage_domains>`;
      return `<disk id="${DISK_ID}"><image_id>${this.#active}</image_id>${domains}</disk>`;
    }
    for (const id of [...this.owners.keys(), FOREIGN_SNAPSHOT]) {
      if (resource === `storagedomains/${DOMAIN}/disksnapshots/${id}`)
        return `<disk_snapshot id="${id}"><disk id="${id === FOREIGN_SNAPSHOT ? "other" : DISK_ID}"/><snapshot id="${this.owners.get(id)}"/></disk_snapshot>`;
    }
    const [collection, id, action] = resource.split("/");
    if (collection !== "imagetransfers") return undefined;
    const transfer = id === undefined ? await this.#start(body) : this.transfers.find((one) => one.id === id);
    if (transfer === undefined) return undefined;
    if (action === "finalize" || action === "cancel") {
      transfer.ended = action;
      await this.#imageio.removeTicket(transfer.id);
      await transfer.stop();
    }
    const phase = transfer.ended === undefined ? "transferring" : "finished_success";
    const transferUrl = `<transfer_url>${this.transferOrigin}/images/${transfer.id}</transfer_url>`;
    return `<image_transfer id="${transfer.id}"><phase>${phase}</phase>${transferUrl}</image_transfer>`;
  }

  async #start(body: string): Promise<Transfer> {
    const [, kind, subject = "", format] = /<(disk|snapshot) id="(.*?)"\/>.*<format>(raw|cow)</.exec(body) ?? [];
    const file = kind === "disk" ? this.active().file : path.join(this.#folder, subject);
    const [id, done, socket] = [randomUUID(), Promise.withResolvers<void>(), Promise.withResolvers<string>()];
    let served: Promise<unknown> | undefined;
    if (format === "cow") await this.#imageio.addTicket(id, `file://${file}`, fs.statSync(file).size);
    else {
      const command = ["qemu-nbd", "--read-only", "--persistent", "--shared=8", "-f", "qcow2", file];
      served = withNbdServer(fs.mkdtempSync(path.join(this.#folder, "nbd")), command, (name) => {
        socket.resolve(name);
        return done.promise;
      }).catch(socket.reject);
      await this.#imageio.addTicket(id, `nbd:unix:${await socket.promise}`, this.#size);
    }
    const stop = async (): Promise<void> => {
      done.resolve();
      await served;
    };
    const transfer = { id, what: `${kind} ${subject} ${format}`, ended: undefined, stop };
    this.transfers.push(transfer);
    return transfer;
  }
}
