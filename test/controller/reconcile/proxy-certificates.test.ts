/**
 * The ConfigMap with the proxy's CA: how it is cached, and that it reaches a worker.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject } from "../../../controller/api/kube.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { ProxyCertificates } from "../../../controller/reconcile/proxy-certificates.ts";
import { isWrite, storageDataVolume, untilSucceeded, withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { cdiConfig, CSI_CLASS } from "../../support/cluster/objects.ts";
import { startController } from "../../support/cluster/run-controller.ts";
import { silentLog } from "../../support/cluster/silent-log.ts";

const configNaming = (trustedCAProxy: string) => cdiConfig({}, { importProxy: { trustedCAProxy } });
const NOT_FOUND = new ApiError(404, "NotFound", "not found");
const CERTIFICATES = { "ca.pem": "one" };
const FOUND = { data: CERTIFICATES, binaryData: {} };

describe("ProxyCertificates", () => {
  it("fetches once for concurrent refreshes, and again after a minute", async () => {
    const { certificates, gets, advance } = prepare(() => ({ data: CERTIFICATES }));
    await Promise.all([1, 2, 3].map(async () => await certificates.refresh(configNaming("ca"))));
    assert.deepEqual(certificates.found, FOUND);
    assert.deepEqual(gets, ["decant/ca"]);
    advance(59_000);
    await certificates.refresh(configNaming("ca"));
    assert.equal(gets.length, 1);
    advance(1000);
    await certificates.refresh(configNaming("ca"));
    assert.equal(gets.length, 2);
  });

  it("fetches nothing when CDIConfig names no ConfigMap, and follows a change of the name", async () => {
    const { certificates, gets } = prepare((name) => ({ data: { name } }));
    for (const config of [undefined, cdiConfig(), configNaming("")]) await certificates.refresh(config);
    assert.deepEqual([certificates.found, gets], [undefined, []]);
    await certificates.refresh(configNaming("a"));
    await certificates.refresh(configNaming("b"));
    assert.deepEqual(certificates.found, { data: { name: "b" }, binaryData: {} });
    await certificates.refresh(configNaming(""));
    assert.equal(certificates.found, undefined);
    assert.deepEqual(gets, ["decant/a", "decant/b"]);
  });

  it("keeps the same object while the content is unchanged, and reports when a refresh is due", async () => {
    let data = { ...CERTIFICATES };
    const { certificates, advance } = prepare(() => ({ data }));
    assert.equal(certificates.dueInMs, undefined);
    await certificates.refresh(configNaming("ca"));
    const { found } = certificates;
    assert.equal(certificates.dueInMs, 60_000);
    data = { ...CERTIFICATES };
    advance(60_000);
    await certificates.refresh(configNaming("ca"));
    assert.equal(certificates.found, found);
    data = { "ca.pem": "another" };
    advance(60_000);
    await certificates.refresh(configNaming("ca"));
    assert.notEqual(certificates.found, found);
  });

  it("reports a missing ConfigMap, and finds it 5 s after it is created", async () => {
    let isThere = false;
    const { certificates, advance } = prepare(() => (isThere ? { data: CERTIFICATES } : NOT_FOUND));
    await certificates.refresh(configNaming("ca"));
    assert.match(JSON.stringify(certificates.found), /ConfigMap decant\/ca is missing, which CDIConfig names/);
    isThere = true;
    advance(5000);
    await certificates.refresh(configNaming("ca"));
    assert.deepEqual(certificates.found, FOUND);
  });

  it("keeps the cached value on a 503, but not on a 404", async () => {
    let answer: object = { data: CERTIFICATES };
    const { certificates, advance } = prepare(() => answer);
    const ask = async (): Promise<void> => {
      advance(60_000);
      await certificates.refresh(configNaming("ca"));
    };
    await ask();
    answer = new ApiError(503, "", "overloaded");
    await ask();
    assert.deepEqual(certificates.found, FOUND);
    answer = NOT_FOUND;
    await ask();
    assert.match(JSON.stringify(certificates.found), /is missing/);
  });

  it("drops values that are not strings", async () => {
    for (const [data, wanted] of [
      [undefined, {}],
      ["text", {}],
      [{ "ca.pem": "one", number: 1, nothing: null }, CERTIFICATES],
    ] as const) {
      const { certificates } = prepare(() => ({ data, binaryData: data }));
      await certificates.refresh(configNaming("ca"));
      assert.deepEqual(certificates.found, { data: wanted, binaryData: wanted });
    }
  });

  it("are copied to the worker's namespace before its pod is created", async () => {
    await withFakeCluster(async ({ server }) => {
      const metadata = { namespace: "decant", name: "proxy-ca" };
      server.create({ apiVersion: "v1", kind: "ConfigMap", metadata, data: CERTIFICATES } as KubeObject);
      const { metadata: named, ...config } = cdiConfig({ importProxy: { trustedCAProxy: "proxy-ca" } });
      server.create({ ...config, metadata: { name: named.name } });
      const controller = startController(server.connect());
      await controller.started;
      server.create(storageDataVolume(CSI_CLASS));
      await untilSucceeded(server);
      await controller.stop();
      const made = server.calls.filter((call) => isWrite(call) && /^(ConfigMap|Pod)$/.test(call.kind));
      assert.deepEqual(
        made.slice(0, 2).map(({ verb, kind }) => `${verb} ${kind}`),
        ["create ConfigMap", "create Pod"],
      );
      assert.deepEqual(made[0]?.body?.["data"], CERTIFICATES);
      assert.equal(made[0]?.body?.metadata.namespace, "images");
    });
  });
});

function prepare(answer: (name: string) => object) {
  const gets: string[] = [];
  let time = 0;
  const get = async (_: unknown, name: string, namespace?: string): Promise<KubeObject> => {
    gets.push(`${namespace}/${name}`);
    const given = answer(name);
    if (given instanceof Error) throw given;
    return given as KubeObject;
  };
  const log = silentLog();
  const certificates = new ProxyCertificates({ client: { get }, log, now: () => time, namespace: "decant" });
  return { certificates, gets, advance: (ms: number) => (time += ms) };
}
