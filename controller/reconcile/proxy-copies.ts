/**
 * Tracks the copies of the proxy's CA ConfigMap that unfinished imports use
 * (plan/data-volume/worker/proxy-config-map.ts). ConfigMaps are not watched, so after each change of the certificates,
 * this fetches a copy on every pass until it matches them.
 */
import { CONFIG_MAP } from "../api/kinds.ts";
import type { Claim, ConfigMap } from "../api/kube.ts";
import type { ApiClient } from "../kube/api-client.ts";
import type { Log } from "../kube/log.ts";
import type { FoundCertificates } from "../plan/common/cluster-facts.ts";
import { proxyConfigMapName } from "../plan/common/pod/proxy-certificates.ts";
import { replacingPatch } from "../plan/common/replacing-patch.ts";
import type { ObservedDataVolume } from "../plan/data-volume/observed.ts";

export interface ProxyCopiesOptions {
  readonly client: Pick<ApiClient, "find">;
  readonly log: Log;
}

export class ProxyCopies {
  readonly #options: ProxyCopiesOptions;
  /** The certificates that each PVC's copy was last seen to hold, by the PVC's UID. */
  readonly #seen = new Map<string, FoundCertificates>();

  constructor(options: ProxyCopiesOptions) {
    this.#options = options;
  }

  /**
   * Fetches the copy of the proxy's CA ConfigMap that this PVC's import uses.
   * @param certificates compared by identity, so pass the same object for as long as its content is unchanged
   * @returns undefined if the copy need not be fetched
   */
  async fetch(claim: Claim, certificates: FoundCertificates | undefined): Promise<ObservedDataVolume["proxyCopy"]> {
    const { namespace, name, uid = "" } = claim.metadata;
    if (certificates === undefined || "missing" in certificates) return undefined;
    if (this.#seen.get(uid) === certificates) return undefined;
    try {
      const copy = await this.#options.client.find(CONFIG_MAP, proxyConfigMapName(name), namespace);
      if (copy === undefined) return "none";
      // The API server omits empty maps.
      const { data = {}, binaryData = {} } = copy as ConfigMap;
      const differs = replacingPatch({ data, binaryData }, certificates) !== undefined;
      if (!differs) this.#seen.set(uid, certificates);
      return copy as ConfigMap;
    } catch (error) {
      this.#options.log.warn("cannot read the copy of the proxy's CA ConfigMap", { namespace, claim: name, error });
      return undefined;
    }
  }

  /** Call when the PVC is deleted. */
  forget(uid: string): void {
    this.#seen.delete(uid);
  }
}
