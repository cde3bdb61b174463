/**
 * `npm run cluster:up`: brings the test cluster up, or says in one sentence why it cannot. Exits with 3 where nodes cannot run
 * at all, whatever is installed, as in most containers. With `--programs-only` it only builds and downloads the cluster's programs.
 */
import { hasLoopDevices } from "../support/tools.ts";
import { CLUSTER_PROGRAMS, clusterProgram } from "./programs.ts";
import { requireCgroups } from "./setup/cgroups.ts";
import { startCluster } from "./setup/start-cluster.ts";
import { readState } from "./state.ts";

const forbidden = requireCgroups() || (!hasLoopDevices() && "needs loop devices");
if (forbidden !== false) {
  console.error(`there can be no cluster here: it ${forbidden}`);
  process.exit(3);
}

if (process.argv.includes("--programs-only")) {
  for (const name of CLUSTER_PROGRAMS) await clusterProgram(name);
  process.exit(0);
}

const began = Date.now();
try {
  const isNew = await startCluster();
  const seconds = ((Date.now() - began) / 1000).toFixed(1);
  console.error(isNew ? `the cluster is ready after ${seconds} s` : "the cluster is up already");
  console.log(`export KUBECONFIG=${readState()?.running?.kubeconfig ?? ""}`);
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exitCode = 1;
}
