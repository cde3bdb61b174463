/**
 * Runs one sequence of events on a cluster with golden images, lets it come to rest, and checks the invariants throughout.
 * At the end, every DataVolume must finish by the remedies that it states.
 */
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { DRIVERS } from "../drivers.ts";
import { EVENTS } from "./events.ts";
import { Invariants } from "./invariants.ts";
import { PVC, configure, goldenCluster, publish } from "./objects.ts";
import { regainNode } from "./other-programs.ts";
import { untilRefused } from "./random-sequences.ts";
import { CLUSTER_REMEDIES, REMEDIES, applyRemedies, assertNoneWaits, waitsForUser } from "./remedies.ts";

export async function simulate(
  { format, isPermitted, adopts = false, watchDelays = {}, drivers = [], isTainted = false, ...cron },
  events,
): Promise<void> {
  const driver = drivers.length === 0 ? undefined : Object.assign({}, ...drivers.map((name) => DRIVERS[name]));
  const cluster = await goldenCluster(cron, [1, 2], format, driver);
  cluster.model.isSecondNodeTainted = isTainted;
  const invariants = new Invariants(cluster);
  const annotations = adopts ? { [ANNOTATIONS.allowClaimAdoption]: "true" } : {};
  const world = { cluster, invariants, name: "", annotations, backups: [] };
  cluster.watchDelays = watchDelays;
  if (isPermitted) EVENTS.permit(world, 0, 0);
  for (const [at, [name, a, b, pause]] of events.entries()) {
    await untilRefused(() => EVENTS[name]({ ...world, name: `disk-${at}` }, a, b));
    invariants.check();
    const from = cluster.writes.length;
    if (typeof pause === "number") await cluster.run(pause);
    else await cluster.run(200, () => cluster.writes.slice(from).some((write) => write.startsWith(pause)));
  }
  cluster.model.maxExpandedSize = Infinity;
  cluster.model.cordonedNode = undefined;
  await EVENTS.stopPods(world, 0, 0);
  const removeUserPods = () => {
    for (const pod of cluster.all("Pod")) if (pod.metadata.name.startsWith("vm-")) cluster.model.remove(pod);
  };
  await cluster.settle(2);
  removeUserPods();
  const stuck = (await applyRemedies(world, CLUSTER_REMEDIES)).filter((one) => !waitsForUser(one));
  assertNoneWaits(stuck);
  cluster.api.podQuotas.clear();
  cluster.api.claimQuotas.clear();
  await configure(cluster, { importProxy: null });
  await regainNode(cluster);
  await cluster.settle();
  // Outdates every import, so that whatever holds one back shows.
  for (const version of ["a", "b"].slice(0, cron.importsToKeep)) {
    await publish(cluster, version);
    await cluster.settle();
  }
  await applyRemedies(world, CLUSTER_REMEDIES);
  invariants.checkAtRest();
  for (const object of cluster.model.all().filter(({ metadata }) => metadata.annotations?.["forged"])) {
    invariants.excuse(cluster.find(PVC, object.metadata.namespace, object.metadata.name));
    cluster.model.remove(object);
  }
  assertNoneWaits(await applyRemedies(world, REMEDIES));
}
