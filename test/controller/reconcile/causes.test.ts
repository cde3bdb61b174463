/**
 * In the simulated cluster, a DataVolume that is stuck on an error of a provisioner or kubelet names it, and finishes once that is fixed.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  TEAM,
  dataVolumeIn,
  fromClaim,
  fromUrl,
  goldenCluster,
  resize,
  userPod,
} from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";

const CAUSE = "the real cause";
const isOurs = ({ metadata }) => metadata.name !== "consumer";
const FAULTS = {
  "a full pool": { provisioningError: () => CAUSE },
  "a failed mount": { kubeletError: (pod) => (isOurs(pod) ? ["FailedMount", CAUSE] : undefined) },
  "a failed pull": { kubeletError: (pod) => (isOurs(pod) ? ["ErrImagePull", CAUSE] : undefined) },
};
const NO_FAULT = { provisioningError: () => undefined, kubeletError: () => undefined };

const withoutSize = (dataVolume) =>
  applyPatch(dataVolume, { spec: { pvc: null, storage: { ...dataVolume.spec.pvc, resources: undefined } } });
const disk = (from, className, annotations = {}) => dataVolumeIn(TEAM, "vm", from, className, annotations);
const DISKS = {
  "an import": disk(fromUrl("os"), CSI_CLASS),
  "an import in place": disk(fromUrl("os"), LOCAL_CLASS),
  "an import with a consumer": disk(fromUrl("os"), WAITING_CSI_CLASS),
  "an import that binds at once": disk(fromUrl("os"), WAITING_CSI_CLASS, IMMEDIATE),
  "an import without a size": withoutSize(disk(fromUrl("os"), CSI_CLASS)),
  "an upload with a consumer": disk({ source: { upload: {} } }, WAITING_CSI_CLASS),
  "a copy": disk(fromClaim("base"), STRATEGY_CLASSES.copy),
  "a snapshot clone with a consumer": disk(fromClaim("base"), WAITING_CSI_CLASS),
  "a snapshot clone that binds at once": disk(fromClaim("base"), WAITING_CSI_CLASS, IMMEDIATE),
};

async function stuck(dataVolume, fault, hasConsumer) {
  const cluster = await goldenCluster();
  Object.assign(cluster.model, fault);
  await cluster.api.create(ADMIN, dataVolume);
  if (hasConsumer) await cluster.api.create(ADMIN, userPod(TEAM, "consumer", "vm"));
  await wait(cluster);
  return cluster;
}

/** Unlike `settle`, this goes on through rounds without a write. */
async function wait(cluster) {
  for (let round = 0; round < 6; round++) await cluster.settle(2);
}

describe("a stuck DataVolume", () => {
  for (const [what, dataVolume] of Object.entries(DISKS)) {
    for (const [name, fault] of Object.entries(FAULTS)) {
      // The storage makes such a clone without a running pod.
      if (what.includes("snapshot") && "kubeletError" in fault) continue;
      it(`names ${name} in ${what}, and finishes without it`, async () => {
        const cluster = await stuck(dataVolume, fault, what.endsWith("consumer"));
        assert.match(messages(cluster), new RegExp(CAUSE));
        assert.doesNotMatch(messages(cluster), /Waiting for a first consumer/);
        Object.assign(cluster.model, NO_FAULT);
        await wait(cluster);
        assert.equal((await outcome(cluster))[0], "Succeeded");
        assert.doesNotMatch(JSON.stringify([vm(cluster).status, target(cluster).metadata]), new RegExp(CAUSE));
      });
    }
  }

  it("blames no provisioner if a consumer arrives while its worker waits for quota", async () => {
    const cluster = await goldenCluster();
    cluster.api.podQuotas.set(TEAM, 0);
    await cluster.api.create(ADMIN, DISKS["an import that binds at once"]);
    await wait(cluster);
    cluster.api.podQuotas.set(TEAM, 1);
    await cluster.api.create(ADMIN, userPod(TEAM, "consumer", "vm"));
    cluster.onStep = () => assert.doesNotMatch(messages(cluster), /could be provisioned/);
    await wait(cluster);
    assert.match(messages(cluster), /exceeded quota/);
    cluster.api.podQuotas.clear();
    await wait(cluster);
    assert.equal((await outcome(cluster))[0], "Succeeded");
  });

  it("keeps a full pool's error in its status while other nodes are tried", async () => {
    const cluster = await stuck(DISKS["an import with a consumer"], FAULTS["a full pool"], true);
    const from = cluster.writes.length;
    await wait(cluster);
    const writes = cluster.writes.slice(from);
    assert.ok(writes.some((write) => write.startsWith("create PersistentVolumeClaim prime-")));
    assert.deepEqual(
      writes.filter((write) => write.includes("DataVolume")),
      [],
    );
  });
});

describe("a size that no volume can have", () => {
  const isTooLarge = ({ spec }) => (spec.resources.requests.storage === "2Ti" ? CAUSE : undefined);

  async function corrected(namespace) {
    const cluster = await goldenCluster();
    cluster.model.provisioningError = isTooLarge;
    await start(cluster, fromClaim("base"), STRATEGY_CLASSES.copy, { namespace });
    await resize(cluster, vm(cluster), "2Ti");
    await wait(cluster);
    await resize(cluster, vm(cluster), "2Gi");
    await wait(cluster);
    return cluster;
  }

  it("is corrected by an edit of a copy", async () => {
    assert.equal((await outcome(await corrected("golden")))[0], "Succeeded");
  });

  it("is corrected as the status says, if the copy is from another namespace", async () => {
    const cluster = await corrected(TEAM);
    assert.match(messages(cluster), /PVC vm still has the earlier size.* delete the PVC/);
    cluster.model.remove(target(cluster));
    assert.equal((await outcome(cluster))[0], "Succeeded");
  });
});
