/**
 * What the whole controller publishes about its installation.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { describe, it } from "node:test";
import { DEPLOYMENT, INGRESS, ROUTE } from "../../../controller/api/kinds.ts";
import { isWrite, withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { startController, until } from "../../support/cluster/run-controller.ts";
import { manualClock } from "../../support/fakes/manual-clock.ts";

const HOST = "upload.apps.example.org";

function objectOf({ apiVersion, kind }, name: string, rest: object) {
  return { apiVersion, kind, metadata: { namespace: "decant", name }, ...rest };
}

function route(service: string, admitted: string) {
  const ingress = [{ host: HOST, conditions: [{ type: "Admitted", status: admitted }] }];
  return objectOf(ROUTE, "upload", { spec: { to: { name: service } }, status: { ingress } });
}

const ingress = objectOf(INGRESS, "upload", {
  spec: { defaultBackend: { service: { name: "cdi-uploadproxy" } }, rules: [{ host: "ingress.example.org" }] },
});

describe("uploadProxyURL", () => {
  for (const [what, objects, url, routeStatus] of [
    ["is the bare host of an admitted Route", [route("cdi-uploadproxy", "True")], HOST],
    ["ignores a rejected Route", [route("cdi-uploadproxy", "False")], undefined],
    ["ignores another Service's Route", [route("console", "True")], undefined],
    ["prefers an Ingress, with its scheme", [route("cdi-uploadproxy", "True"), ingress], "https://ingress.example.org"],
    ["follows an Ingress where Routes do not exist", [ingress], "https://ingress.example.org", 404],
    ["follows an Ingress where Routes are forbidden", [ingress], "https://ingress.example.org", 403],
  ] as const) {
    it(what, async () => {
      await withFakeCluster(async ({ server }) => {
        for (const object of objects) server.create(object);
        server.refuse = ({ kind }) =>
          kind === "Route" && routeStatus ? { status: routeStatus, reason: "", message: "" } : undefined;
        const controller = startController(server.connect());
        await controller.started;
        await controller.stop();
        assert.equal(server.find("CDIConfig", "config").status.uploadProxyURL, url);
        const pem = Buffer.from(server.find("Secret", "decant-upload-proxy", "decant").data["tls.crt"], "base64");
        if (url === HOST) assert.equal(new X509Certificate(pem).checkHost(HOST), HOST);
      });
    });
  }
});

describe("the CDI object's status", () => {
  it("follows a Deployment, and is not written again while that stays the same", async () => {
    await withFakeCluster(async ({ server }) => {
      const proxy = server.create(objectOf(DEPLOYMENT, "decant-upload-proxy", { spec: { replicas: 1 } }));
      // The Lease must not expire, however fast the test moves the clock.
      const clock = { ...manualClock(), monotonic: () => 0 };
      const controller = startController(server.connect(), { clock });
      await controller.started;
      const advanceUntil = async (isTrue: () => boolean) =>
        await until(
          () => (clock.advance(500), isTrue()),
          () => JSON.stringify(server.all("CDI")),
        );
      const phase = () => server.find("CDI", "decant")?.status?.phase;
      await advanceUntil(() => phase() === "Error");
      server.update(proxy, { status: { readyReplicas: 1 } });
      await advanceUntil(() => phase() === "Deployed");

      const from = server.calls.length;
      await advanceUntil(() => server.calls.slice(from).filter(({ kind }) => kind === "Deployment").length >= 6);
      await controller.stop();
      assert.deepEqual(server.calls.slice(from).filter(isWrite), []);
    });
  });
});
