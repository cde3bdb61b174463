/**
 * A real upload proxy and real workers on loopback, with a stand-in for the API server and the controller.
 */
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { json } from "node:stream/consumers";
import { applyPatch, type MergePatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { signUploadToken } from "../../../controller/pki/tokens.ts";
import { PROXY_IDENTITY } from "../../../importer/contract/transfer.ts";
import { isolatedEnv } from "../isolation.ts";
import { ROOT, type RunResult } from "../process/run-decant.ts";
import {
  listeningPort,
  withTransferSite,
  type Identity,
  type TransferSite,
  type UploadWorker,
} from "../process/transfer-workers.ts";
import type { WorkerPlace } from "../process/worker.ts";
import { freePort } from "../servers/server-process.ts";
import { NO_IDLE_TIMEOUT } from "../servers/keep-alive.ts";

const NAMESPACE = "images";
export const NAME = "disk";

const SERVICE_PROXY = "/api/v1/namespaces/decant-system/services/https:cdi-uploadproxy:443/proxy";

interface Launched {
  readonly child: ReturnType<typeof spawn>;
  readonly ended: Promise<RunResult>;
  readonly log: () => string;
}

interface StubClaim {
  readonly metadata: { readonly name: string; readonly uid: string; readonly annotations: Record<string, string> };
}

/** Its worker and DataVolume are those of the PVC `NAME`. */
export class UploadCluster {
  readonly site: TransferSite;
  readonly identity: Identity;
  readonly servingDir: string;
  /** Every token that was issued. */
  readonly tokens: string[] = [];
  readonly events: Record<string, any>[] = [];
  /** What every PVC requests. */
  claimSize = "1Gi";
  claimReads = 0;
  keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  /** Added to the environment of the programs that are started from now on. */
  env: Record<string, string> = {};
  readonly #claims = new Map<string, StubClaim>();
  dataVolume: Record<string, any> | undefined;
  pod: { readonly metadata: { readonly name: string } } | undefined;
  /** Called when a client has created or patched the DataVolume. */
  onDataVolume: () => Promise<unknown> = () => this.startWorker();
  uploadProxyURL: string | undefined;
  allowsServiceProxy = true;
  allowsPatch = true;
  worker!: UploadWorker;
  proxy!: Launched;
  proxyPort = 0;
  workerPort = 0;
  readonly #kubeconfig: string;
  readonly #launched: Launched[] = [];
  readonly #server = http.createServer(NO_IDLE_TIMEOUT, (request, response) => void this.#serve(request, response));

  constructor(site: TransferSite) {
    this.site = site;
    this.identity = site.identity(PROXY_IDENTITY);
    this.servingDir = site.directory();
    this.#kubeconfig = path.join(site.folder, "kubeconfig");
  }

  get claim(): StubClaim | undefined {
    return this.#claims.get(NAME);
  }

  /** For a client of the proxy. */
  get endpoint(): https.RequestOptions {
    return { host: "127.0.0.1", port: this.proxyPort, ca: this.identity.ca, servername: PROXY_IDENTITY };
  }

  async start(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    const config = {
      clusters: [
        { name: "c", cluster: { server: `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}` } },
      ],
      users: [{ name: "u", user: { token: "user" } }],
      contexts: [
        { name: "main", context: { cluster: "c", user: "u", namespace: NAMESPACE } },
        { name: "other", context: { cluster: "c", user: "u", namespace: "other" } },
      ],
      "current-context": "main",
    };
    fs.writeFileSync(this.#kubeconfig, JSON.stringify(config));
    this.publishTokenKey();
    this.workerPort = await freePort();
    await this.startProxy();
  }

  publishTokenKey(): void {
    const pem = this.keys.publicKey.export({ type: "spki", format: "pem" });
    fs.writeFileSync(path.join(this.identity.directory, "token.pub"), pem);
  }

  async startProxy(...flags: string[]): Promise<void> {
    const ports = ["--port", String(this.proxyPort), "--worker-port", String(this.workerPort), ...flags];
    const directories = ["--tls-dir", this.identity.directory, "--serving-dir", this.servingDir];
    this.proxy = this.decant("upload-proxy", "--worker-wait=0", ...ports, ...directories);
    this.proxyPort = await listeningPort(this.proxy.log);
    this.uploadProxyURL ??= `https://127.0.0.1:${this.proxyPort}`;
  }

  createClaim(annotations: Record<string, string> = {}, name = NAME): StubClaim {
    const metadata = { name, uid: randomUUID(), annotations: { [ANNOTATIONS.uploadTarget]: "", ...annotations } };
    this.#claims.set(name, { metadata });
    return { metadata };
  }

  /** Annotates the PVC as the controller does. */
  async startWorker(env: Record<string, string> = {}, place?: WorkerPlace): Promise<UploadWorker> {
    const { uid, annotations } = (this.claim ?? this.createClaim()).metadata;
    const worker = await this.site.upload(place, { uid, port: this.workerPort, env, maxMs: 600_000 });
    this.worker = worker;
    annotations[ANNOTATIONS.podPhase] = "Running";
    Object.assign(annotations, { [ANNOTATIONS.podReady]: "true", [ANNOTATIONS.uploadAddress]: "127.0.0.1" });
    worker.child.once("exit", (status) => {
      if (status === 0)
        Object.assign(annotations, { [ANNOTATIONS.podPhase]: "Succeeded", [ANNOTATIONS.podReady]: "false" });
    });
    return worker;
  }

  async token(now = new Date(), key = this.keys.privateKey, name = NAME): Promise<string> {
    const token = await signUploadToken(
      { namespace: NAMESPACE, name, uid: (this.#claims.get(name) ?? this.claim)?.metadata.uid ?? "" },
      key,
      now,
    );
    this.tokens.push(token);
    return token;
  }

  /** Through the launcher, which sets the heap's limits. */
  decant(...args: string[]): Launched {
    const env = { ...isolatedEnv(), PATH: process.env["PATH"], KUBECONFIG: this.#kubeconfig, ...this.env };
    const child = spawn("sh", [path.join(ROOT, "bin", "decant"), ...args], { env, stdio: ["ignore", "pipe", "pipe"] });
    const output = { stdout: "", stderr: "" };
    for (const name of ["stdout", "stderr"] as const) {
      child[name].setEncoding("utf8").on("data", (text: string) => (output[name] += text));
    }
    const ended = once(child, "close").then(([status, signal]): RunResult => ({ status, signal, ...output }));
    const launched = { child, ended, log: () => output.stderr };
    this.#launched.push(launched);
    return launched;
  }

  async stop(): Promise<void> {
    for (const { child } of this.#launched) child.kill("SIGKILL");
    await Promise.all(this.#launched.map(({ ended }) => ended));
    this.#server.close().closeAllConnections();
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { url = "", method } = request;
    const send = (body: object | undefined, status = body === undefined ? 404 : 200): void => {
      response
        .writeHead(status, { "content-type": "application/json" })
        .end(JSON.stringify(body ?? { kind: "Status" }));
    };
    const { claim, dataVolume } = this;
    const phase = claim?.metadata.annotations[ANNOTATIONS.podPhase] ?? "UploadScheduled";
    if (url.startsWith(SERVICE_PROXY))
      return this.allowsServiceProxy ? this.#relay(request, response) : send(undefined, 403);
    if (url.endsWith("/cdiconfigs/config")) {
      const status = { uploadProxyURL: this.uploadProxyURL, uploadProxyCA: this.identity.ca };
      return send({ metadata: { annotations: { "decant.dev/namespace": "decant-system" } }, spec: {}, status });
    }
    const asked = this.#claims.get(path.basename(url));
    switch (`${method} ${url.split(`/namespaces/${NAMESPACE}/`)[1]}`) {
      case `GET persistentvolumeclaims/${asked?.metadata.name}`:
        this.claimReads += 1;
        return send({
          apiVersion: "v1",
          kind: "PersistentVolumeClaim",
          ...asked,
          metadata: { ...asked?.metadata, namespace: NAMESPACE },
          spec: { resources: { requests: { storage: this.claimSize } } },
          status: { phase: "Bound" },
        });
      case `GET datavolumes/${NAME}`:
        return send(dataVolume && { metadata: { name: NAME }, status: { phase }, ...dataVolume });
      case `GET pods/${this.pod?.metadata.name}`:
        return send(this.pod);
      case "POST datavolumes":
        this.dataVolume = (await json(request)) as object;
        send(this.dataVolume, 201);
        return void (await this.onDataVolume());
      case `PATCH datavolumes/${NAME}`:
        if (!this.allowsPatch) return send(undefined, 403);
        this.dataVolume = applyPatch(dataVolume, (await json(request)) as MergePatch);
        send(this.dataVolume);
        return void (await this.onDataVolume());
      case `DELETE datavolumes/${NAME}`:
        this.dataVolume = undefined;
        this.#claims.delete(NAME);
        return send({});
      case "POST events":
        this.events.push((await json(request)) as object);
        return send(this.events.at(-1), 201);
      case "POST uploadtokenrequests":
        return send({ status: { token: await this.token() } }, 201);
      default:
        return send(undefined, url.includes("/namespaces/other/") ? 403 : 404);
    }
  }

  #relay(request: http.IncomingMessage, response: http.ServerResponse): void {
    const { authorization: _, ...headers } = request.headers;
    const options = {
      ...this.endpoint,
      method: request.method,
      path: request.url?.slice(SERVICE_PROXY.length),
      headers,
    };
    const upstream = https.request({ ...options, agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 0, answer.headers));
    });
    request.pipe(upstream).on("error", () => response.destroy());
  }
}

export async function withUploadCluster<T>(use: (cluster: UploadCluster) => Promise<T>, place?: string): Promise<T> {
  return await withTransferSite(async (site) => {
    const cluster = new UploadCluster(site);
    try {
      await cluster.start();
      return await use(cluster);
    } finally {
      await cluster.stop();
    }
  }, place);
}
