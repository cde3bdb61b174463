/**
 * Opens the connection for an HTTP request: directly, to a proxy, or through a proxy's tunnel.
 */
import http from "node:http";
import https from "node:https";
import net from "node:net";
import tls from "node:tls";
import { PROXY_REASON, refusedTunnelCode } from "./tunnel-failure.ts";
import { CONNECT_OPTIONS } from "./local-lookup.ts";
import { codeOf, SocketError } from "./redact.ts";
import { connectPinned } from "./thumbprint.ts";
import { unwrapAggregate } from "./aggregate-error.ts";

/**
 * A server may send nothing for hours in the middle of a response. TCP keep-alive probes stop firewalls from dropping
 * the connection, and detect a dead peer.
 */
const KEEP_ALIVE_MS = 60_000;

export interface Route {
  readonly url: URL;
  readonly proxy: Proxy | undefined;
  /** Called only for https, because it reads the CA certificates from disk. */
  readonly tlsOptions: () => tls.ConnectionOptions;
  /** Thumbprints of server certificates that are accepted without a CA. They do not apply to the proxy. */
  readonly thumbprints?: readonly string[] | undefined;
}

interface Proxy {
  readonly url: URL;
  /** Headers for the proxy, which may contain its credentials. */
  readonly headers: Readonly<Record<string, string>>;
  readonly tlsOptions: Route["tlsOptions"];
  /** The time that the proxy has to answer CONNECT. */
  readonly timeoutMs?: number | undefined;
}

/** Starts connecting and returns the socket synchronously, so that the caller can attach an error listener in time. */
export type Dial = (onread?: net.OnReadOpts) => net.Socket;

/** Sets up the proxy's tunnel, if one is needed. @throws SocketError */
export async function prepareDial(route: Route, hostHeader: string, signal: AbortSignal): Promise<Dial> {
  const { url, proxy } = route;
  if (url.protocol === "http:") return dial(proxy?.url ?? url, { ...route, ...proxy, thumbprints: undefined }, {});
  const tunnelled = proxy === undefined ? {} : { socket: await tunnel(route, proxy, signal) };
  return dial(url, route, { ...tunnelled, ...identity(route, hostHeader) });
}

function dial(url: URL, { tlsOptions, thumbprints }: Route, more: tls.ConnectionOptions): Dial {
  const address = { host: bareHost(url), port: portOf(url), ...CONNECT_OPTIONS };
  if (url.protocol === "http:") return (onread) => net.connect({ ...address, onread }).setNoDelay();
  const options = { ...tlsOptions(), ...address, servername: serverName(address.host), ...more };
  return (onread) =>
    connectPinned({ ...options, onread } as tls.ConnectionOptions, thumbprints)
      .setNoDelay()
      .setKeepAlive(true, KEEP_ALIVE_MS);
}

/**
 * Takes the TLS server name (SNI) from the Host header, as Node.js's client does. The certificate may be for that name
 * or for the URL's host.
 */
function identity({ url, tlsOptions }: Route, hostHeader: string): tls.ConnectionOptions {
  const named = bareHost(URL.parse(`https://${hostHeader}`) ?? url);
  const { checkServerIdentity: check = tls.checkServerIdentity } = tlsOptions();
  return {
    servername: serverName(named) || serverName(bareHost(url)),
    checkServerIdentity: (_, certificate) => check(bareHost(url), certificate) && check(named, certificate),
  };
}

function tunnel({ url }: Route, proxy: Proxy, signal: AbortSignal): Promise<net.Socket> {
  const path = `${url.hostname}:${portOf(url)}`;
  const headers = { Host: path, Connection: "keep-alive", ...proxy.headers };
  const options = { ...CONNECT_OPTIONS, method: "CONNECT", path, headers, agent: false, signal };
  const request =
    proxy.url.protocol === "https:"
      ? https.request(proxy.url, { ...proxy.tlsOptions(), ...options, servername: serverName(bareHost(proxy.url)) })
      : http.request(proxy.url, options);
  const { timeoutMs } = proxy;
  const giveUp = (): void => void request.destroy(new SocketError(`no answer within ${timeoutMs} ms`, "ETIMEDOUT"));
  const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs);
  return new Promise<net.Socket>((resolve, reject) => {
    request.on("error", (error) =>
      reject(new SocketError(PROXY_REASON + unwrapAggregate(error).message, codeOf(error))),
    );
    request.on("connect", ({ statusCode, headers: answer }, socket) => {
      if (statusCode === 200) return resolve(socket);
      socket.destroy();
      reject(
        new SocketError(
          `${PROXY_REASON}the proxy returned ${statusCode}`,
          refusedTunnelCode(statusCode, answer["proxy-authenticate"]),
        ),
      );
    });
    request.end();
  }).finally(() => clearTimeout(timer));
}

function bareHost(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

function portOf(url: URL): number {
  return Number(url.port) || (url.protocol === "https:" ? 443 : 80);
}

/** The name for TLS SNI. It is empty for an IP address, which SNI does not allow (RFC 6066, section 3). */
function serverName(host: string): string {
  return net.isIP(host) === 0 ? host : "";
}

/** Starts TLS on an open connection. @param options its `host` is the name that the certificate must have */
export function startTls(
  socket: net.Socket,
  options: tls.ConnectionOptions & { readonly host: string },
): tls.TLSSocket {
  return tls.connect({ ...options, socket, servername: serverName(options.host) });
}
