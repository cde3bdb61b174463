/**
 * What the whole controller publishes about its installation.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { describe, it } from "node:test";
import {
  decodeSecretData,
  encodeSecretData,
  issueCertificate,
  serviceNames,
} from "../../../controller/pki/certificates.ts";
import { PROXY_IDENTITY } from "../../../importer/contract/transfer.ts";
import {
  API_SERVICE,
  CONFIG_MAP,
  DEPLOYMENT,
  INGRESS,
  ROUTE,
  SERVICE,
  WEBHOOK_CONFIGURATION,
} from "../../../controller/api/kinds.ts";
import { TOKEN_API, WEBHOOKS } from "../../../controller/api/names.ts";
import { systemClock } from "../../../controller/kube/queue.ts";
import { isWrite, withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { cdiConfig, dataVolume } from "../../support/cluster/objects.ts";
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

function balancer(address: object, { port = 443, url = "", publish = "true" } = {}) {
  const rest = { spec: { ports: [{ port }] }, status: { loadBalancer: { ingress: [address] } } };
  const service = objectOf(SERVICE, "cdi-uploadproxy", rest);
  return {
    ...service,
    metadata: {
      ...service.metadata,
      annotations: { "decant.dev/upload-proxy-url": url, "decant.dev/publish-load-balancer": publish },
    },
  };
}

describe("uploadProxyURL", () => {
  for (const [what, objects, url, routeStatus] of [
    ["is the bare host of an admitted Route", [route("cdi-uploadproxy", "True")], HOST],
    ["is not a load balancer's unless that is asked for", [balancer({ ip: "192.0.2.1" }, { publish: "" })], undefined],
    ["ignores a rejected Route", [route("cdi-uploadproxy", "False")], undefined],
    ["ignores another Service's Route", [route("console", "True")], undefined],
    ["prefers an Ingress, with its scheme", [route("cdi-uploadproxy", "True"), ingress], "https://ingress.example.org"],
    ["follows an Ingress where Routes do not exist", [ingress], "https://ingress.example.org", 404],
    ["is a load balancer's address", [balancer({ ip: "192.0.2.1" })], "https://192.0.2.1"],
    ["is a load balancer's name", [balancer({ hostname: HOST })], `https://${HOST}`],
    ["has an IPv6 address and a port", [balancer({ ip: "2001:db8::1" }, { port: 444 })], "https://[2001:db8::1]:444"],
    ["prefers an Ingress to a load balancer", [balancer({ hostname: HOST }), ingress], "https://ingress.example.org"],
    ["prefers the Service's annotation", [balancer({}, { url: `https://${HOST}` }), ingress], `https://${HOST}`],
    ["ignores an invalid annotation", [balancer({}, { url: "not a URL" })], undefined],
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
        const host = url?.replaceAll(/^https:\/\/\[?|\].*/g, "") ?? "cdi-uploadproxy";
        assert.equal(new X509Certificate(pem)[isIP(host) ? "checkIP" : "checkHost"](host), host);
      });
    });
  }
});

describe("the upload proxy's certificate", () => {
  it("gains the names of a port-forward at an upgrade, under the same CA, and is then kept", async () => {
    await withFakeCluster(async ({ server }) => {
      const texts = (name: string) => decodeSecretData(server.find("Secret", name, "decant"));
      const restart = async () => {
        const controller = startController(server.connect());
        await controller.started;
        await controller.stop();
        return texts("decant-upload-proxy");
      };
      const before = await restart();
      const ca = { key: texts("decant-ca")["ca.key"], cert: texts("decant-ca")["ca.crt"] };
      const old = await issueCertificate(
        ca,
        [PROXY_IDENTITY, ...serviceNames("cdi-uploadproxy", "decant")],
        new Date(),
      );
      const data = encodeSecretData({ "tls.key": old.key, "tls.crt": old.cert });
      server.update(server.find("Secret", "decant-upload-proxy", "decant"), { data });

      const after = await restart();
      const cert = new X509Certificate(after["tls.crt"]);
      const names = [cert.checkHost("localhost"), cert.checkIP("127.0.0.1"), cert.checkIP("::1")];
      assert.deepEqual(names, ["localhost", "127.0.0.1", "::1"]);
      assert.deepEqual([after["ca.crt"], after["token.pub"]], [before["ca.crt"], before["token.pub"]]);
      assert.deepEqual(await restart(), after);
    });
  });
});

describe("a Gateway's CA ConfigMap", () => {
  it("gets the current bundle, and is written once", async () => {
    await withFakeCluster(async ({ server }) => {
      server.create(objectOf(CONFIG_MAP, "decant-upload-proxy-ca", { data: { "ca.crt": "outdated" } }));
      for (let run = 0; run < 2; run++) {
        const controller = startController(server.connect());
        await controller.started;
        await controller.stop();
      }
      const { data } = server.find("ConfigMap", "decant-upload-proxy-ca", "decant");
      assert.deepEqual(data, { "ca.crt": server.find("CDIConfig", "config").status.uploadProxyCA });
      assert.equal(server.calls.filter((call) => isWrite(call) && call.kind === "ConfigMap").length, 1);
    });
  });
});

describe("the caBundle of the webhook and the APIService", () => {
  it("is put back 2 s after a replacement, also while the cache is not filled", async () => {
    await withFakeCluster(async ({ server }) => {
      const service = { namespace: "decant", name: "decant-api" };
      const create = ({ apiVersion, kind }, name, rest) =>
        server.create({ apiVersion, kind, metadata: { name }, ...rest });
      server.hold = async (_, kind) => (kind === "Pod" ? await new Promise(() => undefined) : undefined);
      // Only timers of at most 2 s ever fire.
      const after = (ms, run) => (ms <= 2000 ? systemClock.after(ms / 100, run) : () => undefined);
      const controller = startController(server.connect(), { clock: { now: Date.now, monotonic: () => 0, after } });
      for (let round = 0; round < 2; round++) {
        create(WEBHOOK_CONFIGURATION, WEBHOOKS, { webhooks: [{ clientConfig: { service } }] });
        create(API_SERVICE, TOKEN_API, { spec: { service } });
        const found = () => [server.all(WEBHOOK_CONFIGURATION.kind)[0], server.all(API_SERVICE.kind)[0]];
        const bundles = () => [found()[0].webhooks[0].clientConfig.caBundle, found()[1].spec.caBundle];
        await until(
          () => bundles().every(Boolean),
          () => "no caBundle",
        );
        const ca = atob(server.find("Secret", "decant-ca", "decant").data["ca.crt"]).trim();
        assert.deepEqual(
          bundles().map((one) => atob(one).trim()),
          [ca, ca],
        );
        for (const object of found()) server.delete(object);
      }
      await controller.stop();
    });
  });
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

describe("the TLS profile", () => {
  it("reaches the proxy's Secret and new workers", async () => {
    await withFakeCluster(async ({ server }) => {
      const value = '{"type":"Modern"}';
      server.create(cdiConfig({ tlsSecurityProfile: JSON.parse(value) }));
      server.create(dataVolume());
      const controller = startController(server.connect());
      const worker = () => server.calls.find(({ verb, kind }) => verb === "create" && kind === "Pod")?.body;
      await until(
        () => worker() !== undefined,
        () => "no worker",
      );
      await controller.stop();
      assert.deepEqual(worker().spec.containers[0].env.at(-1), { name: "DECANT_TLS_PROFILE", value });
      assert.equal(atob(server.find("Secret", "decant-upload-proxy", "decant").data["tls-profile.json"]), value);
    });
  });
});
