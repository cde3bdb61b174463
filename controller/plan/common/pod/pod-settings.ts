/**
 * Detects that the cluster's settings have changed since a pod was created. A pod keeps its original settings, so a
 * failing pod has to be replaced for a correction to take effect.
 */
import { fingerprint } from "../../../api/fingerprint.ts";
import type { Pod, StringMap } from "../../../api/kube.ts";
import { annotationsOf, filterKeys, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ActionList } from "../action-list.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { declarationOf } from "../unwritten-is-zero.ts";
import { isUnschedulable, runningState } from "./running-state.ts";

export function settingsAnnotation(facts: ClusterFacts): StringMap {
  const { config, cdi, settings, storageClasses } = facts;
  const { importProxy, defaultPodResourceRequirements, imagePullSecrets, filesystemOverhead } = config?.status ?? {};
  const { global, storageClass = {} } = filesystemOverhead ?? {};
  const hash = fingerprint([
    settings,
    cdi?.spec.workload,
    config?.spec.insecureRegistries,
    importProxy,
    defaultPodResourceRequirements,
    imagePullSecrets,
    global,
    // CDIConfig lists an overhead for every class. Hash only those that differ from the global overhead, so that adding
    // a class does not change the hash.
    filterKeys(storageClass, (name) => storageClass[name] !== global),
    ...storageClasses.flatMap((one) => (declarationOf(one, facts) === true ? [one.metadata.name] : [])).sort(),
  ]);
  return { [ANNOTATIONS.settingsHash]: hash };
}

export function hasOutdatedSettings(pod: Pod, cluster: ClusterFacts): boolean {
  const { settingsHash } = ANNOTATIONS;
  return cluster.config !== undefined && annotationsOf(pod)[settingsHash] !== settingsAnnotation(cluster)[settingsHash];
}

/** True for a pod that cannot be scheduled, cannot start, or waits for a restart. */
export function isFailing(pod: Pod, state = runningState(pod)): boolean {
  if (isUnschedulable(pod) || hasNoSandbox(pod)) return true;
  return state !== undefined && state.message !== "" && state.reason !== "Completed";
}

/**
 * True for a pod that still waits for its mounts or sandbox. Its status does not show whether they have failed or are
 * slow. Replacing the pod is safe in both cases, since it has done no work yet.
 */
function hasNoSandbox({ status }: Pod): boolean {
  const condition = status?.conditions?.find(({ type }) => type === "PodReadyToStartContainers");
  return status?.phase === "Pending" && condition?.status === "False";
}

/** Deletes a failing helper pod whose settings are outdated. The next plan creates it again. */
export function removeIfOutdated(list: ActionList, pod: Pod, cluster: ClusterFacts): void {
  if (!isTerminating(pod) && isFailing(pod) && hasOutdatedSettings(pod, cluster)) list.delete(pod);
}
