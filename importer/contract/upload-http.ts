/**
 * The HTTP interface of uploads, which the proxy and the worker both serve.
 */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { once } from "node:events";
import type { AddressInfo, Server } from "node:net";

export const TUS_PATH = "/v1beta1/tus/";

/**
 * Carries the token where the Authorization header cannot, because the API server's service proxy consumes that header.
 */
export const TOKEN_HEADER = "x-upload-token";

/** Carries the error code of a failed conversion. */
export const ERROR_CODE_HEADER = "x-decant-error";

/** tus metadata keys; a plain POST sends them as `x-decant-<name>` headers. `size` is the decoded length. */
export const UPLOAD_OPTIONS = ["checksum", "format", "member", "strict", "accept", "encoding", "size"] as const;

export type UploadOptions = { readonly [Name in (typeof UPLOAD_OPTIONS)[number]]?: string | undefined };

export type UploadRoute =
  | { readonly kind: "body" | "form" | "archive"; readonly isAsync: boolean }
  | { readonly kind: "tus"; readonly id: string | undefined };

/** Options of the upload servers. A whole request has no timeout, because it may take hours on slow storage. */
export const SERVER_LIMITS = {
  maxHeaderSize: 16 * 1024,
  handshakeTimeout: 10_000,
  headersTimeout: 10_000,
  requestTimeout: 0,
  // A request fails if it is sent just as we close the idle connection, so the client must close first. The API server
  // does so after 90 s, and ingress-nginx after 60 s.
  keepAliveTimeout: 120_000,
  connectionsCheckingInterval: 1000,
} as const;

const POST_ROUTE = /^\/v1(?:alpha|beta)1\/upload(?:-(archive)|(?:-(form))?(-async)?)$/;
const TUS_ROUTE = /^\/v1beta1\/tus(?:\/([\w-]{1,64})?)?$/;

/** How long the rest of a rejected body is read and discarded before the connection is closed. */
const LINGER_MS = 30_000;

export class HttpError extends Error {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;

  constructor(status: number, message: string, headers: OutgoingHttpHeaders = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

export function requestPath({ url = "" }: IncomingMessage): string {
  return url.split("?", 1)[0] ?? "";
}

export function headerOf({ headers }: IncomingMessage, name: string): string | undefined {
  const value = headers[name];
  return typeof value === "string" ? value : undefined;
}

export function uploadRoute(path: string): UploadRoute | undefined {
  const tus = TUS_ROUTE.exec(path);
  if (tus !== null) return { kind: "tus", id: tus[1] };
  const post = POST_ROUTE.exec(path);
  if (post === null) return undefined;
  return { kind: post[1] ? "archive" : post[2] ? "form" : "body", isAsync: post[3] !== undefined };
}

/**
 * Sends a response, even to a client that is still sending. The rest of the body is read and discarded, because closing
 * at once would reset the connection before the client reads the response.
 */
export function reply(response: ServerResponse, status: number, text = "", headers: OutgoingHttpHeaders = {}): void {
  const request = response.req;
  const body = { "content-type": "text/plain; charset=utf-8", "content-length": Buffer.byteLength(text) };
  response.writeHead(status, { ...(status === 204 ? {} : body), "x-content-type-options": "nosniff", ...headers });
  if (request.complete || request.destroyed) {
    request.resume();
    response.end(text);
    return;
  }
  response.write(text);
  const linger = setTimeout(() => request.destroy(), LINGER_MS).unref();
  response.once("close", () => clearTimeout(linger));
  request.once("end", () => response.end());
  request.unpipe().resume();
}

/** @returns the port */
export async function listen(server: Server, port: number): Promise<number> {
  await once(server.listen(port), "listening");
  return (server.address() as AddressInfo).port;
}
