/**
 * For tests that clone a disk or its snapshot on two nodes, with one of DRIVERS.
 */
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { snapshotOf } from "../../../../controller/plan/common/snapshots.ts";
import { SNAPSHOT_CLASS } from "../clone-run.ts";
import { NODE_LABEL } from "../drivers.ts";
import { CSI_CLASS } from "../objects.ts";
import { ADMIN } from "./model-api.ts";
import { GOLDEN, PVC, cdiObject, claimSpec, fromUrl, goldenCluster, importOf, publish } from "./objects.ts";
import { BASE, IMMEDIATE, messages, target, vm } from "./one-disk.ts";

export const GIB = 1024 ** 3;
export const [HOME, AWAY] = ["node-1b", "node-1"];
export const OWN = { source: { snapshot: { namespace: GOLDEN, name: "own" } } };
export const DONE = ["Succeeded", BASE];

/** `disk` and the cron's snapshot are on HOME. Everything else goes to AWAY if it can. */
export async function clusterWith(driver) {
  const cluster = await goldenCluster({}, [], "snapshot", driver);
  cluster.model.chooseNode = (nodes) => nodes.at(-1);
  const spec = { ...fromUrl("base"), pvc: claimSpec(CSI_CLASS) };
  await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "disk", spec));
  await publish(cluster, 1);
  await cluster.settle();
  cluster.model.chooseNode = (nodes) => nodes[0];
  return cluster;
}

export async function takeSnapshot(cluster) {
  await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "own" }, "disk", SNAPSHOT_CLASS.metadata.name));
  await cluster.settle();
}

export async function deleteDisk(cluster) {
  cluster.model.remove(vm(cluster, "disk"));
  await cluster.settle();
}

export async function startWithStorage(cluster, from, more) {
  const spec = { ...from, storage: claimSpec(CSI_CLASS, more) };
  await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "vm", spec));
}

/** Runs the command that ends the DataVolume's message. */
export async function annotateAsAdvised(cluster, placeholder = "", value = "") {
  const [, namespace, kind, name, key, text] = /kubectl annotate --overwrite -n (\S+) (\S+) (\S+) (\S+?)=(\S+)$/m.exec(
    messages(cluster),
  );
  const object = cluster.find(kind === "pvc" ? PVC : "VolumeSnapshot", namespace, name);
  await cluster.annotate(object, { [key]: text.replace(placeholder, value) });
}

export const strategyOf = (cluster) => target(cluster).metadata.annotations[ANNOTATIONS.cloneType];
export const goldenContent = (cluster) => cluster.contentOf(cluster.find("VolumeSnapshot", GOLDEN, importOf(1)));
export const created = (cluster, start) => cluster.model.created.filter((one) => one.startsWith(start));
export const onAway = { ...IMMEDIATE, [ANNOTATIONS.placementNodeSelector]: JSON.stringify({ [NODE_LABEL]: AWAY }) };
