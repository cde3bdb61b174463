/**
 * Builds what the planner observes of the test DataVolume from a list of objects.
 */
import type { KubeObject } from "../../../controller/api/kube.ts";
import { ClusterCache } from "../../../controller/kube/cache.ts";
import type { ObservedDataVolume } from "../../../controller/plan/data-volume/observed.ts";
import { clusterFacts, observe } from "../../../controller/reconcile/observe.ts";
import type { Asides } from "../../../controller/reconcile/observe.ts";
import { NAME, NAMESPACE, settings } from "./objects.ts";

export const NO_ASIDES: Asides = { pending: undefined, rejected: undefined, progress: undefined };

export function observeObjects(
  objects: readonly KubeObject[],
  now: Date,
  asides: Partial<Asides> = {},
): ObservedDataVolume {
  const cache = new ClusterCache();
  for (const object of objects) cache.apply(object);
  const facts = clusterFacts(cache, settings());
  return observe(cache, { namespace: NAMESPACE, name: NAME, now, asides: { ...NO_ASIDES, ...asides }, facts });
}
