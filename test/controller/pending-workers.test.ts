/**
 * The DataVolume shows the kubelet's reason why a worker does not start, until it starts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject } from "../../controller/api/kube.ts";
import type { FakeApiServer, Stored } from "../support/cluster/fake-api-server.ts";
import { IMMEDIATE, storageDataVolume, untilSucceeded, withFakeCluster } from "../support/cluster/fake-cluster.ts";
import { CSI_CLASS, LOCAL_CLASS, NAME, NAMESPACE } from "../support/cluster/objects.ts";
import { startController, until } from "../support/cluster/run-controller.ts";
import { manualClock } from "../support/fakes/manual-clock.ts";

const MESSAGE = 'MountVolume.SetUp failed for volume "cdi-cert-vol" : configmap "ca" not found';

/** How long a pod may be pending before its events are listed. */
const GRACE_MS = 5_000;

describe("a worker whose ConfigMap is missing", () => {
  for (const storageClass of [CSI_CLASS, LOCAL_CLASS]) {
    it(`has its FailedMount event listed only after a grace period, and shown on the DataVolume: ${storageClass}`, async () => {
      let isThere = false;
      const useCluster = async ({ server, nodes }): Promise<void> => {
        // The Lease must not expire, however fast the test moves the clock.
        const clock = { ...manualClock(), monotonic: () => 0 };
        const controller = startController(server.connect(), { clock });
        await controller.started;
        server.create(storageDataVolume(storageClass, IMMEDIATE));
        const worker = (): Stored | undefined => server.all("Pod")[0];
        const running = (): Stored["condition"] => {
          const { conditions = [] } = server.find("DataVolume", NAME, NAMESPACE)?.["status"] ?? {};
          return conditions.find(({ type }: Stored) => type === "Running");
        };
        await until(
          () => worker()?.["status"].containerStatuses !== undefined,
          () => "no worker waits",
        );
        server.create(warningOf(worker() ?? assert.fail()));
        await nodes.untilQuiet();
        assert.equal(areEventsListed(server, worker()), false);
        await until(
          () => {
            clock.advance(GRACE_MS / 10);
            return running()?.message === MESSAGE;
          },
          () => JSON.stringify(running()),
        );
        assert.deepEqual([running().status, running().reason], ["False", "ContainerCreating"]);
        assert.equal(areEventsListed(server, worker()), true);
        isThere = true;
        server.update(worker() ?? assert.fail(), { metadata: { annotations: { "example.org/seen": "" } } });
        await untilSucceeded(server);
        assert.equal(running().reason, "Completed");
        await controller.stop();
      };
      await withFakeCluster(useCluster, { startsPods: () => isThere });
    });
  }
});

/** Other lists do not count: a prime PVC's events are listed as soon as it is bound. */
function areEventsListed(server: FakeApiServer, { metadata }: Stored): boolean {
  return server.calls.some(({ fieldSelector }) => fieldSelector === `involvedObject.uid=${metadata.uid}`);
}

function warningOf({ metadata: { namespace, name, uid } }: Stored): KubeObject {
  return {
    apiVersion: "v1",
    kind: "Event",
    metadata: { namespace, name: `${name}.1` },
    involvedObject: { kind: "Pod", namespace, name, uid },
    type: "Warning",
    reason: "FailedMount",
    message: MESSAGE,
    lastTimestamp: new Date().toISOString(),
  } as unknown as KubeObject;
}
