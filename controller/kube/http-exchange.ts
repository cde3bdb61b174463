/**
 * One HTTP request over node:https: to the API server on a keep-alive connection, or to a worker's metrics endpoint.
 * node-fetch is avoided because it costs 4 ms of CPU per call, more than planning an import.
 */
import http from "node:http";
import https from "node:https";
import { unwrapAggregate } from "../../importer/network/aggregate-error.ts";

export interface HttpRequest {
  readonly url: string;
  readonly method: string;
  readonly agent: http.Agent;
  readonly headers: Readonly<Record<string, string | string[]>>;
  /** Appended to the message of a network failure. */
  readonly proxyNote?: string | undefined;
  readonly body?: string | undefined;
  /** Aborts the request, also while the body is read. */
  readonly signal?: AbortSignal | undefined;
  /** Covers reading the body too. */
  readonly timeoutMs: number;
}

export interface ApiResponse {
  readonly status: number;
  /** In seconds; NaN without that header. */
  readonly retryAfter: number;
  readonly body: AsyncIterable<Uint8Array>;
  readonly proxyNote: string;
  /** Discards the unread rest of the body. */
  drop(): void;
}

/** A response exceeds its size limit. */
export class ResponseTooLarge extends Error {}

/** @throws Error on a network failure or timeout */
export async function sendRequest(options: HttpRequest): Promise<ApiResponse> {
  const { url, method, agent, headers, body, signal, timeoutMs, proxyNote = "" } = options;
  signal?.throwIfAborted();
  return await new Promise((resolve, reject) => {
    const { request: send } = url.startsWith("https:") ? https : http;
    const length = body === undefined ? {} : { "content-length": String(Buffer.byteLength(body)) };
    const request = send(url, { method, agent, headers: { ...headers, ...length } });
    const fail = (error: Error): void => {
      request.destroy(error);
      // A request that still waits for a proxy's tunnel emits no error until that wait ends.
      reject(proxyNote === "" ? error : new Error(error.message + proxyNote));
    };
    const abort = (): void => fail(new Error("the request was aborted"));
    const timer = setTimeout(() => fail(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
    signal?.addEventListener("abort", abort);
    request.on("close", () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    });
    request.on("error", (error) => fail(unwrapAggregate(error)));
    request.on("response", (message) => {
      const { statusCode: status = 0 } = message;
      resolve({
        status,
        retryAfter: Number(message.headers["retry-after"]),
        body: message,
        proxyNote,
        drop: () => void message.destroy(),
      });
    });
    // With a string, Node.js would encode the headers as UTF-8 too.
    request.end(body === undefined ? undefined : Buffer.from(body));
  });
}

/** @throws ResponseTooLarge */
export async function readText(response: Pick<ApiResponse, "body" | "drop">, maxBytes: number): Promise<string> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  for await (const piece of response.body) {
    length += piece.length;
    if (length > maxBytes) {
      response.drop();
      throw new ResponseTooLarge(`the response exceeds ${maxBytes} bytes`);
    }
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString("utf8");
}
