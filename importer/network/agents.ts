/**
 * The keep-alive agents of a client: direct or through a proxy, with the client's TLS trust settings.
 *
 * Agents are created on demand, so a plain HTTP transfer never reads a certificate.
 */
import { addAbortListener } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import type tls from "node:tls";
import { HttpProxyAgent } from "http-proxy-agent";
import { authOf, basicHeader, withoutAuth } from "./basic-auth.ts";
import { CONNECT_OPTIONS } from "./local-lookup.ts";
import { proxyFor, type ProxySettings } from "./proxies.ts";
import { SocketError } from "./redact.ts";
import { prepareDial, type Route } from "./route.ts";
import {
  serverTlsOptions,
  trustedConnection,
  type ClientCertificate,
  type KnownServer,
  type TrustSettings,
} from "./tls-trust.ts";

export interface AgentSettings {
  readonly trust: TrustSettings;
  /** Certificates that are accepted without a CA, as `parseThumbprint` returns them. They do not apply to a proxy. */
  readonly thumbprints?: readonly string[] | undefined;
  /** Set by a client that calls only one server. */
  readonly server?: KnownServer;
  readonly proxies: ProxySettings;
  /** Also sent to proxies. */
  readonly userAgent: string;
  /** Replaces `userAgent` in CONNECT requests. */
  readonly tunnelUserAgent?: string | undefined;
  /** The time that a proxy has to answer CONNECT, and then for the handshake. By default only closing the agents ends the wait. */
  readonly tunnelTimeoutMs?: number;
}

const KEPT_ALIVE = { keepAlive: true, keepAliveMsecs: 30_000, ...CONNECT_OPTIONS };

type Connected = (error: unknown, socket?: net.Socket) => void;

export class Agents {
  readonly #settings: AgentSettings;
  readonly #client: ClientCertificate | undefined;
  readonly #agents = new Map<string, http.Agent>();
  readonly #closing = new AbortController();
  #warnings: readonly string[] = [];
  #serverTls: tls.ConnectionOptions | undefined;

  /** @param client the TLS client certificate, which is presented to servers but not to proxies */
  constructor(settings: AgentSettings, client?: ClientCertificate) {
    this.#client = client;
    this.#settings = settings;
  }

  /** Warnings about certificate files that were skipped. Empty until TLS is first used. */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  /** @throws UsageError for an unsupported proxy scheme */
  for(url: URL): http.Agent {
    const { proxy } = this.routeTo(url);
    const key = `${url.protocol} ${proxy?.url.href ?? ""}`;
    const agent = this.#agents.get(key) ?? (url.protocol === "https:" ? this.#secureAgent() : this.#plainAgent(proxy));
    this.#agents.set(key, agent);
    return agent;
  }

  /** @throws UsageError for an unsupported proxy scheme */
  routeTo(url: URL): Route {
    const { proxies, trust, thumbprints, server, tunnelTimeoutMs } = this.#settings;
    const named = proxyFor(url, proxies);
    const proxy = named && {
      url: withoutAuth(named),
      headers: this.#proxyHeaders(named, url.protocol === "https:"),
      tlsOptions: () => this.#tlsOptions(),
      timeoutMs: tunnelTimeoutMs,
    };
    return {
      url,
      proxy,
      tlsOptions: () =>
        server === undefined
          ? this.#tlsOptions(this.#client)
          : (this.#serverTls ??= serverTlsOptions(trust, server, this.#client)),
      thumbprints: trust.insecure ? undefined : thumbprints,
    };
  }

  close(): void {
    this.#closing.abort();
    for (const agent of this.#agents.values()) agent.destroy();
    this.#agents.clear();
  }

  #plainAgent(proxy: Route["proxy"]): http.Agent {
    if (proxy === undefined) return new http.Agent(KEPT_ALIVE);
    const trust = proxy.url.protocol === "https:" ? this.#tlsOptions() : {};
    const agent = new HttpProxyAgent(proxy.url, { ...KEPT_ALIVE, ...trust, headers: proxy.headers });
    const connect = agent.connect.bind(agent);
    if (proxy.url.protocol === "https:")
      agent.connect = async (request, options) => await this.#secured(await connect(request, options));
    return agent;
  }

  /**
   * Creates the agent for https. It connects through `route.ts`, as the separate client for image data does, so that
   * proxy tunnels and certificate checks are the same for all requests.
   */
  #secureAgent(): http.Agent {
    const agent = new https.Agent(KEPT_ALIVE);
    agent.createConnection = (target, done) => void this.#connect(target, done as Connected);
    return agent;
  }

  async #connect({ host, port, servername }: https.RequestOptions, done: Connected): Promise<void> {
    try {
      const url = new URL(`https://${net.isIPv6(host ?? "") ? `[${host}]` : host}:${port}`);
      const name = this.#settings.server?.name ?? (servername || url.host);
      const route = this.routeTo(url);
      const dial = await prepareDial(route, name, this.#closing.signal);
      done(null, route.proxy === undefined ? dial() : await this.#secured(dial()));
    } catch (error) {
      done(error);
    }
  }

  /**
   * Waits for a TLS handshake that is under way. Node.js fails a request whose connected socket has unread bytes, and would
   * take the server's first message for those.
   */
  async #secured(socket: net.Socket): Promise<net.Socket> {
    const { tunnelTimeoutMs } = this.#settings;
    const giveUp = (): void => void socket.destroy(new SocketError("the TLS handshake did not finish", "ETIMEDOUT"));
    using _closing = addAbortListener(this.#closing.signal, giveUp);
    using _timer = tunnelTimeoutMs === undefined ? undefined : setTimeout(giveUp, tunnelTimeoutMs);
    // A wrong thumbprint destroys the socket in an earlier listener, and its error follows.
    return await new Promise((resolve, reject) => {
      socket.on("error", reject).once("secureConnect", () => void (socket.destroyed || resolve(socket)));
    });
  }

  /**
   * The proxy's credentials go in a header and not in its URL, because the proxy agent passes that URL to event
   * listeners.
   */
  #proxyHeaders(proxy: URL, makesTunnel: boolean): Record<string, string> {
    const { userAgent, tunnelUserAgent = userAgent } = this.#settings;
    const headers = { "User-Agent": makesTunnel ? tunnelUserAgent : userAgent };
    const auth = authOf(proxy);
    return auth === undefined ? headers : { ...headers, "Proxy-Authorization": basicHeader(auth) };
  }

  #tlsOptions(client?: ClientCertificate): tls.ConnectionOptions {
    const { options, warnings } = trustedConnection(this.#settings.trust, client);
    this.#warnings = warnings;
    return options;
  }
}
