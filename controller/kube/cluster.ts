/**
 * Finds the cluster and its credentials: a pod's service account, or a kubeconfig with tokens, certificates or
 * plug-ins. Only the credential modules of @kubernetes/client-node are loaded. Its generated models take 90 MB and over
 * a second to load, and the controller must hold 2,000 imports in 200 MB. api-client.ts makes the requests.
 */
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { newClusters, newContexts, newUsers } from "@kubernetes/client-node/dist/config_types.js";
import type { Cluster, User } from "@kubernetes/client-node/dist/config_types.js";
import { ExecAuth } from "@kubernetes/client-node/dist/exec_auth.js";
import { FileAuth } from "@kubernetes/client-node/dist/file_auth.js";
import { defined } from "../api/defined.ts";
import { Refusal } from "./refusal.ts";

export interface Connection {
  /** `https://10.0.0.1:6443`, without a slash at its end. */
  readonly server: string;
  /** The namespace of the service account or the kubeconfig context. */
  readonly namespace: string | undefined;
  /** Credentials for a request. They are reloaded when due, or if `fresh` is set. */
  access(options?: { readonly fresh?: boolean }): Promise<Access>;
  close(): void;
}

export interface Access {
  readonly headers: Readonly<Record<string, string>>;
  readonly agent: http.Agent;
}

