/** Fetches Nodes. They are not watched: they are large, and few plans need one. */
import { NODE } from "../api/kinds.ts";
import type { Node, StringMap, Volume } from "../api/kube.ts";
import { OUT_OF_SERVICE_TAINT } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { evictOldest } from "../kube/evict.ts";
import { tiedNode, topologyOf } from "../plan/common/topology.ts";

type Client = Pick<ApiClient, "find">;

/** A Node's name may come from an annotation, which tenants can write, so it is validated before use. */
export const NODE_NAME = /^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/;

const LABELS_CACHE_MS = 60_000;

export async function findNode(name: string, client: Client): Promise<Node | undefined> {
  return NODE_NAME.test(name) ? await client.find(NODE, name) : undefined;
}

export function isOutOfService(node: Node): boolean {
  return node.spec?.taints?.some(({ key }) => key === OUT_OF_SERVICE_TAINT) === true;
}

/** A node that is out of service counts as cordoned. */
export function isCordoned(node: Node): boolean {
  return node.spec?.unschedulable === true || isOutOfService(node);
}

/** The name of the node that a volume is tied to, and its Node if that has this name. Nothing is cached. */
export async function findTiedNode(
  volume: Volume | undefined,
  client: Client,
): Promise<{ readonly name: string; readonly node: Node | undefined } | undefined> {
  const topology = topologyOf(volume);
  const nodes = new Map<string, Node | undefined>();
  for (const value of new Set(topology.values())) nodes.set(value, await findNode(value, client));
  const name = tiedNode(topology, (one) => nodes.get(one)?.metadata.labels);
  return name === undefined ? undefined : { name, node: nodes.get(name) };
}

interface KnownNode {
  readonly labels: StringMap | undefined;
  readonly isCordoned: boolean;
  readonly at: number;
}

/** Gives plans the labels and cordons of Nodes. A plan cannot wait for an API call, so it is made again once they are fetched. */
export class NodeCache {
  readonly #client: Client;
  readonly #now: () => number;
  /** Oldest first. */
  readonly #known = new Map<string, KnownNode>();
  readonly #missing = new Set<string>();
  readonly #askedForCordon = new Set<string>();

  constructor(client: Client, now: () => number) {
    this.#client = client;
    this.#now = now;
  }

  labelsOf(name: string): StringMap | undefined {
    const known = this.#known.get(name);
    if (known === undefined || this.#isStale(known)) this.#missing.add(name);
    return known?.labels;
  }

  isCordoned(name: string): boolean {
    this.#askedForCordon.add(name);
    return this.#known.get(name)?.isCordoned === true;
  }

  /**
   * The Nodes that a plan has asked for in vain. Call it right after the plan.
   * @param since the start of the pass. What was known of a cordon before it is outdated.
   */
  takeMissing(since: number): readonly string[] {
    const outdated = [...this.#askedForCordon].filter((name) => (this.#known.get(name)?.at ?? -Infinity) < since);
    const names = [...new Set([...this.#missing, ...outdated])];
    this.#missing.clear();
    this.#askedForCordon.clear();
    return names;
  }

  async fetch(names: readonly string[]): Promise<void> {
    evictOldest(this.#known, (known) => this.#isStale(known));
    for (const name of names) {
      const node = await findNode(name, this.#client);
      this.#known.delete(name);
      this.#known.set(name, {
        labels: node && (node.metadata.labels ?? {}),
        isCordoned: node !== undefined && isCordoned(node),
        at: this.#now(),
      });
    }
  }

  #isStale({ at }: { readonly at: number }): boolean {
    return this.#now() - at >= LABELS_CACHE_MS;
  }
}
