/**
 * `npm run test:cluster`: the tests in test/cluster, or those that are named, on a cluster that is started for them and
 * stopped after them. One that is up already (`npm run cluster:up`) is used, and stays.
 */
import { spawnSync } from "node:child_process";
import path from "node:path";
import { testFiles } from "../runner/test-files.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { openCluster } from "./cluster.ts";
import { CONTROLLER_NAMESPACE, DEPLOYED_MARK } from "./e2e/controller.ts";
import { startCluster, stopCluster } from "./setup/start-cluster.ts";

/**
 * Files that need the same state of the cluster, and leave it so. They mostly wait for pods, so several run at once where they can.
 * Every other file runs first and alone: it changes a setting, a node or the installation, or makes PVs that any PVC could bind.
 */
const GROUPS = [
  // The deployed controller is scaled down, and each file runs its own.
  { concurrency: 1, files: ["e2e/{interrupted-handover,killed-at-each-step,other-controllers}"] },
  // With the feature gate HonorWaitForFirstConsumer.
  { concurrency: 3, files: ["e2e/{clone,objects,scratch-volumes,upload}"] },
  // Without it.
  {
    concurrency: 3,
    files: [
      "{*,crds/*}",
      "e2e/{bench-job,clone-permissions,cpu-limits,deleted-objects,existing-disks,golden-images,hand-made-claims,kubectl-view}",
      "e2e/{import-paths,import-sources,recoverable-errors,sizes,standalone-job,terminal-errors,thin-volumes,vsphere,waits}",
    ],
  },
];

process.chdir(ROOT);
process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  // An interrupt ends the tests, not what comes after them.
  process.on("SIGINT", () => undefined);
  let isOurs = false;
  try {
    isOurs = await startCluster();
    const status = await withTemporaryFolder(async (folder) => runTests(args, folder));
    if (status !== 0) await showControllers();
    return status;
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    return 1;
  } finally {
    if (isOurs) await stopCluster();
  }
}

/** A controller that restarts fails whichever test calls the webhook just then, and the evidence goes with the cluster. */
async function showControllers(): Promise<void> {
  const cluster = openCluster();
  const status = ".status.containerStatuses[0]";
  const columns = `POD:.metadata.name,RESTARTS:${status}.restartCount,LAST END:${status}.lastState.terminated`;
  const args = ["get", "pods", "-n", CONTROLLER_NAMESPACE, "-o", `custom-columns=${columns}`];
  try {
    console.error(await cluster.kubectl(args));
  } finally {
    await cluster.close();
  }
}

function runTests(args: readonly string[], folder: string): number {
  const files = testFiles([...args, "--tier=cluster"]);
  const shared = GROUPS.map(({ concurrency, files: patterns }) => {
    const group = files.filter((file) => patterns.some((one) => path.matchesGlob(file, `test/cluster/${one}.test.ts`)));
    return [group, concurrency] as const;
  });
  const exclusive = files.filter((file) => !shared.some(([group]) => group.includes(file)));
  const groups = [[exclusive, 1] as const, ...shared];
  const options = args.filter((arg) => arg.startsWith("-"));
  // A failing group does not hide the next one's results.
  const statuses = groups.map(([group, concurrency], index) => {
    if (group.length === 0) return 0;
    const command = ["test/run.ts", `--test-concurrency=${concurrency}`, ...options, ...group];
    const env = { ...process.env, [DEPLOYED_MARK]: group === exclusive ? undefined : path.join(folder, `${index}`) };
    return spawnSync(process.execPath, command, { stdio: "inherit", env }).status ?? 1;
  });
  return statuses.find((status) => status !== 0) ?? 0;
}
