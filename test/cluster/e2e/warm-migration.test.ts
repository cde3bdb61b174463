/**
 * A warm plan in Forklift's order, from vSphere and oVirt, to both kinds of volume, with and without a prime.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { goProgram } from "../../support/servers/go-programs.ts";
import { requireImageio } from "../../support/servers/ovirt-imageio.ts";
import { requireWarmVmware } from "../../support/servers/warm-vmware.ts";
import { requireRunningCluster, type Cluster } from "../cluster.ts";
import { CONTROLLER_NAME, CONTROLLER_NAMESPACE, clusterWithController } from "./controller.ts";
import { withWarmPlan, type PlannedDisk, type WarmPlan } from "./warm-plan.ts";

const simulator = await goProgram("vsphere-simulator");
const skip = requireRunningCluster() || requireWarmVmware() || requireImageio() || simulator.skip;
/** Most of a delta, so that a worker has written some of it. */
const PART = 10 * 1024 * 1024;

describe("a warm plan", { skip }, () => {
  const cluster = clusterWithController();

  it("has each snapshot on its volumes, through killed workers, a new controller and swapped ports", async () => {
    await withWarmPlan(cluster, simulator.path, async (plan) => {
      const { disks, imports } = plan;
      const stall = (some = disks) => Promise.all(some.map(({ gate }) => gate.allow(PART)));
      const finish = async (isFinal: boolean, killed = disks) => {
        await killWorkers(cluster, plan, killed);
        for (const { gate } of disks) await gate.allow(Infinity);
        await Promise.all(disks.map((disk) => plan.assertCopied(disk, isFinal)));
      };

      await plan.snapshot();
      await Promise.all([stall(), plan.start()]);
      // The kubelet restarts these two with their old addresses, so each writes some of the other disk's data.
      const [vsphere, ovirt] = [disks.slice(0, 2), disks.slice(2)];
      plan.swapPorts();
      await killWorkers(cluster, plan, vsphere);
      await stall(vsphere);
      await plan.updateAddresses();
      await finish(false, ovirt);
      for (const { name, checkpoints } of disks) {
        const copied = ANNOTATIONS.checkpointCopied + checkpoints[0].current;
        await imports.untilClaim(name, ({ metadata }) => metadata.annotations[copied] !== undefined);
        await imports.untilEvent(name, `Normal ImportPaused: Multistage import into PVC ${name} is paused`);
      }

      await plan.snapshot();
      plan.swapPorts();
      await plan.updateAddresses();
      await Promise.all([stall(), plan.addCheckpoints(false)]);
      await restartController(cluster);
      await finish(false);

      await plan.snapshot();
      await Promise.all([stall(), plan.addCheckpoints(true)]);
      await finish(true);

      for (const { name } of disks)
        assert.equal((await imports.claim(name)).metadata.annotations[ANNOTATIONS.checkpointDone], "true");
      for (const plural of ["datavolumes", "pods", "persistentvolumeclaims", "events"])
        assert.doesNotMatch(JSON.stringify(await imports.all(plural)), /hunter2|PRIVATE KEY|pass&word/, plural);
    });
  });
});

/** Sends SIGKILL to the containers, which the kubelet then restarts. No gate moves between the first kill and the return. */
async function killWorkers(cluster: Cluster, plan: WarmPlan, disks: readonly PlannedDisk[]): Promise<void> {
  const workers: any[] = await Promise.all(disks.map((disk) => plan.worker(disk)));
  for (const { spec, status } of workers) {
    const { socket } = cluster.nodes.find(({ name }) => name === spec.nodeName);
    const id = status.containerStatuses[0].containerID.replace("containerd://", "");
    execFileSync("ctr", ["--address", socket, "--namespace", "k8s.io", "tasks", "kill", "--signal", "SIGKILL", id]);
  }
}

async function restartController(cluster: Cluster): Promise<void> {
  const deployment = ["-n", CONTROLLER_NAMESPACE, `deployment/${CONTROLLER_NAME}`];
  await cluster.kubectl(["rollout", "restart", ...deployment]);
  await cluster.kubectl(["rollout", "status", ...deployment, "--timeout=100s"]);
}
