/**
 * The documented uninstall, and what decant doctor says before and after it.
 */
import assert from "node:assert/strict";
import path from "node:path";
import { describe, it } from "node:test";
import * as doctor from "../../../cmd/doctor.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { LOCAL_PATH } from "../setup/storage.ts";
import { assertHoldsGuestDisk, startSource } from "./clones.ts";
import { clusterWithController } from "./controller.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");

describe("kubectl delete -k deploy/", { skip }, () => {
  const cluster = clusterWithController();
  const report = async () => (await runCommand(doctor, ["--cluster", "--kubeconfig", cluster.kubeconfig])).stdout;

  it("leaves the disks, and nothing that blocks the cluster", async () => {
    await withServedImages(cluster, async (served) => {
      const { imports } = served;
      const source = await startSource(served, "source", { volumeMode: "Block" });
      const annotations = { [ANNOTATIONS.placementNodeSelector]: '{"no": "node"}', [ANNOTATIONS.immediateBind]: "" };
      await imports.start("unfinished", source, { storageClass: LOCAL_PATH, annotations });
      await imports.untilConditionFalse("unfinished", "Running", "Unschedulable", /node/);
      const healthy = await report();
      assert.match(healthy, /^ {2}admission webhook +available$/m);
      assert.match(healthy, /^ {2}admission policy +installed$/m);
      assert.match(healthy, /^! csi-wait +no default access mode; binding WaitForFirstConsumer; clones by snapshot$/m);

      await cluster.kubectl(["delete", "-k", path.join(ROOT, "deploy")]);
      assert.doesNotMatch(
        await cluster.kubectl([
          "get",
          "apiservices,mutatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings",
          "-o",
          "name",
        ]),
        /upload\.cdi|decant/,
      );
      assert.match(await report(), /^! upload token API +not installed$/m);
      await cluster.kubectl(["delete", "dv", "--all", "-n", imports.namespace, "--cascade=orphan"]);
      await assertHoldsGuestDisk(cluster, imports, "source");
      // The namespace must then vanish with no controller running, or closing the cluster fails.
    });
  });
});
