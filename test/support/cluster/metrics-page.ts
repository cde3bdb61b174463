/**
 * The metrics page of a leader that has these objects in its cache.
 */
import type { KubeObject } from "../../../controller/api/kube.ts";
import { ClusterCache } from "../../../controller/kube/cache.ts";
import { createMetrics } from "../../../controller/kube/metrics.ts";
import type { InstallationHealth } from "../../../controller/plan/cdi-config/installation-health.ts";
import { addClusterMetrics } from "../../../controller/reconcile/cluster-metrics.ts";
import { clusterFacts } from "../../../controller/reconcile/observe.ts";
import { settings } from "./objects.ts";

export async function leaderPage(objects: readonly KubeObject[], health?: InstallationHealth): Promise<string> {
  const cache = new ClusterCache();
  for (const object of objects) cache.apply(object);
  const metrics = createMetrics();
  metrics.observe({ queue: () => undefined, cache });
  addClusterMetrics(metrics, { cache, facts: clusterFacts(cache, settings()), health: () => health });
  return (await metrics.page()).text;
}
