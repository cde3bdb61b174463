/**
 * How the upload proxy is reached: at its own URL, or through the API server's service proxy.
 */
import fs from "node:fs";
import https from "node:https";
import tls from "node:tls";
import type { CdiConfig } from "../../controller/api/cdi.ts";
import { CACHED_KINDS } from "../../controller/api/kinds.ts";
import { ANNOTATIONS, CONFIG_NAME, UPLOAD_PROXY_SERVICE } from "../../controller/api/names.ts";
import { ApiClient } from "../../controller/kube/api-client.ts";
import type { Access, Connection } from "../../controller/kube/cluster.ts";
import { PROXY_IDENTITY } from "../../importer/contract/transfer.ts";
import { UsageError, asError } from "../../importer/errors.ts";
import type { CommandIo } from "../output/command-io.ts";
import { clusterError, printable } from "./remote-error.ts";

export interface ProxyFlags {
  readonly proxyUrl?: string;
  readonly cacert?: string;
  readonly insecure?: true;
}

export interface ProxyRoute {
  /** Without a trailing slash. */
  readonly url: string;
  readonly isDirect: boolean;
  access(): Promise<Access>;
}

const SERVICE = `https:${UPLOAD_PROXY_SERVICE}:443`;

export async function findProxy(connection: Connection, flags: ProxyFlags, env: CommandIo["env"]): Promise<ProxyRoute> {
  const config = (await new ApiClient(connection)
    .get(CACHED_KINDS.CDIConfig, CONFIG_NAME)
    .catch((error: unknown) => Promise.reject(clusterError("read decant's CDIConfig", error)))) as CdiConfig;
  const url = flags.proxyUrl || config.spec.uploadProxyURLOverride || config.status?.uploadProxyURL;
  if (!url) {
    const namespace = encodeURIComponent(config.metadata.annotations?.[ANNOTATIONS.namespace] ?? "decant");
    const path = `/api/v1/namespaces/${namespace}/services/${SERVICE}/proxy`;
    return { url: connection.server + path, isDirect: false, access: () => connection.access() };
  }
  const ca = [...tls.getCACertificates(), config.status?.uploadProxyCA ?? [], readCa(flags)].flat();
  const agent = new https.Agent({
    keepAlive: true,
    proxyEnv: env,
    secureContext: tls.createSecureContext({ ca, allowPartialTrustChain: true }),
    rejectUnauthorized: flags.insecure !== true,
    // A NodePort or port-forward address is not in the proxy's certificate. No public CA issues its internal name.
    checkServerIdentity: (host, peer) =>
      tls.checkServerIdentity(PROXY_IDENTITY, peer) && tls.checkServerIdentity(host, peer),
  });
  return { url: httpsUrl(url), isDirect: true, access: () => Promise.resolve({ agent, headers: {} }) };
}

function readCa({ cacert }: ProxyFlags): string[] {
  try {
    return cacert === undefined ? [] : [fs.readFileSync(cacert, "utf8")];
  } catch (error) {
    throw new UsageError(`cannot read --cacert: ${asError(error).message}`);
  }
}

/** Like virtctl, assumes https for a bare host. */
function httpsUrl(text: string): string {
  const url = URL.parse(text.includes("://") ? text : `https://${text}`);
  if (url?.protocol !== "https:") throw new UsageError(`the proxy's URL must be https, not ${printable(text)}`);
  return url.origin + url.pathname.replace(/\/+$/, "");
}
