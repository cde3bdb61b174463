/**
 * Sends the GETs that carry an image over buffered sockets, and keeps those alive.
 *
 * Only a plain response is read here. Any other is replayed to Node.js's client from the same connection, so no request is sent twice.
 */
import type { Agent } from "node:http";
import { Duplex } from "node:stream";
import type tls from "node:tls";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { BufferedSocket, prematureClose } from "./buffered-socket.ts";
import { nodeHttp } from "./node-http.ts";
import { parsePlainHead } from "./response-head.ts";
import type { PlainHead } from "./response-head.ts";

/** Node.js's own limit. */
const MAX_HEAD_LENGTH = 16 * 1024;
const MAX_IDLE = 16;
const HEAD_END = "\r\n\r\n";

export type BulkResponse = { readonly head: PlainHead; readonly body: ByteStream } | { readonly replay: Agent };

export interface BulkRequest {
  readonly url: URL;
  /** Valid names and values. */
  readonly headers: readonly (readonly [string, string])[];
  readonly tls: tls.ConnectionOptions | undefined;
  /** Ends the request and its body. */
  readonly signal: AbortSignal;
}

export class BulkTransport {
  #idle: { readonly origin: string; readonly socket: BufferedSocket }[] = [];

  /** @throws what the socket does */
  async get(request: BulkRequest): Promise<BulkResponse> {
    const { origin } = request.url;
    for (const { socket } of this.#idle) if (!socket.isIdle) socket.close();
    this.#idle = this.#idle.filter(({ socket }) => socket.isIdle);
    const at = this.#idle.findLastIndex((idle) => idle.origin === origin);
    const [kept] = at === -1 ? [] : this.#idle.splice(at, 1);
    // A server may close an idle connection at any moment.
    const response = await (kept && this.#exchange(kept.socket, request).catch(() => undefined));
    return response ?? (await this.#exchange(new BufferedSocket(request.url, request.tls), request));
  }

  close(): void {
    for (const { socket } of this.#idle.splice(0)) socket.close();
  }

  async #exchange(socket: BufferedSocket, request: BulkRequest): Promise<BulkResponse> {
    const { url, signal } = request;
    const abort = (): void => socket.close();
    signal.addEventListener("abort", abort, { once: true });
    if (signal.aborted) abort();
    else socket.send(requestText(request));
    const received = await readHead(socket);
    const end = received.indexOf(HEAD_END);
    const head = end === -1 ? undefined : parsePlainHead(received.toString("latin1", 0, end));
    const early = received.subarray(end + HEAD_END.length);
    if (head === undefined || early.length > head.bodyLength) return { replay: replayAgent(url, received, socket) };
    const keep = (): void => {
      if (!head.keepsAlive) return;
      signal.removeEventListener("abort", abort);
      socket.park();
      if (this.#idle.push({ origin: url.origin, socket }) > MAX_IDLE) this.#idle.shift()?.socket.close();
    };
    return { head, body: bodyOf(socket, early, head.bodyLength, keep) };
  }
}

function requestText({ url, headers }: BulkRequest): string {
  const names = headers.map(([name]) => name.toLowerCase());
  const defaults = Object.entries({ Host: url.host, Connection: "keep-alive" });
  const all = [...defaults.filter(([name]) => !names.includes(name.toLowerCase())), ...headers];
  const lines = all.map(([name, value]) => `${name}: ${value}\r\n`);
  return `GET ${url.pathname}${url.search} HTTP/1.1\r\n${lines.join("")}\r\n`;
}

/** All that came until the head ended or proved to be none; at least one byte. */
async function readHead(socket: BufferedSocket): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(MAX_HEAD_LENGTH);
  for (let length = 0; ;) {
    const count = await socket.read(buffer.subarray(length));
    if (count === 0) throw Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
    length += count;
    const text = buffer.toString("latin1", 0, length);
    const isOver = length === buffer.length || /\n\r?\n/.test(text) || !"HTTP/".startsWith(text.slice(0, 5));
    if (isOver) return buffer.subarray(0, length);
  }
}

/** @param ended called once the socket has given the last byte */
function bodyOf(socket: BufferedSocket, early: Uint8Array, length: number, ended: () => void): ByteStream {
  let unread = early;
  let missing = length - early.length;
  if (missing === 0) ended();
  const passed = (count: number): number => {
    if (count === 0) throw prematureClose();
    missing -= count;
    if (missing === 0) ended();
    return count;
  };
  return {
    read(into) {
      if (unread.length > 0) {
        const part = unread.subarray(0, into.length);
        into.set(part);
        unread = unread.subarray(part.length);
        return part.length;
      }
      if (missing === 0 || into.length === 0) return 0;
      const count = socket.read(into.subarray(0, Math.min(into.length, missing)));
      return typeof count === "number" ? passed(count) : count.then(passed);
    },
    // The request's signal closes the socket.
    close: () => undefined,
  };
}

/** An agent whose one connection discards the request and gives the response that has begun. */
function replayAgent(url: URL, received: Buffer, socket: BufferedSocket): Agent {
  const next = async (): Promise<Buffer | null> => {
    const chunk = Buffer.allocUnsafe(64 * 1024);
    const count = await socket.read(chunk);
    return count === 0 ? null : chunk.subarray(0, count);
  };
  const connection = new Duplex({
    allowHalfOpen: false,
    read: () =>
      void next().then(
        (chunk) => connection.push(chunk),
        (error: Error) => connection.destroy(error),
      ),
    write: (_chunk, _encoding, done) => done(),
    destroy(error, done) {
      socket.close();
      done(error);
    },
  });
  connection.push(received);
  // node-fetch clears the timeout of its socket.
  Object.assign(connection, { setTimeout: () => connection });
  return Object.assign(new (nodeHttp().Agent)(), { protocol: url.protocol, createConnection: () => connection });
}
