/**
 * Features of CDI that decant lacks are reported once, by an event and, for a DataVolume, a condition.
 * Nothing is created for them, and other imports continue.
 */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import type { KubeObject } from "../../controller/api/kube.ts";
import type { FakeApiServer, Stored } from "../support/cluster/fake-api-server.ts";
import { isWrite, shownCall, storageDataVolume, withFakeCluster } from "../support/cluster/fake-cluster.ts";
import { CSI_CLASS, LOCAL_CLASS, NAMESPACE } from "../support/cluster/objects.ts";
import { startController, until } from "../support/cluster/run-controller.ts";

const CDI = { apiGroup: "cdi.kubevirt.io", name: "there" };
const VDDK = { url: "https://vcenter.example.org", uuid: "u", backingFile: "f", thumbprint: "t", secretRef: "s" };
const HTTP = { source: { http: { url: "http://images.example.org/disk.qcow2" } } };
const STAGES = [{ previous: "", current: "one" }];

const CLAIM = {
  storageClassName: CSI_CLASS,
  accessModes: ["ReadWriteOnce"],
  resources: { requests: { storage: "1Gi" } },
};

const SOURCES = [
  {
    name: "vddk",
    spec: { source: { vddk: VDDK }, checkpoints: STAGES, targetClaim: "claim-of-vddk" },
    says: /copy appliance/,
  },
  {
    name: "stages",
    spec: { ...HTTP, checkpoints: STAGES, targetClaim: "claim-of-stages" },
    says: /Multi-stage/,
  },
];

interface Row {
  readonly what: string;
  readonly object: KubeObject;
  readonly reason: string;
  readonly says: RegExp;
}

const ROWS: readonly Row[] = [
  ...[CSI_CLASS, LOCAL_CLASS].map((storageClass) =>
    rowOf(`stages of an http source, ${storageClass}`, { ...HTTP, checkpoints: STAGES }, /Multi-stage/, storageClass),
  ),
  {
    what: "a DataVolume whose dataSourceRef names a DataSource",
    object: dataVolume("names-data-source", { pvc: { ...CLAIM, dataSourceRef: { ...CDI, kind: "DataSource" } } }),
    reason: "SourceNotSupported",
    says: /DataSource cannot populate/,
  },
  {
    what: "a PVC that names a source in another namespace",
    object: claim("elsewhere", { spec: { dataSourceRef: { ...CDI, kind: "VolumeCloneSource", namespace: "golden" } } }),
    reason: "SourceNotSupported",
    says: /use a DataVolume/,
  },
  ...SOURCES.map(({ name, says }) => ({
    what: `a PVC that names a VolumeImportSource with ${name}`,
    object: claim(`claim-of-${name}`, { spec: { dataSourceRef: { ...CDI, kind: "VolumeImportSource", name } } }),
    reason: "SourceNotSupported",
    says,
  })),
];

describe("an unsupported source", () => {
  let shown: (object: KubeObject) => Outcome;
  let writes: readonly string[] = [];

  before(async () => {
    const useCluster = async ({ server }: { readonly server: FakeApiServer }): Promise<void> => {
      for (const { name, spec } of SOURCES) server.create(importSource(name, spec));
      const controller = startController(server.connect());
      await controller.started;
      for (const { object } of ROWS) server.create(object);
      await until(
        () => ROWS.every(({ object, reason }) => eventsOf(server, object).some((one) => one["reason"] === reason)),
        () =>
          JSON.stringify(ROWS.filter(({ object }) => eventsOf(server, object).length === 0).map(({ what }) => what)),
      );
      const from = server.calls.length;
      server.create(storageDataVolume(CSI_CLASS));
      // The claims of the others stay.
      await until(
        () => server.find("DataVolume", "fedora", NAMESPACE)?.["status"]?.phase === "Succeeded",
        () => JSON.stringify(server.find("DataVolume", "fedora", NAMESPACE)),
      );
      writes = server.calls
        .slice(from)
        .filter(isWrite)
        .map(shownCall)
        .filter((call) => ROWS.some(({ object }) => call.includes(` ${object.metadata.name}`)));
      await controller.stop();
      const objects = new Map(ROWS.map(({ object }) => [object, outcomeOf(server, object)]));
      shown = (object) => objects.get(object) ?? assert.fail();
    };
    await withFakeCluster(useCluster);
  });

  for (const { what, object, reason, says } of ROWS) {
    it(`gets one ${reason} warning and no objects: ${what}`, () => {
      const { events, conditions, made } = shown(object);
      assert.deepEqual(
        events.map(({ type, reason: given }) => [type, given]),
        [["Warning", reason]],
      );
      assert.match(events[0]?.["message"], says);
      assert.deepEqual(made, [], "nothing is made for it");
      if (object.kind === "PersistentVolumeClaim") return;
      const condition = conditions.find((one) => one["type"] === "Bound");
      assert.deepEqual([condition?.["status"], condition?.["reason"]], ["False", reason]);
      assert.match(condition?.["message"], says);
    });
  }

  it("causes no further writes after its warning", () => assert.deepEqual(writes, []));
});

