/**
 * For tests that follow one DataVolume, named vm, through a simulated cluster.
 */
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { CSI_CLASS } from "../objects.ts";
import { ADMIN } from "./model-api.ts";
import { GOLDEN, PVC, TEAM, dataVolumeIn, stateOf } from "./objects.ts";

export const BASE = `${GOLDEN} http://images.example.org/base`;
export const IMMEDIATE = { [ANNOTATIONS.immediateBind]: "" };

export const vm = (cluster, name = "vm") => cluster.all("DataVolume").find(({ metadata }) => metadata.name === name);
export const target = (cluster, name = "vm") => cluster.find(PVC, vm(cluster, name).metadata.namespace, name);
export const messages = (cluster) =>
  vm(cluster)
    .status.conditions.map(({ message }) => message)
    .join("\n");

export async function start(
  cluster,
  from,
  className = CSI_CLASS,
  { namespace = TEAM, user = ADMIN, annotations = {} } = {},
) {
  await cluster.api.create(user, dataVolumeIn(namespace, "vm", from, className, annotations));
}

export async function outcome(cluster, name = "vm") {
  await cluster.settle(20);
  return [stateOf(vm(cluster, name)), cluster.contentOf(target(cluster, name))];
}
