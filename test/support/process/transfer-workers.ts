/**
 * Clone and upload workers as processes on loopback, with certificates like the controller's.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import type http from "node:http";
import https from "node:https";
import path from "node:path";
import { text } from "node:stream/consumers";
import { PROXY_IDENTITY, workerIdentity, type TlsCredentials } from "../../../importer/contract/transfer.ts";
import { makeAuthority } from "../servers/certificates.ts";
import { withTemporaryFolder } from "../system/temporary-folder.ts";
import { until } from "./start-decant.ts";
import {
  startWorker,
  workerPlace,
  withoutWarning,
  type StartedWorker,
  type WorkerPlace,
  type WorkerResult,
  type WorkerStart,
} from "./worker.ts";

export const TARGET_UID = "0b1c2d3e-0000-4000-8000-000000000001";
export const UPLOAD_COMPLETE = '{"preallocationApplied":false,"firmware":"unknown","message":"Upload Complete"}';
export const CLONE_COMPLETE = '{"preallocationApplied":false,"message":"Clone Complete"}';

export interface Identity extends TlsCredentials {
  /** Laid out as a mounted Secret. */
  readonly directory: string;
}

export interface ListeningWorker extends StartedWorker {
  readonly port: number;
  readonly place: WorkerPlace;
}

export interface UploadWorker extends ListeningWorker {
  /** Connects as the proxy does. */
  readonly endpoint: https.RequestOptions;
}

export interface Reply {
  readonly status: number | undefined;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
}

/** One test's directory, CA and processes. */
export class TransferSite {
  readonly folder: string;
  readonly #authority;
  readonly #identities = new Map<string, Identity>();
  readonly #started: Pick<StartedWorker, "child" | "ended">[] = [];

  constructor(folder: string) {
    this.folder = folder;
    this.#authority = makeAuthority(folder);
  }

  /** @param more further subject alternative names, in openssl's syntax */
  identity(name: string, ...more: string[]): Identity {
    const key = [name, ...more].join();
    const known = this.#identities.get(key);
    if (known !== undefined) return known;
    const issued = { ...this.#authority.issue(`DNS:${name}`, ...more), ca: this.#authority.certificate };
    const identity = { ...issued, directory: this.directory() };
    for (const [file, pem] of Object.entries({ "tls.key": issued.key, "tls.crt": issued.cert, "ca.crt": issued.ca })) {
      fs.writeFileSync(path.join(identity.directory, file), pem);
    }
    this.#identities.set(key, identity);
    return identity;
  }

  directory(): string {
    return fs.mkdtempSync(path.join(this.folder, "d"));
  }

  place(more: Partial<WorkerPlace> = {}): WorkerPlace {
    return workerPlace(this.directory(), more);
  }

  start(place: WorkerPlace, task: readonly string[], start: WorkerStart = {}): StartedWorker {
    const worker = startWorker(place, { ...start, task, env: { DECANT_CONTROLLER: "1", ...start.env } });
    this.#started.push(worker);
    return worker;
  }

  async listen(place: WorkerPlace, task: readonly string[], start?: WorkerStart): Promise<ListeningWorker> {
    const worker = this.start(place, task, start);
    return { ...worker, place, port: await listeningPort(worker.log) };
  }

  async upload(place = this.place(), start: WorkerStart & { port?: number; uid?: string } = {}): Promise<UploadWorker> {
    const { port = 0, uid = TARGET_UID } = start;
    const servername = workerIdentity("receiver", uid);
    const task = ["upload", "--uid", uid, "--port", String(port), "--tls-dir", this.identity(servername).directory];
    const worker = await this.listen(place, task, start);
    return {
      ...worker,
      endpoint: { ...this.identity(PROXY_IDENTITY), host: "127.0.0.1", port: worker.port, servername },
    };
  }

  async sender(source: string, content: string, start?: WorkerStart, ...flags: string[]): Promise<ListeningWorker> {
    const tls = ["--uid", TARGET_UID, "--tls-dir", this.identity(workerIdentity("sender", TARGET_UID)).directory];
    const task = ["clone-source", ...tls, "--port", "0", "--source", source, "--content", content, ...flags];
    return await this.listen(this.place(), task, start);
  }

  receiver(place: WorkerPlace, port: number, start: WorkerStart & { identity?: string } = {}): StartedWorker {
    const { directory } = this.identity(start.identity ?? workerIdentity("receiver", TARGET_UID));
    const task = [
      "clone",
      "--uid",
      TARGET_UID,
      "--tls-dir",
      directory,
      "--sender",
      "127.0.0.1",
      "--port",
      String(port),
    ];
    return this.start(place, task, start);
  }

  async stop(): Promise<void> {
    for (const { child } of this.#started) child.kill("SIGKILL");
    await Promise.all(this.#started.map(({ ended }) => ended));
  }
}

export async function withTransferSite<T>(use: (site: TransferSite) => Promise<T>, place?: string): Promise<T> {
  return await withTemporaryFolder(async (folder) => {
    const site = new TransferSite(folder);
    try {
      return await use(site);
    } finally {
      await site.stop();
    }
  }, place);
}

export async function listeningPort(log: () => string): Promise<number> {
  await until(() => log().includes('"listening"')).catch(() => assert.fail(`it does not listen: ${log()}`));
  return loggedNumber(log(), "port");
}

/** The field's last value, because a slow run also logs its figures so far. */
export function loggedNumber(log: string, field: string): number {
  return Number(new RegExp(`^.*"${field}":(\\d+)`, "s").exec(log)?.[1]);
}

/** Starts a request on its own connection; the caller writes the body. */
export function openRequest(options: https.RequestOptions): { request: http.ClientRequest; reply: Promise<Reply> } {
  // Node.js closes a "Connection: close" socket at the response's end, even with the body unsent.
  const headers = { connection: "keep-alive", ...(options.headers as http.OutgoingHttpHeaders) };
  const request = https.request({ agent: false, ...options, headers });
  const reply = new Promise<Reply>((resolve, reject) => {
    request.on("error", reject).on("response", (response) => {
      const { statusCode: status, headers } = response;
      text(response).then((body) => resolve({ status, headers, text: body }), reject);
    });
  });
  const close = (): void => void request.destroy();
  reply.then(close, close);
  return { request, reply };
}

export async function send(options: https.RequestOptions, body?: Uint8Array): Promise<Reply> {
  const { request, reply } = openRequest({ method: "POST", path: "/v1beta1/upload", ...options });
  request.end(body);
  return await reply;
}

/** Resolves when the kernel has taken the bytes. */
export async function write(request: http.ClientRequest, bytes: Uint8Array): Promise<void> {
  await new Promise((resolve) => request.write(bytes, resolve));
}

export function diskIn({ data }: WorkerPlace): Buffer {
  return fs.readFileSync(path.join(data, "disk.img"));
}

export function assertEnding({ status, message, log }: WorkerResult, expected: string, code?: string): void {
  assert.deepEqual([status, withoutWarning(message, code)], [0, expected], log);
}

export async function assertUploaded(worker: ListeningWorker, disk: Buffer, code?: string): Promise<void> {
  assertEnding(await worker.ended, UPLOAD_COMPLETE, code);
  assert.deepEqual(fs.readdirSync(worker.place.data), ["disk.img"]);
  assert.ok(diskIn(worker.place).equals(disk), "the disk differs");
}
