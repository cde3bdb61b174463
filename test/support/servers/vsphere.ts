/**
 * VMware's simulator (vsphere-simulator/) as a vCenter or an ESXi host, behind TLS servers that record every request and let a
 * test replace its response. A vCenter's exports come from a second server, as from a host with a certificate of its own.
 */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { json, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { buildStreamOptimized } from "../builders/vmdk.ts";
import { withTemporaryFolder } from "../system/temporary-folder.ts";
import { makeAuthority, type Authority } from "./certificates.ts";
import { withServerProcess } from "./server-process.ts";
import { NO_IDLE_TIMEOUT } from "./keep-alive.ts";

/** Of every user. `reader` may not export; vsphere-simulator/export.go has other users with a fault or a quirk. */
export const PASSWORD = `hunter2 <&>"'%é`;
export const DATASTORE = "data store (1) & co";
/** As the vSphere client shows it. */
export const DATACENTER = "Data Center & 100%";

export interface DiskConfig {
  /** The descriptor's path on the datastore. */
  readonly file: string;
  /** Bytes to serve, or only a capacity. A disk with parents gets no flat file. */
  readonly content: Buffer | number;
  readonly parents?: readonly string[];
  /** 0 (the default) is an LSI Logic controller, 1 a paravirtual one. */
  readonly bus?: number;
  readonly unit?: number;
  readonly mode?: string;
}

export interface VmConfig {
  /** As the API spells it: `%` is `%25`. */
  readonly name: string;
  readonly uuid?: string;
  readonly instanceUuid?: string;
  readonly running?: boolean;
  readonly disks: readonly DiskConfig[];
  /** Each is the child of the one before. */
  readonly snapshots?: readonly { readonly name: string; readonly disks: readonly DiskConfig[] }[];
}

export interface VsphereConfig {
  readonly kind: "vCenter" | "ESXi";
  readonly vms: readonly VmConfig[];
  /** Where exports come from, such as `https://*`, instead of the second server. */
  readonly hostOrigin?: string;
  /** Issues the API's certificate, instead of the CA of `caFile`. */
  readonly authority?: Authority;
}

export interface Exchange {
  /** A SOAP method, `export` or `file`. */
  readonly name: string;
  readonly server: "api" | "host";
  readonly request: http.IncomingMessage;
  readonly body: string;
  readonly response: http.ServerResponse;
  /** Asks the simulator. */
  readonly upstream: () => Promise<http.IncomingMessage>;
}

export interface Vsphere {
  /** `127.0.0.1:port` */
  readonly host: string;
  readonly port: number;
  /** SHA-1 and SHA-256, with colons. */
  readonly thumbprints: readonly [string, string];
  /** Vouches for the API's server only. */
  readonly caFile: string;
  /** The datastore's directory. */
  readonly folder: string;
  readonly exchanges: Exchange[];
  /** Answers instead of the simulator if it returns a promise. */
  intercept: ((exchange: Exchange) => Promise<unknown> | undefined) | undefined;
  /** `sessions` counts the open ones; `expire-sessions`, `expire-leases`, `power-on?uuid=…`, and others in main.go. */
  control(command: string): Promise<unknown>;
}

/** @param program `goProgram`'s path of the simulator */
export async function withVsphere<T>(
  program: string,
  { kind, vms, hostOrigin, authority }: VsphereConfig,
  use: (vsphere: Vsphere) => Promise<T>,
): Promise<T> {
  return await withTemporaryFolder(async (root) => {
    const [folder = "", hostKeys = ""] = ["datastore", "host"].map((name) => fs.mkdtempSync(path.join(root, name)));
    const apiKeys = (authority ?? makeAuthority(root)).issue("IP:127.0.0.1", "DNS:host.test");
    const ownKeys = makeAuthority(hostKeys).issue("DNS:localhost.localdomain");
    using api = await listen(apiKeys);
    using host = await listen(ownKeys);
    const isEsxi = kind === "ESXi";
    const config = {
      esxi: isEsxi,
      folder,
      datacenter: isEsxi ? "ha-datacenter" : DATACENTER.replace("%", "%25"),
      datastore: DATASTORE,
      password: PASSWORD,
      hostOrigin: hostOrigin ?? (isEsxi ? "https://*" : `https://127.0.0.1:${host.port}`),
      hostThumbprint: isEsxi ? "" : new X509Certificate(ownKeys.cert).fingerprint,
      hostCertificate: ownKeys.cert,
      vms,
    };
    const file = path.join(root, "config.json");
    fs.writeFileSync(
      file,
      JSON.stringify(config, (key, value: unknown) =>
        key === "disks" ? (value as DiskConfig[]).map((disk) => storeDisk(folder, disk)) : value,
      ),
    );
    const command = (port: number): string[] => ["-listen", `127.0.0.1:${port}`, "-config", file];
    return await withServerProcess(
      program,
      command,
      async ({ port }) => {
        const { fingerprint, fingerprint256 } = new X509Certificate(apiKeys.cert);
        const vsphere: Vsphere = {
          host: `127.0.0.1:${api.port}`,
          port: api.port,
          thumbprints: [fingerprint, fingerprint256],
          caFile: path.join(root, "ca.pem"),
          folder,
          exchanges: [],
          intercept: undefined,
          control: async (name) => await json(await ask(port, { path: `/test/${name}` }, "")).catch(() => undefined),
        };
        for (const [name, { server }] of [
          ["api", api],
          ["host", host],
        ] as const) {
          server.on("request", (request: http.IncomingMessage, response: http.ServerResponse) => {
            serve(vsphere, port, { server: name, request, response }).catch(() => response.destroy());
          });
        }
        return await use(vsphere);
      },
      { TMPDIR: root },
    );
  });
}

/** Answers as the simulator does. */
export async function forward({ upstream, response }: Exchange): Promise<void> {
  const answer = await upstream();
  await pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers));
}

