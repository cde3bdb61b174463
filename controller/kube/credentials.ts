/**
 * The headers and the client certificate that identify a user to the API server.
 */
import type { Environment } from "../../importer/contract/config.ts";
import { basicHeader } from "../../importer/network/basic-auth.ts";
import type { ClientCertificate } from "../../importer/network/tls-trust.ts";
import { isMap } from "../api/merge-patch.ts";
import {
  fileOrData,
  readTextFile,
  type Cluster,
  type Impersonation,
  type LoginPlugin,
  type User,
} from "./kubeconfig.ts";
import { runLoginPlugin, type PluginLogin } from "./login-plugin.ts";
import { Refusal } from "./refusal.ts";

export interface Identity {
  readonly headers: Readonly<Record<string, string | string[]>>;
  /** Set if a plug-in supplied one. It replaces the user's own. */
  readonly certificate: ClientCertificate | undefined;
}

/** The kubelet replaces a token long before it expires. client-go rereads the file as often. */
const TOKEN_FILE_MS = 60_000;

export class Credentials {
  readonly #user: User;
  readonly #cluster: Cluster;
  readonly #env: Environment;
  readonly #closing = new AbortController();
  /** As in kubectl, other credentials take precedence over a plug-in. It runs if the server refuses them. */
  #usesPlugin: boolean;
  #login: PluginLogin | undefined;
  /** Concurrent requests share one run of the plug-in, so that the user is asked once. */
  #running: Promise<PluginLogin> | undefined;
  #fromFile: { readonly token: string; readonly rereadAtMs: number } | undefined;

  /** @throws Refusal for an unsupported kind of credentials */
  constructor(user: User, cluster: Cluster, env: Environment) {
    const provider = user.authProvider?.["name"] ?? "oidc";
    if (provider !== "oidc") throw new Refusal(`credentials of the kind ${JSON.stringify(provider)} are not supported`);
    this.#user = user;
    this.#cluster = cluster;
    this.#env = env;
    this.#usesPlugin = !hasStoredLogin(user);
  }

  /** @param fresh the server refused the last credentials, so files are reread and a plug-in is rerun */
  async identity(fresh: boolean): Promise<Identity> {
    const { plugin, username, password = "", impersonation } = this.#user;
    if (fresh) [this.#usesPlugin, this.#login, this.#fromFile] = [true, undefined, undefined];
    const login = plugin !== undefined && this.#usesPlugin ? await this.#pluginLogin(plugin) : undefined;
    const token = login?.token ?? this.#storedToken() ?? oidcToken(this.#user);
    const authorization = token ? `Bearer ${token.trim()}` : username && basicHeader({ user: username, password });
    return {
      headers: { ...(authorization && { authorization }), ...(impersonation && impersonationHeaders(impersonation)) },
      certificate: login?.certificate,
    };
  }

  /** Ends a plug-in that is still running. */
  close(): void {
    this.#closing.abort();
  }

  async #pluginLogin(plugin: LoginPlugin): Promise<PluginLogin> {
    if (this.#login !== undefined && this.#login.expiresAtMs > Date.now()) return this.#login;
    this.#running ??= runLoginPlugin(plugin, this.#cluster, this.#env, this.#closing.signal).finally(
      () => (this.#running = undefined),
    );
    return (this.#login = await this.#running);
  }

  /** As in kubectl, `tokenFile` wins over `token` if it can be read. */
  #storedToken(): string | undefined {
    const { token, tokenFile } = this.#user;
    if (tokenFile === undefined) return token;
    if (this.#fromFile === undefined || this.#fromFile.rereadAtMs <= Date.now()) {
      try {
        this.#fromFile = { token: readTextFile(tokenFile, "token").trim(), rereadAtMs: Date.now() + TOKEN_FILE_MS };
      } catch (error) {
        if (token !== undefined) return token;
        throw error;
      }
    }
    return this.#fromFile.token || token;
  }
}

function hasStoredLogin({ token, tokenFile, username, certFile, certData }: User): boolean {
  return (token ?? tokenFile ?? username ?? certFile ?? certData) !== undefined;
}

export function clientCertificateOf(user: User): ClientCertificate | undefined {
  const [cert, key] = [fileOrData(user.certFile, user.certData), fileOrData(user.keyFile, user.keyData)];
  return cert === undefined || key === undefined ? undefined : { cert, key };
}

/**
 * As in kubectl, a token or a password takes precedence over the provider.
 * @throws Refusal if the provider has no usable token, and the user no other login
 */
function oidcToken(user: User): string | undefined {
  if (user.authProvider === undefined || user.username !== undefined) return undefined;
  const config = user.authProvider["config"];
  const token = isMap(config) && typeof config["id-token"] === "string" ? config["id-token"] : "";
  const fault = idTokenFault(token);
  if (fault === undefined) return token;
  if (hasStoredLogin(user)) return undefined;
  throw new Refusal(`the kubeconfig's id-token ${fault}`);
}

function idTokenFault(token: string): string | undefined {
  const advice = "run kubectl once, as in kubectl get pods, to renew it";
  if (token === "") return `is missing; ${advice}`;
  const [, payload = "", ...signature] = token.split(".");
  let claims: unknown;
  try {
    if (signature.length === 1) claims = JSON.parse(Buffer.from(payload, "base64url").toString());
  } catch {
    // The parser's message quotes the token.
  }
  if (!isMap(claims)) return "is not a JSON web token";
  return Number(claims["exp"] ?? Infinity) * 1000 >= Date.now() ? undefined : `has expired; ${advice}`;
}

function impersonationHeaders({ user, uid, groups, extra }: Impersonation): Identity["headers"] {
  // Node.js sends each character of a header as one byte, and the server expects UTF-8.
  const bytes = (text: string): string => Buffer.from(text).toString("latin1");
  const name = (key: string): string => `impersonate-extra-${encodeURIComponent(key).replaceAll(/[()]/g, escape)}`;
  return {
    "impersonate-user": bytes(user),
    ...(uid && { "impersonate-uid": bytes(uid) }),
    "impersonate-group": groups.map(bytes),
    ...Object.fromEntries(extra.map(([key, values]) => [name(key), values.map(bytes)])),
  };
}
