import assert from "node:assert/strict";
import { once } from "node:events";
import https from "node:https";
import { describe, it } from "node:test";
import { LABELS } from "../../controller/api/names.ts";
import { systemClock } from "../../controller/kube/queue.ts";
import {
  assertFilled,
  isWrite,
  shownCall,
  storageDataVolume,
  untilSucceeded,
  withFakeCluster,
} from "../support/cluster/fake-cluster.ts";
import { CSI_CLASS, NAMESPACE, claim } from "../support/cluster/objects.ts";
import { startController, until } from "../support/cluster/run-controller.ts";
import { freePort } from "../support/servers/server-process.ts";

/** For an import whose worker may have ended before it is seen, events included; writes.test.ts names each. */
const MAX_WRITES = 21;

describe("the controller", () => {
  it("imports through a prime PVC within the write budget, without no-op patches", async () => {
    await withFakeCluster(async ({ server, nodes }) => {
      const controller = startController(server.connect());
      await controller.started;
      const before = server.calls.length;
      server.create(storageDataVolume(CSI_CLASS));
      await untilSucceeded(server);
      await controller.stop();
      assertFilled(server, nodes);
      const writes = server.calls.slice(before).filter(isWrite);
      assert.deepEqual(
        writes.filter(({ isEmpty }) => isEmpty === true),
        [],
        "no-op patches",
      );
      assert.ok(writes.length <= MAX_WRITES, `${writes.length} writes: ${writes.map(shownCall).join(", ")}`);
    });
  });

  it("answers the webhook after it has lost its Lease, until it exits", async () => {
    await withFakeCluster(async ({ server }) => {
      // A plan's call that hangs keeps the controller from exiting.
      const connection = server.connect();
      const hanging = Promise.withResolvers<void>();
      const released = Promise.withResolvers<void>();
      let hangsNext = false;
      const access = async () => {
        if (hangsNext) {
          hangsNext = false;
          hanging.resolve();
          await released.promise;
        }
        return await connection.access();
      };
      const onCall = (verb, kind) => void (hangsNext = verb === "create" && kind === "PersistentVolumeClaim");
      // The controller cancels its timers when it shuts down.
      const timers = new Set<object>();
      const after = (ms, run) => {
        const timer = {};
        if (ms === 30_000) timers.add(timer);
        const cancel = systemClock.after(ms, run);
        return () => {
          timers.delete(timer);
          cancel();
        };
      };
      const apiPort = await freePort();
      const controller = startController(
        { ...connection, access },
        { apiPort, onCall, clock: { ...systemClock, after } },
      );
      try {
        await controller.started;
        server.create(storageDataVolume(CSI_CLASS));
        await hanging.promise;
        server.update(server.find("Lease", "decant-controller", "decant"), { spec: { holderIdentity: "another" } });
        await until(
          () => timers.size === 0,
          () => "the Lease is not lost",
        );

        const object = claim({ labels: { [LABELS.applyProfile]: "true" } });
        const request = { uid: "1", operation: "CREATE", namespace: NAMESPACE, userInfo: {}, object };
        const options = { host: "127.0.0.1", port: apiPort, method: "POST", path: "/admit", agent: false };
        const asked = https.request({ ...options, rejectUnauthorized: false }).end(JSON.stringify({ request }));
        const [response] = await once(asked, "response");
        assert.equal(response.resume().statusCode, 200);
      } finally {
        released.resolve();
      }
      assert.equal(await controller.ended, "lost");
    });
  });
});
