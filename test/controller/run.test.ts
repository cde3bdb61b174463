import assert from "node:assert/strict";
import { once } from "node:events";
import https from "node:https";
import { describe, it } from "node:test";
import { ADMISSION_POLICY, ADMISSION_POLICY_BINDING } from "../../controller/api/kinds.ts";
import { CLAIM_POLICY, LABELS } from "../../controller/api/names.ts";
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
import { manualClock } from "../support/fakes/manual-clock.ts";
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

  it("warns until both the admission policy and its binding exist", async () => {
    await withFakeCluster(async ({ server }) => {
      const isWarned = async () => {
        const controller = startController(server.connect());
        await controller.started;
        await controller.stop();
        return controller.lines.some(({ policy }) => policy === CLAIM_POLICY);
      };
      for (const { apiVersion, kind } of [ADMISSION_POLICY, ADMISSION_POLICY_BINDING]) {
        assert.equal(await isWarned(), true);
        server.create({ apiVersion, kind, metadata: { name: CLAIM_POLICY } });
      }
      assert.equal(await isWarned(), false);
    });
  });
});

const lease = (server) => server.find("Lease", "decant-controller", "decant");
const never = async () => await new Promise<void>(() => undefined);

/** A replica that serves, on a manual clock. */
async function startReplica(server, identity = "replica") {
  const [apiPort, metricsPort, clock] = [await freePort(), await freePort(), manualClock()];
  const connection = server.connect();
  const controller = startController(connection, { identity, apiPort, metricsPort, clock });
  const state = { hasEnded: false };
  controller.ended.finally(() => (state.hasEnded = true)).catch(() => undefined);
  const passTime = async (isTrue: () => boolean) =>
    await until(
      () => isTrue() || (clock.advance(200), false),
      () => JSON.stringify(controller.lines),
    );
  // A replica that a test leaves running must get through its drain.
  connection.serverStopped.addEventListener("abort", () => void passTime(() => state.hasEnded));
  const probe = async (path) => await fetch(`http://127.0.0.1:${metricsPort}${path}`);
  const agent = new https.Agent({ keepAlive: true, rejectUnauthorized: false });
  return {
    ...controller,
    clock,
    passTime,
    hasEnded: () => state.hasEnded,
    hasLogged: (text) => controller.lines.some(({ msg }) => msg.startsWith(text)),
    isReady: async () => (await probe("/readyz")).ok,
    metrics: async () => await (await probe("/metrics")).text(),
    /** @returns the response's status and Connection header. The call lists the StorageClasses. */
    admit: async () => {
      const object = claim({ labels: { [LABELS.applyProfile]: "true" } });
      const request = { uid: "1", operation: "CREATE", namespace: NAMESPACE, userInfo: {}, object };
      const options = { host: "127.0.0.1", port: apiPort, method: "POST", path: "/admit", agent };
      const [response] = await once(https.request(options).end(JSON.stringify({ request })), "response");
      return `${response.resume().statusCode} ${response.headers.connection}`;
    },
  };
}

async function untilUnready(replica): Promise<void> {
  while (await replica.isReady());
}