export interface ConnectionOptions {
  /** Paths of kubeconfig files, in the form of $KUBECONFIG. If undefined, the pod's service account is used. */
  readonly kubeconfig: string | undefined;
  /** The kubeconfig context; by default the current one. */
  readonly context?: string | undefined;
  /**
   * The API server's address, which overrides the kubeconfig's. Without a kubeconfig, requests carry no credentials.
   */
  readonly server?: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** The interface of the official client's authenticators. */
interface Authenticator {
  isAuthProvider(user: User): boolean;
  applyAuthentication(user: User, options: https.RequestOptions): Promise<void>;
}

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const MAX_KUBECONFIG_BYTES = 4 * 1024 * 1024;

/** @throws Refusal if there is no cluster to be found */
export async function connect(options: ConnectionOptions): Promise<Connection> {
  const { cluster, user, namespace } = await findCluster(options);
  const { protocol } = new URL(cluster.server);
  if (protocol !== "https:" && protocol !== "http:")
    throw new Refusal(`${cluster.server} is not a valid API server URL`);
  const server = cluster.server.replace(/\/+$/, "");
  const isSecure = protocol === "https:";
  let caVersion = fileVersion(cluster.caFile);
  let fixed = tlsOf(cluster, user);
  let authenticators = await authenticatorsOf(user);
  let agent: http.Agent | undefined;
  let certificate: unknown;
  return {
    server,
    namespace,
    access: async ({ fresh = false } = {}) => {
      if (fresh) authenticators = await authenticatorsOf(user);
      const given: Record<string, string> = {};
      const auth: https.RequestOptions = { headers: given };
      for (const one of authenticators) if (one.isAuthProvider(user)) await one.applyAuthentication(user, auth);
      const headers = { ...headersOf(user), ...given };
      // The kubelet rewrites a pod's ca.crt when the cluster's CA is rotated, and unchanged with each new token.
      const version = fileVersion(cluster.caFile) ?? caVersion;
      const before = fixed;
      if (version !== caVersion) [fixed, caVersion] = [tlsOf(cluster, user), version];
      if (agent === undefined || auth.cert !== certificate || !isDeepStrictEqual(fixed, before)) {
        if (agent !== undefined) retire(agent);
        certificate = auth.cert;
        const own = auth.cert === undefined ? {} : { cert: auth.cert, key: auth.key };
        agent = await newAgent(isSecure, { ...fixed, ...own }, cluster.proxyUrl);
      }
      return { headers, agent };
    },
    close: () => agent?.destroy(),
  };
}

/** Closes the agent's connections, but lets running calls and watches end first. */
function retire(agent: http.Agent): void {
  agent.maxFreeSockets = 0;
  for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
}

interface FoundCluster {
  readonly cluster: Cluster;
  readonly user: User;
  readonly namespace: string | undefined;
}

async function findCluster({ kubeconfig, context, server, env }: ConnectionOptions): Promise<FoundCluster> {
  if (kubeconfig !== undefined && kubeconfig !== "") {
    const found = await readKubeconfig(kubeconfig.split(path.delimiter), context);
    return { ...found, cluster: { ...found.cluster, ...defined({ server }) } };
  }
  if (server !== undefined)
    return { cluster: { name: "", server, skipTLSVerify: false }, user: { name: "" }, namespace: undefined };
  if (context !== undefined) throw new Refusal(`cannot use the context ${context}: no kubeconfig file was found`);
  const [host, port] = [env["KUBERNETES_SERVICE_HOST"], env["KUBERNETES_SERVICE_PORT"]];
  if (host === undefined || port === undefined) {
    throw new Refusal(
      "no cluster is configured: not running in a pod, and neither --kubeconfig nor KUBECONFIG names a file",
    );
  }
  const namespaceFile = `${SERVICE_ACCOUNT}/namespace`;
  return {
    cluster: {
      name: "in-cluster",
      server: `https://${net.isIPv6(host) ? `[${host}]` : host}:${port}`,
      caFile: `${SERVICE_ACCOUNT}/ca.crt`,
      skipTLSVerify: false,
    },
    user: {
      name: "in-cluster",
      authProvider: { name: "tokenFile", config: { tokenFile: `${SERVICE_ACCOUNT}/token` } },
    },
    namespace: fs.existsSync(namespaceFile) ? fs.readFileSync(namespaceFile, "utf8").trim() : undefined,
  };
}

/** Merges kubeconfig files as kubectl does: the first definition of a name wins. */
async function readKubeconfig(files: readonly string[], chosen: string | undefined): Promise<FoundCluster> {
  const configs = await Promise.all(files.filter((file) => file !== "").map(readOneKubeconfig));
  const current = chosen ?? configs.find((one) => one.current !== undefined)?.current;
  const context = configs.flatMap((one) => one.contexts).find((one) => one.name === current);
  const cluster = configs.flatMap((one) => one.clusters).find((one) => one.name === context?.cluster);
  const user = configs.flatMap((one) => one.users).find((one) => one.name === context?.user);
  if (context === undefined || cluster === undefined || user === undefined) {
    const which = chosen === undefined ? "the current context" : `the context ${chosen}`;
    throw new Refusal(`${files.join(", ")}: ${which}, its cluster or its user is missing`);
  }
  return { cluster, user, namespace: context.namespace };
}

async function readOneKubeconfig(file: string) {
  if (fs.statSync(file).size > MAX_KUBECONFIG_BYTES) throw new Refusal(`${file} is too large for a kubeconfig file`);
  const { load } = await import("js-yaml");
  const found = load(fs.readFileSync(file, "utf8")) as Readonly<Record<string, unknown>> | null | undefined;
  if (typeof found !== "object" || found === null) throw new Refusal(`${file} is not a valid kubeconfig`);
  const list = (name: string): unknown => (Array.isArray(found[name]) ? found[name] : []);
  const absolute = (name: string | undefined): string | undefined =>
    isText(name) ? path.resolve(path.dirname(file), name) : undefined;
  const current = found["current-context"];
  // Makes the official client skip invalid entries instead of throwing.
  const lenient = { onInvalidEntry: "filter" } as const;
  return {
    clusters: newClusters(list("clusters"), lenient).map((one) => withFile(one, "caFile", absolute(one.caFile))),
    contexts: newContexts(list("contexts"), lenient),
    users: newUsers(list("users"), lenient).map((one) =>
      withFile(withFile(one, "certFile", absolute(one.certFile)), "keyFile", absolute(one.keyFile)),
    ),
    current: typeof current === "string" && current !== "" ? current : undefined,
  };
}

function withFile<T extends object>(object: T, field: keyof T, file: string | undefined): T {
  return file === undefined ? object : { ...object, [field]: file };
}

function tlsOf(cluster: Cluster, user: User): https.AgentOptions {
  return {
    // A cluster's CA may be an intermediate CA whose root certificate is not available here.
    allowPartialTrustChain: true,
    ...(cluster.skipTLSVerify ? { rejectUnauthorized: false } : {}),
    ...(isText(cluster.tlsServerName) ? { servername: cluster.tlsServerName } : {}),
    ...defined({
      ca: fileOrData(cluster.caFile, cluster.caData),
      cert: fileOrData(user.certFile, user.certData),
      key: fileOrData(user.keyFile, user.keyData),
    }),
  };
}

function fileVersion(file: string | undefined): string | undefined {
  const stat = isText(file) ? fs.statSync(file, { throwIfNoEntry: false }) : undefined;
  return stat && `${stat.ino} ${stat.size} ${stat.mtimeMs}`;
}

function fileOrData(file: string | undefined, base64: string | undefined): Buffer | undefined {
  if (isText(file)) return fs.readFileSync(file);
  return isText(base64) ? Buffer.from(base64, "base64") : undefined;
}

/** The official client may return null where its types say undefined. */
function isText(value: string | null | undefined): value is string {
  return value !== undefined && value !== null && value !== "";
}

function headersOf(user: User): Record<string, string> {
  const headers: Record<string, string> = {};
  if (isText(user.token)) headers["authorization"] = `Bearer ${user.token.trim()}`;
  else if (isText(user.username)) {
    headers["authorization"] = `Basic ${Buffer.from(`${user.username}:${user.password ?? ""}`).toString("base64")}`;
  }
  if (isText(user.impersonateUser)) headers["impersonate-user"] = user.impersonateUser;
  return headers;
}

/** New instances have no cached credentials, so they reread files and rerun plug-ins. */
async function authenticatorsOf(user: User): Promise<Authenticator[]> {
  const builtIn: Authenticator[] = [new ExecAuth(), new FileAuth()];
  const provider = (user.authProvider as { readonly name?: unknown } | null | undefined)?.name;
  if (provider === undefined || builtIn.some((one) => one.isAuthProvider(user))) return builtIn;
  if (provider !== "oidc") throw new Refusal(`credentials of the kind ${JSON.stringify(provider)} are not supported`);
  const { OpenIDConnectAuth } = await import("@kubernetes/client-node/dist/oidc_auth.js");
  return [new OpenIDConnectAuth()];
}

async function newAgent(
  isSecure: boolean,
  options: https.AgentOptions,
  proxyUrl: string | undefined,
): Promise<http.Agent> {
  const settings = { ...options, keepAlive: true, keepAliveMsecs: 30_000 };
  if (!isText(proxyUrl)) return isSecure ? new https.Agent(settings) : new http.Agent(settings);
  if (!/^https?:/.test(proxyUrl))
    throw new Refusal("unsupported proxy scheme: use an http or https proxy for the API server");
  if (!isSecure) return new (await import("http-proxy-agent")).HttpProxyAgent(proxyUrl, settings);
  return new (await import("https-proxy-agent")).HttpsProxyAgent(proxyUrl, settings);
}
