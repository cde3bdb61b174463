import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { API_VERSION } from "../../../controller/api/names.ts";
import { checkCluster } from "../../../controller/doctor/check-cluster.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { CSI_CLASS } from "../../support/cluster/objects.ts";
import { startController } from "../../support/cluster/run-controller.ts";

const NOT_APPLIED = "not applied, see the object's status";

/** The section's lines, after the controller has written each status. @param specs by "kind name" */
async function ignored(specs: Record<string, object>): Promise<string[] | undefined> {
  let lines: string[] | undefined;
  await withFakeCluster(async ({ server }) => {
    for (const [key, spec] of Object.entries(specs)) {
      const [kind, name] = key.split(" ");
      server.create({ apiVersion: API_VERSION, kind, metadata: { name }, spec });
    }
    const controller = startController(server.connect());
    await controller.started;
    await controller.stop();
    const sections = await checkCluster(new ApiClient(server.connect()), new Date());
    const checks = sections.find(({ title }) => title === "Ignored settings")?.checks;
    assert.ok(!checks?.some(({ remedy }) => remedy), "a remedy would change the exit code");
    lines = checks?.map(({ name, found }) => `${name} ${found}`);
  });
  return lines;
}

describe("the doctor's ignored settings", () => {
  it("leave out settings that work, and empty ones", async () => {
    const config = {
      featureGates: ["HonorWaitForFirstConsumer", "DataVolumeClaimAdoption"],
      uploadProxyURLOverride: "upload.example.org",
      importProxy: { noProxy: "example.org" },
      podResourceRequirements: { limits: { cpu: 2, memory: "1Gi" } },
      filesystemOverhead: { global: "0", storageClass: { [CSI_CLASS]: "0.1" } },
      scratchSpaceStorageClass: CSI_CLASS,
      imagePullSecrets: [{ name: "registry" }],
      preallocation: false,
    };
    const claimPropertySets = [{ accessModes: ["ReadWriteMany"], volumeMode: "Block" }];
    const lines = await ignored({
      "CDI cdi": { config, infra: {}, priorityClass: "", workload: { nodeSelector: { role: "storage" } } },
      [`StorageProfile ${CSI_CLASS}`]: { claimPropertySets, cloneStrategy: "copy" },
    });
    assert.equal(lines, undefined);
  });

  it("name unread and unknown fields, and unknown feature gates", async () => {
    const lines = await ignored({
      "CDI cdi": { certConfig: { ca: { duration: "48h" } }, workload: { future: true } },
      "CDIConfig config": { dataVolumeTTLSeconds: 0, featureGates: ["BootcImageImport"] },
      "CDIConfig other": { preallocation: true },
    });
    assert.deepEqual(lines?.sort(), [
      "CDI cdi spec.certConfig",
      "CDI cdi spec.workload.future",
      "CDIConfig config spec.dataVolumeTTLSeconds",
      "CDIConfig config spec.featureGates: BootcImageImport",
      "CDIConfig other spec: only the CDIConfig named config is read",
    ]);
  });

  it("name values that the controller does not apply", async () => {
    const lines = await ignored({
      "CDI cdi": { cloneStrategyOverride: "copy" },
      "CDIConfig config": {
        scratchSpaceStorageClass: "gone",
        filesystemOverhead: { storageClass: { gone: "0.1" } },
        podResourceRequirements: { limits: { "ephemeral-storage": "1Gi" } },
      },
      [`StorageProfile ${CSI_CLASS}`]: { snapshotClass: "gone", cloneStrategy: "csi-clone" },
    });
    assert.deepEqual(lines, [
      `CDIConfig config spec.scratchSpaceStorageClass: ${NOT_APPLIED}`,
      `CDIConfig config spec.filesystemOverhead.storageClass.gone: ${NOT_APPLIED}`,
      `CDIConfig config spec.podResourceRequirements.limits.ephemeral-storage: ${NOT_APPLIED}`,
      `StorageProfile ${CSI_CLASS} spec.snapshotClass: ${NOT_APPLIED}`,
      `StorageProfile ${CSI_CLASS} spec.cloneStrategy: the CDI object has a cloneStrategyOverride`,
    ]);
  });
});
