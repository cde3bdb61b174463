/**
 * The keep-alive agents of a client: direct or through a proxy, with the client's TLS trust settings.
 *
 * Agents are created on demand, so a plain HTTP transfer never reads a certificate.
 */
import http from "node:http";
import https from "node:https";
import type tls from "node:tls";
import type { PeerCertificate } from "node:tls";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";
import { authOf, basicHeader, withoutAuth } from "./basic-auth.ts";
import { PROXY_STATUS } from "./failure.ts";
import { CONNECT_OPTIONS } from "./local-lookup.ts";
import { proxyFor } from "./proxies.ts";
import type { ProxySettings } from "./proxies.ts";
import type { Route } from "./route.ts";
import { checkOnHandshake, connectPinned, UNCHECKED } from "./thumbprint.ts";
import { trustedConnection } from "./tls-trust.ts";
import type { TrustSettings } from "./tls-trust.ts";

export interface AgentSettings {
  readonly trust: TrustSettings;
  /** Certificates that are accepted without a CA, as `parseThumbprint` returns them. They do not apply to a proxy. */
  readonly thumbprints?: readonly string[] | undefined;
  readonly proxies: ProxySettings;
  /** Also sent to proxies. */
  readonly userAgent: string;
  /** Replaces `userAgent` in CONNECT requests. */
  readonly tunnelUserAgent?: string | undefined;
}

/** The most connections that a download uses. Further idle ones are closed. */
const KEPT_ALIVE = 16;

export class Agents {
  readonly #settings: AgentSettings;
  readonly #agents = new Map<string, http.Agent>();
  #tls: tls.ConnectionOptions | undefined;
  #warnings: readonly string[] = [];

  constructor(settings: AgentSettings) {
    this.#settings = settings;
  }

  /** Skipped certificates; empty until TLS is first used. */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  /** @throws UsageError for an unsupported proxy scheme */
  for(url: URL): http.Agent {
    const proxy = proxyFor(url, this.#settings.proxies);
    const key = `${url.protocol} ${proxy?.href ?? ""}`;
    const agent = this.#agents.get(key) ?? this.#make(url.protocol === "https:", proxy);
    this.#agents.set(key, agent);
    return agent;
  }

  /** For a request that uses no agent. @throws UsageError for an unsupported proxy scheme */
  routeTo(url: URL): Route {
    const named = proxyFor(url, this.#settings.proxies);
    const proxy = named && { url: withoutAuth(named), headers: this.#proxyHeaders(named, url.protocol === "https:") };
    return { url, proxy, tlsOptions: () => this.#tlsOptions(), thumbprints: this.#thumbprints };
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy();
    this.#agents.clear();
  }

  get #thumbprints(): readonly string[] | undefined {
    return this.#settings.trust.insecure ? undefined : this.#settings.thumbprints;
  }

  #make(isSecure: boolean, proxy: URL | undefined): http.Agent {
    const kept = { keepAlive: true, maxFreeSockets: KEPT_ALIVE, ...CONNECT_OPTIONS };
    if (proxy === undefined)
      return isSecure ? direct({ ...kept, ...this.#tlsOptions() }, this.#thumbprints) : new http.Agent(kept);
    const settings = {
      ...kept,
      ...(isSecure || proxy.protocol === "https:" ? this.#tlsOptions() : {}),
      headers: this.#proxyHeaders(proxy, isSecure),
    };
    const bare = withoutAuth(proxy);
    return isSecure
      ? tunnel(bare, settings, this.#tlsOptions(), this.#thumbprints)
      : new HttpProxyAgent(bare, settings);
  }

  /** Credentials go in a header, because the agents expose the proxy URL to event listeners. */
  #proxyHeaders(proxy: URL, makesTunnel: boolean): Record<string, string> {
    const { userAgent, tunnelUserAgent = userAgent } = this.#settings;
    const headers = { "User-Agent": makesTunnel ? tunnelUserAgent : userAgent };
    const auth = authOf(proxy);
    return auth === undefined ? headers : { ...headers, "Proxy-Authorization": basicHeader(auth) };
  }

  #tlsOptions(): tls.ConnectionOptions {
    if (this.#tls !== undefined) return this.#tls;
    const { options, warnings } = trustedConnection(this.#settings.trust);
    this.#warnings = warnings;
    this.#tls = options;
    return options;
  }
}

function direct(options: https.AgentOptions, thumbprints: readonly string[] | undefined): http.Agent {
  if (thumbprints === undefined) return new https.Agent(options);
  // A resumed session shows no certificate.
  const agent = new https.Agent({ ...options, maxCachedSessions: 0 });
  const connect = agent.createConnection.bind(agent);
  agent.createConnection = (target) =>
    connectPinned(thumbprints, (more) => connect({ ...target, ...more }) as tls.TLSSocket);
  return agent;
}

type TunnelSettings = ConstructorParameters<typeof HttpsProxyAgent<string>>[1];

function tunnel(
  proxy: URL,
  settings: TunnelSettings,
  options: tls.ConnectionOptions,
  thumbprints: readonly string[] | undefined,
): http.Agent {
  const agent = new HttpsProxyAgent<string>(proxy, settings);
  // The agent's options apply only to the proxy connection, but the origin must be verified too. The host is passed
  // explicitly: an IP address would be lost, and the certificate checked against "localhost".
  const connect = agent.connect.bind(agent);
  const { checkServerIdentity: check } = options;
  agent.connect = async (request, target) => {
    const host = target.host ?? "";
    const verified =
      check === undefined ? {} : { checkServerIdentity: (_: string, peer: PeerCertificate) => check(host, peer) };
    const unchecked = thumbprints && UNCHECKED;
    const socket = await connect(request, { ...target, ...options, ...verified, ...unchecked } as typeof target);
    return thumbprints === undefined ? socket : checkOnHandshake(socket as tls.TLSSocket, thumbprints);
  };
  // By default the agent passes a refused CONNECT on as the origin's response, so a proxy could inject an image.
  agent.on("proxyConnect", (answer: { readonly statusCode: number }) => {
    if (answer.statusCode === 200) return;
    throw Object.assign(new Error("refused"), { code: `${PROXY_STATUS}${answer.statusCode}` });
  });
  return agent;
}