/** Holds the next call for a kind. */
function holdNext(server, wanted: string) {
  const [asked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  server.hold = async (_, kind) => {
    if (kind !== wanted) return;
    server.hold = undefined;
    asked.resolve();
    await released.promise;
  };
  return { asked: asked.promise, release: released.resolve };
}

describe("a replica's readiness", () => {
  it("waits for the start if it leads at once, so that an installation ends with its CRDs", async () => {
    await withFakeCluster(async ({ server }) => {
      const { asked, release } = holdNext(server, "CustomResourceDefinition");
      const replica = await startReplica(server);
      await asked;
      assert.equal(await replica.isReady(), false);
      release();
      await replica.started;
      assert.equal(await replica.isReady(), true);
    });
  });

  it("lasts while a standby takes over", async () => {
    await withFakeCluster(async ({ server }) => {
      const first = startController(server.connect(), { identity: "first" });
      await first.started;
      const standby = await startReplica(server);
      await standby.passTime(() => standby.hasLogged("waiting for leader lease"));
      assert.equal(await standby.isReady(), true);
      await first.stop();
      server.hold = async (_, kind) => (kind === "CustomResourceDefinition" ? await never() : undefined);
      await standby.passTime(() => standby.hasLogged("acquired leader lease"));
      assert.deepEqual([await standby.isReady(), await standby.admit()], [true, "200 keep-alive"]);
    });
  });
});

describe("a leader that is stopped", () => {
  it("releases its Lease, serves for 5 s while it closes each connection, and finishes the running call", async () => {
    await withFakeCluster(async ({ server }) => {
      const replica = await startReplica(server);
      await replica.started;
      assert.equal(await replica.admit(), "200 keep-alive");
      void replica.stop();
      await untilUnready(replica);
      assert.equal(lease(server).spec.holderIdentity, "");
      assert.equal(await replica.admit(), "200 close");
      replica.clock.advance(4999);
      const { asked, release } = holdNext(server, "StorageClass");
      const running = replica.admit();
      await asked;
      replica.clock.advance(1);
      await assert.rejects(replica.admit(), /ECONNREFUSED/);
      release();
      assert.deepEqual([await running, await replica.ended], ["200 close", "stopped"]);
    });
  });

  it("gives up on a call that hangs", async () => {
    await withFakeCluster(async ({ server }) => {
      const replica = await startReplica(server);
      await replica.started;
      server.hold = async (_, kind) => (kind === "StorageClass" ? await never() : undefined);
      const refused = assert.rejects(replica.admit(), /socket hang up/);
      void replica.stop();
      await replica.passTime(replica.hasEnded);
      await refused;
    });
  });
});

describe("a leader that loses its Lease", () => {
  /** @returns also a function that ends the outage, in which only calls for the Lease hang */
  async function loseLease(server) {
    const replica = await startReplica(server);
    await replica.started;
    const outage = Promise.withResolvers<void>();
    server.hold = async (_, kind) => (kind === "Lease" ? await outage.promise : undefined);
    await replica.passTime(() => replica.hasLogged("lost leader lease"));
    return { replica, endOutage: outage.resolve };
  }

  it("writes nothing, serves until the API server answers, drains, and exits", async () => {
    await withFakeCluster(async ({ server }) => {
      const { replica, endOutage } = await loseLease(server);
      const from = server.calls.length;
      server.create(storageDataVolume(CSI_CLASS));
      replica.clock.advance(60_000);
      assert.deepEqual([await replica.admit(), await replica.isReady()], ["200 keep-alive", true]);
      const page = await replica.metrics();
      assert.match(page, /^decant_controller_leading 0$/m);
      assert.doesNotMatch(page, /decant_controller_objects|kubevirt_cdi_/);

      endOutage();
      await untilUnready(replica);
      assert.equal(await replica.admit(), "200 close");
      replica.clock.advance(5000);
      assert.equal(await replica.ended, "lost");
      assert.deepEqual(
        server.calls.slice(from).filter(({ verb }) => verb !== "get" && verb !== "list"),
        [],
      );
    });
  });

  it("does not send a write that was still waiting for its connection", async () => {
    await withFakeCluster(async ({ server }) => {
      const connection = server.connect();
      const released = Promise.withResolvers<void>();
      let [hangsNext, hangs] = [false, false];
      const access = async () => {
        if (hangsNext) {
          [hangsNext, hangs] = [false, true];
          await released.promise;
        }
        return await connection.access();
      };
      const onCall = (verb, kind) => void (hangsNext = verb === "create" && kind === "PersistentVolumeClaim");
      const [clock, metricsPort] = [{ ...manualClock(), monotonic: () => 0 }, await freePort()];
      const controller = startController({ ...connection, access }, { onCall, clock, metricsPort });
      await controller.started;
      server.create(storageDataVolume(CSI_CLASS));
      await until(
        () => hangs || (clock.advance(200), false),
        () => "no PVC is created",
      );
      server.update(lease(server), { spec: { holderIdentity: "another" } });
      const page = async () => await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
      while (/^decant_controller_leading 1$/m.test(await page())) clock.advance(200);
      released.resolve();
      assert.deepEqual([await controller.ended, server.all("PersistentVolumeClaim")], ["lost", []]);
    });
  });

  it("exits after two minutes without an answer", async () => {
    await withFakeCluster(async ({ server }) => {
      const { replica } = await loseLease(server);
      replica.clock.advance(120_000);
      await untilUnready(replica);
      replica.clock.advance(5000);
      assert.equal(await replica.ended, "lost");
    });
  });
});
