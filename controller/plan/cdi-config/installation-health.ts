/**
 * Judges the installation by what Kubernetes reports of its Deployments and its APIService.
 */
import type { ApiService, Deployment } from "../../api/kube.ts";
import { CONTROLLER_DEPLOYMENT, PROXY_DEPLOYMENT, TOKEN_API } from "../../api/names.ts";

/** A part is undefined if it does not exist. */
export interface InstalledParts {
  readonly controller: Deployment | undefined;
  readonly proxy: Deployment | undefined;
  readonly tokenApi: ApiService | undefined;
}

/** Each list has one sentence for each affected Deployment or APIService. All are empty in a healthy installation. */
export interface InstallationHealth {
  /** The parts that should be serving requests, and are not. */
  readonly outages: readonly string[];
  readonly rollouts: readonly string[];
  /** What is missing or broken, unless a rollout explains it. */
  readonly faults: readonly string[];
  /** True if no rollout is running or stuck, so no pod of an earlier release is left. */
  readonly isRolledOut: boolean;
}

export function healthOf({ controller, proxy, tokenApi }: InstalledParts): InstallationHealth {
  const outages: string[] = [];
  const rollouts: string[] = [];
  const faults: string[] = [];
  let isStuck = false;
  for (const [name, deployment] of [
    [CONTROLLER_DEPLOYMENT, controller],
    [PROXY_DEPLOYMENT, proxy],
  ] as const) {
    if (deployment === undefined) {
      faults.push(`Deployment ${name} does not exist`);
      continue;
    }
    const [ready, wanted] = [deployment.status?.readyReplicas ?? 0, deployment.spec?.replicas ?? 1];
    const count = `Deployment ${name} has ${ready} of ${wanted} pods ready`;
    const rollout = rolloutOf(deployment);
    if (ready === 0 && wanted > 0) outages.push(count);
    if (rollout === "running") rollouts.push(`Deployment ${name} is rolling out`);
    else if (rollout === "stuck") faults.push(`Deployment ${name} cannot finish its rollout`);
    else if (ready < wanted) faults.push(count);
    isStuck ||= rollout === "stuck";
  }

  // The token API and the webhook share a port, so the APIService's Available condition tells whether both can be
  // reached.
  if (tokenApi === undefined) faults.push(`APIService ${TOKEN_API} does not exist`);
  else if (!tokenApi.status?.conditions?.some(({ type, status }) => type === "Available" && status === "True")) {
    const unreachable = "The API server cannot reach the webhook and the token API";
    outages.push(unreachable);
    if (rollouts.length === 0) faults.push(unreachable);
  }
  return { outages, rollouts, faults, isRolledOut: rollouts.length === 0 && !isStuck };
}

/** The state of a Deployment's rollout. A finished rollout stays "done" even if a pod fails later. */
function rolloutOf({ metadata, status }: Deployment): "running" | "stuck" | "done" {
  if ((status?.observedGeneration ?? 0) < (metadata.generation ?? 0)) return "running";
  const progressing = status?.conditions?.find(({ type }) => type === "Progressing");
  if (progressing?.status === "False") return "stuck";
  const hasOldPods = (status?.replicas ?? 0) > (status?.updatedReplicas ?? 0);
  const awaitsNewPods = progressing?.status === "True" && progressing.reason !== "NewReplicaSetAvailable";
  return hasOldPods || awaitsNewPods ? "running" : "done";
}
