/**
 * Reads the import proxy's CA certificates from the ConfigMap that CDIConfig names, in the controller's namespace. It
 * is fetched on demand and refreshed periodically, since a watch would need permission for all ConfigMaps there.
 */
import { isDeepStrictEqual } from "node:util";
import type { CdiConfig } from "../api/cdi.ts";
import { CONFIG_MAP } from "../api/kinds.ts";
import type { ConfigMap, StringMap } from "../api/kube.ts";
import { isMap } from "../api/merge-patch.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { ApiError } from "../kube/api-error.ts";
import type { Log } from "../kube/log.ts";
import type { FoundCertificates } from "../plan/common/cluster-facts.ts";

export interface ProxyCertificatesOptions {
  readonly client: Pick<ApiClient, "get">;
  readonly log: Log;
  readonly now: () => number;
  /** The controller's namespace. */
  readonly namespace: string;
}

const CACHE_MS = 60_000;
/** A missing ConfigMap is looked up again sooner, because it blocks imports. */
const MISSING_CACHE_MS = 5_000;

export class ProxyCertificates {
  readonly #options: ProxyCertificatesOptions;
  #name = "";
  #found: FoundCertificates | undefined;
  #dueAt = 0;
  #fetching: Promise<void> | undefined;

  constructor(options: ProxyCertificatesOptions) {
    this.#options = options;
  }

  /**
   * The last result. It is the same object for as long as its content is unchanged, and undefined if CDIConfig names no
   * ConfigMap.
   */
  get found(): FoundCertificates | undefined {
    return this.#found;
  }

  /** Milliseconds until the next refresh; undefined if CDIConfig names no ConfigMap. */
  get dueInMs(): number | undefined {
    return this.#name === "" ? undefined : Math.max(0, this.#dueAt - this.#options.now());
  }

  /** Fetches the ConfigMap if that is due. Concurrent callers share one request. */
  async refresh(config: CdiConfig | undefined): Promise<void> {
    const name = nameIn(config);
    if (name !== this.#name) {
      this.#name = name;
      this.#found = undefined;
      this.#dueAt = 0;
      this.#fetching = undefined;
    }
    if (name === "" || this.#options.now() < this.#dueAt) return;
    this.#fetching ??= this.#fetch(name);
    await this.#fetching;
  }

  async #fetch(name: string): Promise<void> {
    const { now, namespace } = this.#options;
    const found = await this.#find(name);
    // CDIConfig may have been changed to name another ConfigMap during the request.
    if (name !== this.#name) return;
    const isMissing = "missing" in found;
    // Keep the previous certificates if the API server does not answer.
    const isKnown = !isMissing || this.#found === undefined || found.missing === missing(namespace, name);
    if (isKnown && !isDeepStrictEqual(found, this.#found)) this.#found = found;
    this.#dueAt = now() + (isMissing ? MISSING_CACHE_MS : CACHE_MS);
    this.#fetching = undefined;
  }

  async #find(name: string): Promise<FoundCertificates> {
    const { client, log, namespace } = this.#options;
    try {
      const { data, binaryData } = (await client.get(CONFIG_MAP, name, namespace)) as ConfigMap;
      return { data: textsIn(data), binaryData: textsIn(binaryData) };
    } catch (error) {
      if (error instanceof ApiError && error.isNotFound) return { missing: missing(namespace, name) };
      log.warn("cannot read the certificates of the proxy", { namespace, name, error });
      return { missing: `ConfigMap ${namespace}/${name} with the proxy's certificates cannot be read` };
    }
  }
}

function missing(namespace: string, name: string): string {
  return `ConfigMap ${namespace}/${name} is missing, which CDIConfig names for the proxy's certificates`;
}

function nameIn(config: CdiConfig | undefined): string {
  const name: unknown = config?.status?.importProxy?.trustedCAProxy;
  return typeof name === "string" ? name : "";
}

function textsIn(data: unknown): StringMap {
  if (!isMap(data)) return {};
  return Object.fromEntries(Object.entries(data).filter(([, value]) => typeof value === "string")) as StringMap;
}