/** Answers with the simulator's text after `change`. */
export async function rewrite({ upstream, response }: Exchange, change: (body: string) => string): Promise<void> {
  const answer = await upstream();
  const { "content-length": _, ...headers } = answer.headers;
  response.writeHead(answer.statusCode ?? 502, headers).end(change(await text(answer)));
}

/** As ESXi writes it. */
export function flatDescriptor(capacity: number, extent: string): string {
  const head = `# Disk DescriptorFile\nversion=1\nencoding="UTF-8"\nCID=fffffffe\nparentCID=ffffffff\ncreateType="vmfs"\n`;
  return `${head}\n# Extent description\nRW ${capacity / 512} VMFS "${extent}"\n\nddb.adapterType = "lsilogic"\n`;
}

/** Writes the disk's files. @returns it as the simulator reads it */
function storeDisk(folder: string, { content, ...disk }: DiskConfig): object {
  if (typeof content === "number") return { ...disk, capacity: content };
  const file = path.join(folder, disk.file);
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(`${file}.export`, buildStreamOptimized(content));
  if (disk.parents === undefined) {
    const flat = file.replace(/\.vmdk$/, "-flat.vmdk");
    fs.writeFileSync(file, flatDescriptor(content.length, path.basename(flat)));
    fs.writeFileSync(flat, content);
    // Only an old date is a validator, which ranges need.
    fs.utimesSync(flat, 1e9, 1e9);
  }
  return { ...disk, capacity: content.length };
}

async function listen(keys: https.ServerOptions): Promise<Disposable & { server: https.Server; port: number }> {
  const server = https.createServer({ ...keys, ...NO_IDLE_TIMEOUT });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { server, port, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

async function serve(
  vsphere: Vsphere,
  port: number,
  parts: Pick<Exchange, "server" | "request" | "response">,
): Promise<void> {
  const { method, url = "", headers } = parts.request;
  const body = await text(parts.request);
  const name = /Body><(\w+)/.exec(body)?.[1] ?? (url.startsWith("/folder/") ? "file" : "export");
  const exchange = { ...parts, name, body, upstream: () => ask(port, { method, path: url, headers }, body) };
  vsphere.exchanges.push(exchange);
  await (vsphere.intercept?.(exchange) ?? forward(exchange));
}

async function ask(port: number, options: http.RequestOptions, body: string): Promise<http.IncomingMessage> {
  const request = http.request({ ...options, host: "127.0.0.1", port, agent: false }).end(body);
  return ((await once(request, "response")) as [http.IncomingMessage])[0];
}
