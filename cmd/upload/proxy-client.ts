/**
 * Sends single tus requests to the upload proxy, with a token that is renewed as it ages.
 */
import http from "node:http";
import https from "node:https";
import { PROXY_STATUS } from "../../importer/network/tunnel-failure.ts";
import { IN_SETTINGS } from "../../importer/options.ts";
import { apiErrorOf } from "../../controller/kube/api-error.ts";
import { readText } from "../../controller/kube/http-exchange.ts";
import { TOKEN_HEADER, TUS_PATH } from "../../importer/contract/upload-http.ts";
import { TargetError, asError } from "../../importer/errors.ts";
import type { ProxyRoute } from "./proxy-route.ts";
import { Outage, printable } from "./remote-error.ts";
import { unwrapAggregate } from "../../importer/network/aggregate-error.ts";

export interface TusRequest {
  readonly method: "GET" | "HEAD" | "POST" | "PATCH" | "DELETE";
  readonly id: string;
  readonly headers?: http.OutgoingHttpHeaders;
  readonly body?: Uint8Array;
  /** The time for the whole request. Without it, only a silent connection ends the request. */
  readonly timeoutMs?: number;
  /** Called with the length of each piece of the body that was written to the socket. */
  readonly onSent?: (length: number) => void;
}

export interface TusResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  /** Safe to print. */
  readonly text: string;
}

/** An established connection timed out: either it is dead, or the volume is slow. */
export class IdleTimeout extends Outage {}

/** Tokens last five minutes. */
const TOKEN_RENEWAL_MS = 180_000;
const CONNECT_TIMEOUT_MS = 15_000;
const IDLE_TIMEOUT_MS = 60_000;
const PIECE_LENGTH = 256 * 1024;
const MAX_RESPONSE_LENGTH = 64 * 1024;
const CERTIFICATE_ERROR = /CERT|^UNABLE_TO_/;

export class ProxyClient {
  readonly #route: ProxyRoute;
  readonly #newToken: () => Promise<string>;
  readonly #signal: AbortSignal;
  #token: { readonly text: string; readonly renewAt: number } | undefined;

  constructor(route: ProxyRoute, newToken: () => Promise<string>, signal: AbortSignal) {
    this.#route = route;
    this.#newToken = newToken;
    this.#signal = signal;
  }

  /** @throws Outage; TargetError if the proxy is not trusted or access is denied */
  async send(request: TusRequest): Promise<TusResponse> {
    const cached = this.#token !== undefined && this.#token.renewAt > Date.now() ? this.#token : undefined;
    this.#token = cached ?? { text: await this.#newToken(), renewAt: Date.now() + TOKEN_RENEWAL_MS };
    const response = await this.#exchange(request, this.#token.text);
    if (response.status === 401 && cached !== undefined) {
      this.#token = undefined;
      throw new Outage("the upload token was refused");
    }
    if (response.status === 403 && !this.#route.isDirect) {
      throw new TargetError("TARGET_DENIED", "access to the upload proxy through the API server is forbidden", {
        remedy: `Pass --proxy-url, or ask an administrator to set uploadProxyURLOverride ${IN_SETTINGS} or to grant access to services/proxy of cdi-uploadproxy.`,
      });
    }
    return response;
  }

  async #exchange(
    { method, id, headers, body = new Uint8Array(0), onSent, timeoutMs }: TusRequest,
    token: string,
  ): Promise<TusResponse> {
    const { url } = this.#route;
    let request: http.ClientRequest | undefined;
    let timer: NodeJS.Timeout | undefined;
    let proxyNote = "";
    try {
      const access = await this.#route.access();
      proxyNote = access.proxyNote ?? "";
      const sending = (url.startsWith("https:") ? https : http).request(url + TUS_PATH + id, {
        method,
        agent: access.agent,
        signal: this.#signal,
        timeout: timeoutMs === undefined ? IDLE_TIMEOUT_MS : 0,
        headers: {
          ...access.headers,
          ...headers,
          [TOKEN_HEADER]: token,
          "tus-resumable": "1.0.0",
          "content-length": body.length,
        },
      });
      request = sending;
      limitConnectTime(sending);
      if (timeoutMs !== undefined) {
        const giveUp = (): void => void sending.destroy(new Outage("the upload proxy has not answered in time"));
        timer = setTimeout(giveUp, Math.min(timeoutMs, IDLE_TIMEOUT_MS));
      }
      let sent = 0;
      const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
        sending.on("response", resolve).on("error", (error) => reject(unwrapAggregate(error)));
        sending.on("timeout", () => {
          const isEstablished = sent > 0 || sending.writableFinished;
          sending.destroy(new (isEstablished ? IdleTimeout : Outage)(`no response for ${IDLE_TIMEOUT_MS / 1000} s`));
        });
        writeBody(sending, body, (length) => {
          sent += length;
          onSent?.(length);
        });
      });
      const { statusCode: status = 0 } = response;
      const text = await readText({ body: response, drop: () => void response.destroy() }, MAX_RESPONSE_LENGTH);
      return { status, headers: response.headers, text: describe(response, text) };
    } catch (error) {
      if (error instanceof Outage) throw Object.assign(error, { message: error.message + proxyNote });
      const message = `the connection to ${new URL(url).origin} failed: ${printable(asError(error).message)}${proxyNote}`;
      const code = String((error as NodeJS.ErrnoException).code);
      // Repeating a wrong password could lock the account.
      if (code.startsWith(`${PROXY_STATUS}407`))
        throw new TargetError("TARGET_DENIED", message, {
          remedy: "The proxy wants a login: check the user and password in https_proxy.",
        });
      if (!CERTIFICATE_ERROR.test(code)) throw new Outage(message);
      throw new TargetError("TARGET_DENIED", message, { remedy: "Pass its CA with --cacert." });
    } finally {
      clearTimeout(timer);
      // After an early response, stop sending the body.
      if (request?.writableFinished === false) request.destroy();
    }
  }
}

/** Packets to a pod that was just replaced are dropped, and only a new connection finds its successor. */
function limitConnectTime(request: http.ClientRequest): void {
  request.once("socket", (socket) => {
    if (!socket.connecting) return;
    const giveUp = (): void => void request.destroy(new Error(`timed out after ${CONNECT_TIMEOUT_MS / 1000} s`));
    const timer = setTimeout(giveUp, CONNECT_TIMEOUT_MS);
    for (const event of ["close", request.protocol === "https:" ? "secureConnect" : "connect"]) {
      socket.once(event, () => clearTimeout(timer));
    }
  });
}

function writeBody(request: http.ClientRequest, body: Uint8Array, onSent: (length: number) => void): void {
  const piece = body.subarray(0, PIECE_LENGTH);
  const next = (error?: Error | null): void => {
    if (error || request.destroyed) return;
    onSent(piece.length);
    if (piece.length < body.length) writeBody(request, body.subarray(piece.length), onSent);
  };
  if (piece.length < body.length) request.write(piece, next);
  else request.end(piece, next);
}

/** The proxy and the worker answer in plain text, the API server with a Status, and an ingress with a page. */
function describe({ headers, statusCode = 0 }: http.IncomingMessage, text: string): string {
  const type = headers["content-type"] ?? "";
  if (type.startsWith("application/json")) return printable(apiErrorOf(statusCode, text).message);
  return (type.startsWith("text/plain") && printable(text)) || `the upload proxy returned status ${statusCode}`;
}