describe("a DataVolume whose dataSourceRef names a VolumeImportSource", () => {
  it("is imported by a worker, and the VolumeImportSource is kept", async () => {
    await withFakeCluster(async ({ server }) => {
      const controller = startController(server.connect());
      await controller.started;
      server.create(importSource("there", HTTP));
      const reference = { ...CDI, kind: "VolumeImportSource" };
      server.create(dataVolume("fedora", { pvc: { ...CLAIM, dataSourceRef: reference } }));
      await until(
        () => server.find("DataVolume", "fedora", NAMESPACE)?.["status"]?.phase === "Succeeded",
        () => JSON.stringify(server.find("DataVolume", "fedora", NAMESPACE)),
      );
      await controller.stop();
      assert.ok(
        server.calls.some((call) => isWrite(call) && call.kind === "Pod"),
        "by a worker",
      );
      assert.ok(server.find("VolumeImportSource", "there", NAMESPACE) !== undefined, "which stays");
    });
  });
});

function rowOf(what: string, spec: object, says: RegExp, storageClassName: string): Row {
  const name = what.replaceAll(/[^a-z]+/gi, "-").toLowerCase();
  const object = dataVolume(name, { ...spec, pvc: { ...CLAIM, storageClassName } });
  return { what, object, reason: "SourceNotSupported", says };
}

function importSource(name: string, spec: object): KubeObject {
  const metadata = { namespace: NAMESPACE, name };
  return { apiVersion: "cdi.kubevirt.io/v1beta1", kind: "VolumeImportSource", metadata, spec } as KubeObject;
}

function dataVolume(name: string, spec: object): KubeObject {
  const metadata = { namespace: NAMESPACE, name };
  return { apiVersion: "cdi.kubevirt.io/v1beta1", kind: "DataVolume", metadata, spec } as KubeObject;
}

/** Of a class that binds nothing by itself, so that it waits. */
function claim(
  name: string,
  { spec = {}, ...metadata }: { readonly spec?: object; readonly annotations?: object; readonly labels?: object },
): KubeObject {
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { namespace: NAMESPACE, name, ...metadata },
    spec: { ...CLAIM, ...("dataSourceRef" in spec ? {} : { storageClassName: "nobody" }), ...spec },
  } as KubeObject;
}

interface Outcome {
  readonly events: readonly Stored[];
  readonly conditions: readonly Stored[];
  /** Kinds of what has it for an owner. */
  readonly made: readonly string[];
}

function outcomeOf(server: FakeApiServer, object: KubeObject): Outcome {
  const found = server.find(object.kind, object.metadata.name, NAMESPACE);
  const owned = ["PersistentVolumeClaim", "VolumeImportSource", "Pod"].flatMap((kind) => server.all(kind));
  return {
    events: eventsOf(server, object),
    conditions: found?.["status"]?.conditions ?? [],
    made: owned
      .filter(({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === found?.metadata.uid))
      .map(({ kind }) => kind),
  };
}

function eventsOf(server: FakeApiServer, { kind, metadata: { name } }: KubeObject): readonly Stored[] {
  return server.all("Event").filter(({ involvedObject: on }) => on.kind === kind && on.name === name);
}
