/** Asks whether a Node exists and responds. */
import { NODE } from "../api/kinds.ts";
import type { Node } from "../api/kube.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { evictOldest } from "../kube/evict.ts";
import type { NodeLoss } from "../plan/data-volume/observed.ts";
import { NODE_NAME, isOutOfService } from "./nodes.ts";

/**
 * How long a responding Node is cached. Kubernetes removes the pods of a deleted Node after 40 s, which triggers a
 * plan. This time is shorter, so that plan does not see the deleted Node as responding.
 */
const CACHE_MS = 30_000;

export class LostNodes {
  readonly #client: Pick<ApiClient, "find">;
  readonly #now: () => number;
  /** When each Node was last found responding, oldest first. */
  readonly #found = new Map<string, number>();

  constructor(client: Pick<ApiClient, "find">, now: () => number) {
    this.#client = client;
    this.#now = now;
  }

  async among(names: readonly string[]): Promise<ReadonlyMap<string, NodeLoss>> {
    evictOldest(this.#found, (at) => this.#now() - at >= CACHE_MS);
    const lost = new Map<string, NodeLoss>();
    for (const name of new Set(names)) {
      if (!NODE_NAME.test(name) || this.#found.has(name)) continue;
      const loss = await this.#lossOf(name);
      if (loss === undefined) this.#found.set(name, this.#now());
      else lost.set(name, loss);
    }
    return lost;
  }

  async #lossOf(name: string): Promise<NodeLoss | undefined> {
    const node: Node | undefined = await this.#client.find(NODE, name);
    if (node === undefined) return "deleted";
    const ready = node.status?.conditions?.find(({ type }) => type === "Ready");
    if (ready?.status !== "True" && isOutOfService(node)) return "out-of-service";
    return ready?.status === "Unknown" ? "silent" : undefined;
  }
}
