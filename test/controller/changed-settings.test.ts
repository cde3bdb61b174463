/**
 * A change of CDIConfig applies to the next plan, and no PVC is created while there is no CDIConfig.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, CONFIG_NAME, GATE_HONOR_WAIT_FOR_FIRST_CONSUMER, primeName } from "../../controller/api/names.ts";
import type { FakeApiServer, Stored } from "../support/cluster/fake-api-server.ts";
import { storageDataVolume, withFakeCluster } from "../support/cluster/fake-cluster.ts";
import { CSI_CLASS, NAME, NAMESPACE } from "../support/cluster/objects.ts";
import { startController, until } from "../support/cluster/run-controller.ts";

const ROUNDS = 6;

describe("a change of CDIConfig", () => {
  it("applies its feature gate to every PVC created afterwards", async () => {
    await withFakeCluster(async ({ server }) => {
      const controller = startController(server.connect());
      await controller.started;
      for (let round = 0; round < ROUNDS; round++) {
        const isOn = round % 2 === 0;
        await setGates(server, isOn ? [GATE_HONOR_WAIT_FOR_FIRST_CONSUMER] : [], `https://${round}.example.org`);
        const claim = await madeClaim(server, `disk-${round}`);
        assert.equal(claim.metadata.annotations?.[ANNOTATIONS.immediateBind], isOn ? undefined : "", `round ${round}`);
      }
      await controller.stop();
    });
  });

  it("creates no PVC after CDIConfig is deleted until it is recreated, and starts no waiting worker", async () => {
    await withFakeCluster(async ({ server }) => {
      const name = "waiting";
      const volumeBindingMode = "WaitForFirstConsumer";
      const waiting = { provisioner: "rancher.io/local-path", volumeBindingMode } as const;
      server.create({ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name }, ...waiting });
      const controller = startController(server.connect());
      await controller.started;
      await madeClaim(server, "for-its-consumer", name);
      let isAsked = false;
      server.refuse = ({ verb, kind }) => {
        if (verb !== "create" || kind !== "CDIConfig") return undefined;
        isAsked = true;
        return { status: 403, reason: "Forbidden", message: "not now" };
      };
      const before = server.calls.length;
      server.delete(config(server));
      await until(
        () => isAsked,
        () => "CDIConfig is not recreated",
      );
      const refused = server.calls.length;
      server.create(storageDataVolume(CSI_CLASS));
      await until(
        () => server.calls.slice(refused).some(({ kind }) => kind === "CDIConfig"),
        () => "the create of CDIConfig is not retried",
      );
      assert.equal(server.find("PersistentVolumeClaim", NAME, NAMESPACE), undefined);
      server.refuse = () => undefined;
      const claim = await untilClaim(server, NAME);
      assert.equal(claim.metadata.annotations?.[ANNOTATIONS.immediateBind], undefined, "the new one has the gate");
      const workers = (): readonly string[] => {
        const made = server.calls.slice(before).filter(({ verb, kind }) => verb === "create" && kind === "Pod");
        return made.map((call) => call.name);
      };
      await until(
        () => workers().length > 0,
        () => "no worker pod is created",
      );
      assert.deepEqual(workers(), [`importer-${primeName(claim.metadata.uid ?? "")}`]);
      await controller.stop();
    });
  });
});

function config(server: FakeApiServer): Stored {
  const found = server.find("CDIConfig", CONFIG_NAME);
  assert.ok(found);
  return found;
}

/** Waits until the controller has seen the change, which the proxy URL in the status shows. */
async function setGates(server: FakeApiServer, featureGates: readonly string[], address: string): Promise<void> {
  server.patch(config(server), { spec: { featureGates, uploadProxyURLOverride: address } });
  await until(
    () => config(server)["status"]?.uploadProxyURL === address,
    () => JSON.stringify(config(server)),
  );
}

async function madeClaim(server: FakeApiServer, name: string, storageClass = CSI_CLASS): Promise<Stored> {
  const dataVolume = storageDataVolume(storageClass);
  server.create({ ...dataVolume, metadata: { ...dataVolume.metadata, name } });
  return await untilClaim(server, name);
}

async function untilClaim(server: FakeApiServer, name: string): Promise<Stored> {
  const find = (): Stored | undefined => server.find("PersistentVolumeClaim", name, NAMESPACE);
  await until(
    () => find() !== undefined,
    () => `there is no ${name}`,
  );
  return find() as Stored;
}
