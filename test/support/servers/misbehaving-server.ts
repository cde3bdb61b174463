/**
 * An HTTP server with scripted faults: dropped connections, stalls, wrong ranges and redirects. Without a fault it
 * serves `bytes` at any path, with ranges, If-Range and an ETag.
 */
import http from "node:http";
import https from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export interface ServerSettings {
  readonly bytes: Buffer;
  /** Undefined: none is sent. */
  readonly etag?: string | undefined;
  readonly lastModified?: string;
  /** The fault for the request with this 1-based number. */
  readonly fault?: (number: number, request: http.IncomingMessage) => Fault | undefined;
  readonly tls?: { readonly key: string; readonly cert: string };
}

export interface Fault {
  /** Answers with this status, and `bytes` or no body. */
  readonly status?: number;
  /** Overrides response headers; undefined removes one. */
  readonly headers?: Readonly<Record<string, string | undefined>>;
  /** Served instead of the image. */
  readonly bytes?: Buffer;
  readonly ignoresRange?: boolean;
  /** Sends 206 even if it has not applied a range itself. */
  readonly isPartial?: boolean;
  /** Compares no validator, and sends the range. */
  readonly ignoresIfRange?: boolean;
  /** Bytes of the body after which the connection ends. */
  readonly cutAfter?: number;
  /** Ends it with a TCP reset, which discards buffered data. */
  readonly resets?: boolean;
  /** Stops sending after this many body bytes, and keeps the connection open. */
  readonly stallAfter?: number;
  /** The response waits for it. */
  readonly after?: Promise<unknown>;
  /** Resets the connection before any answer. */
  readonly hangsUp?: boolean;
  /** Sends this many bytes at a time, with a millisecond between. */
  readonly drip?: number;
  /** No Content-Length: `chunked`, or until the connection ends. */
  readonly framing?: "chunked" | "until-closed";
}

export interface SeenRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: http.IncomingHttpHeaders;
}

export interface MisbehavingServer {
  /** Without a slash at its end. */
  readonly origin: string;
  readonly requests: readonly SeenRequest[];
  /** Bytes of bodies that were written. */
  readonly served: () => number;
  /** Connections that were made. */
  readonly connections: () => number;
}

/** Runs `use` with a server on the loopback interface, which is gone afterwards. */
export async function withServer<T>(
  settings: ServerSettings,
  use: (server: MisbehavingServer) => Promise<T>,
): Promise<T> {
  const requests: SeenRequest[] = [];
  const sockets = new Set<Socket>();
  const count = { served: 0, connections: 0 };
  const onRequest = (request: http.IncomingMessage, response: http.ServerResponse): void => {
    requests.push({ method: request.method ?? "", path: request.url ?? "", headers: request.headers });
    const fault = settings.fault?.(requests.length, request) ?? {};
    // The client may disconnect first.
    answer(settings, fault, request, response, count).catch(() => response.destroy());
  };
  const server =
    settings.tls === undefined ? http.createServer(onRequest) : https.createServer(settings.tls, onRequest);
  server.on("connection", (socket: Socket) => {
    count.connections += 1;
    sockets.add(socket);
    socket.on("error", () => undefined);
    socket.on("close", () => sockets.delete(socket));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const origin = `${settings.tls === undefined ? "http" : "https"}://127.0.0.1:${port}`;
  try {
    return await use({ origin, requests, served: () => count.served, connections: () => count.connections });
  } finally {
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  }
}

async function answer(
  settings: ServerSettings,
  fault: Fault,
  request: http.IncomingMessage,
  response: http.ServerResponse,
  count: { served: number },
): Promise<void> {
  if (fault.after !== undefined) await fault.after;
  if (fault.hangsUp === true) {
    request.socket.resetAndDestroy();
    return;
  }
  if (fault.status !== undefined) {
    const length = String(fault.bytes?.length ?? 0);
    response.writeHead(fault.status, present({ "content-length": length, ...fault.headers })).end(fault.bytes);
    return;
  }
  const all = fault.bytes ?? settings.bytes;
  const range = wantedRange(settings, fault, request, all.length);
  const body = range === undefined ? all : all.subarray(range.start, range.end);
  const headers: Record<string, string | undefined> = {
    "accept-ranges": "bytes",
    "content-length": String(body.length),
    etag: settings.etag,
    "last-modified": settings.lastModified,
    ...(range === undefined ? {} : { "content-range": `bytes ${range.start}-${range.end - 1}/${all.length}` }),
    ...fault.headers,
  };
  if (fault.framing !== undefined && fault.headers?.["content-length"] === undefined) delete headers["content-length"];
  if (fault.framing === "until-closed") {
    response.useChunkedEncodingByDefault = false;
    response.shouldKeepAlive = false;
  }
  response.writeHead(range === undefined && fault.isPartial !== true ? 200 : 206, present(headers));
  await send(response, body, fault, count);
}

async function send(
  response: http.ServerResponse,
  body: Buffer,
  fault: Fault,
  count: { served: number },
): Promise<void> {
  const end = Math.min(body.length, fault.cutAfter ?? Infinity, fault.stallAfter ?? Infinity);
  const step = fault.drip ?? 256 * 1024;
  response.flushHeaders();
  for (let at = 0; at < end; at += step) {
    const piece = body.subarray(at, Math.min(at + step, end));
    await new Promise<void>((resolve, reject) => {
      response.write(piece, (error) => (error == null ? resolve() : reject(error)));
    });
    count.served += piece.length;
    if (fault.drip !== undefined) await sleep(1);
  }
  if (fault.cutAfter !== undefined && fault.resets === true) response.socket?.resetAndDestroy();
  else if (fault.cutAfter !== undefined) response.socket?.end();
  else if (fault.stallAfter === undefined) response.end();
}

function wantedRange(
  settings: ServerSettings,
  fault: Fault,
  request: http.IncomingMessage,
  length: number,
): { readonly start: number; readonly end: number } | undefined {
  const parts = /^bytes=(\d+)-(\d*)$/.exec(request.headers.range ?? "");
  if (parts === null || fault.ignoresRange === true) return undefined;
  const condition = request.headers["if-range"];
  const validator = fault.headers !== undefined && "etag" in fault.headers ? fault.headers["etag"] : settings.etag;
  const isMet = condition === undefined || condition === validator || condition === settings.lastModified;
  if (!isMet && fault.ignoresIfRange !== true) return undefined;
  const start = Number(parts[1]);
  return { start, end: parts[2] === "" ? length : Math.min(length, Number(parts[2]) + 1) };
}

function present(headers: Readonly<Record<string, string | undefined>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).filter((entry): entry is [string, string] => entry[1] !== undefined),
  );
}
