/**
 * Which updates the API server accepts: a spec is immutable, apart from equivalent encodings, the size and new checkpoints.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Api } from "../api.ts";
import { provideApiServer } from "../api-server.ts";
import { requireControlPlane } from "../control-plane.ts";
import { changed, createCrds, apiPathOf, goodObject, assertInvalid, VDDK, type Sample } from "./good-objects.ts";

const skip = await requireControlPlane();

interface Case {
  readonly title: string;
  readonly kind: string;
  /** A patch on the kind's valid sample that gives the initial object. */
  readonly before?: object;
  readonly allowed?: readonly object[];
  readonly refused?: readonly object[];
}

const ADVICE = {
  DataVolume:
    "only its size can be edited, so use another name, or recreate it if it is unfinished. Deleting a DataVolume destroys its PVC and all data on it",
  DataImportCron:
    "delete the DataImportCron with --cascade=orphan, which keeps its imported disks, and create it again",
};
const refusalOf = (kind) => `the spec cannot be changed; ${ADVICE[kind] ?? "delete the object and create it again"}`;
const STAGES = [{ previous: "", current: "one" }];
const MORE_STAGES = [...STAGES, { previous: "one", current: "two" }];
const SIZE = (storage: unknown): object => ({ spec: { storage: { resources: { requests: { storage } } } } });

const CASES: readonly Case[] = [
  {
    title: "accepts changes of metadata and status",
    kind: "DataVolume",
    allowed: [{ metadata: { annotations: { "example.org/note": "kept" }, labels: { os: "fedora" } } }, { status: {} }],
  },
  {
    title: "accepts any size, or none",
    kind: "DataVolume",
    before: SIZE("10Gi"),
    allowed: ["11Gi", "10G", "1Mi", "300", null].map(SIZE),
  },
  {
    title: "accepts the removal of a size that was required",
    kind: "DataVolume",
    before: { spec: { source: { http: null, blank: {} } } },
    allowed: [SIZE(null), { spec: { storage: { resources: null } } }],
  },
  {
    title: "accepts a smaller size in pvc, and compares its limit by value",
    kind: "DataVolume",
    before: {
      spec: {
        storage: null,
        pvc: {
          accessModes: ["ReadWriteOnce"],
          resources: { requests: { storage: "2Gi" }, limits: { storage: "2Gi" } },
        },
      },
    },
    allowed: [
      { spec: { pvc: { resources: { requests: { storage: "1Gi" }, limits: { storage: "2048Mi" } } } } },
      { spec: { pvc: { resources: { requests: null } } } },
    ],
    refused: [{ spec: { pvc: { resources: { limits: { storage: "3Gi" } } } } }],
  },
  {
    title: "accepts a Go client's re-encoding of the same spec",
    kind: "DataVolume",
    before: {
      spec: {
        priorityClassName: "",
        source: { http: { secretRef: "", certConfigMap: "", extraHeaders: [] } },
        storage: { accessModes: [], volumeName: "", resources: { requests: { storage: "1024Mi" } } },
      },
    },
    allowed: [
      {
        spec: {
          priorityClassName: null,
          source: { http: { secretRef: null, certConfigMap: null, extraHeaders: null } },
          storage: { accessModes: null, volumeName: null, resources: { requests: { storage: "1Gi" } } },
        },
        status: {},
      },
      SIZE(1_073_741_824),
    ],
  },
  {
    title: "treats empty resources as absent, accepts a first size, and refuses another source PVC",
    kind: "DataVolume",
    before: {
      spec: { source: { http: null, pvc: { namespace: "golden", name: "fedora" } }, storage: { resources: null } },
    },
    allowed: [{ spec: { storage: { resources: {} } } }, SIZE("1Gi")],
    refused: [{ spec: { source: { pvc: { name: "debian" } } } }, { spec: { source: { pvc: { namespace: "new" } } } }],
  },
  {
    title: "refuses changes of the spec",
    kind: "DataVolume",
    refused: [
      { spec: { storage: { accessModes: ["ReadWriteOnce"] } } },
      { spec: { storage: { storageClassName: "fast" } } },
      { spec: { storage: { storageClassName: "" } } },
      { spec: { storage: { volumeMode: "Block" } } },
      { spec: { storage: { resources: { limits: { storage: "1Ti" } } } } },
      { spec: { storage: { selector: { matchLabels: { os: "fedora" } } } } },
      { spec: { storage: null, pvc: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } } } },
      { spec: { source: { http: { url: "https://images.example.org/debian.qcow2" } } } },
      { spec: { source: { http: { secretRef: null } } } },
      { spec: { source: { http: { extraHeaders: ["X-One: 1"] } } } },
      { spec: { source: { http: { insecureSkipVerify: true } } } },
      { spec: { source: { http: null, blank: {} } } },
      { spec: { source: null, sourceRef: { kind: "DataSource", name: "fedora" } } },
      { spec: { priorityClassName: "high" } },
      { spec: { serviceAccountName: "importer" } },
      { spec: { contentType: "archive" } },
      { spec: { preallocation: false } },
      { spec: { checkpoints: STAGES } },
      { spec: { finalCheckpoint: true } },
    ],
  },
  {
    title: "refuses a change of the platform or pull method",
    kind: "DataVolume",
    before: { spec: { source: { http: null, registry: { url: "docker://registry.example.org/fedora" } } } },
    refused: [
      { spec: { source: { registry: { platform: { architecture: "arm64" } } } } },
      { spec: { source: { registry: { pullMethod: "node" } } } },
    ],
  },
  {
    title: "refuses a change of sourceRef",
    kind: "DataVolume",
    before: { spec: { source: null, sourceRef: { kind: "DataSource", name: "fedora" } } },
    refused: [
      { spec: { sourceRef: { name: "debian" } } },
      { spec: { sourceRef: { namespace: "golden" } } },
      { spec: { sourceRef: null, source: { blank: {} } } },
    ],
  },
  {
    title: "accepts only new checkpoints in a multi-stage import",
    kind: "DataVolume",
    before: { spec: { source: { http: null, vddk: VDDK }, checkpoints: STAGES, finalCheckpoint: false } },
    allowed: [
      { spec: { checkpoints: MORE_STAGES } },
      { spec: { checkpoints: MORE_STAGES, finalCheckpoint: true } },
      { spec: { finalCheckpoint: null } },
    ],
    refused: [
      { spec: { checkpoints: MORE_STAGES, source: { vddk: { thumbprint: "CC:DD" } } } },
      { spec: { checkpoints: MORE_STAGES, storage: { volumeMode: "Block" } } },
      { spec: { checkpoints: null } },
      { spec: { checkpoints: [] } },
    ],
  },
  {
    title: "accepts only new checkpoints in a multi-stage import",
    kind: "VolumeImportSource",
    before: { spec: { source: { http: null, vddk: VDDK }, checkpoints: STAGES, targetClaim: "fedora" } },
    allowed: [{ spec: { checkpoints: MORE_STAGES, finalCheckpoint: true } }],
    refused: [{ spec: { checkpoints: null } }, { spec: { targetClaim: "debian", checkpoints: MORE_STAGES } }],
  },
  {
    title: "refuses changes of the spec",
    kind: "VolumeImportSource",
    allowed: [{ metadata: { labels: { os: "fedora" } } }],
    refused: [
      { spec: { source: { http: { url: "https://images.example.org/debian.qcow2" } } } },
      { spec: { targetClaim: "fedora" } },
      { spec: { preallocation: true } },
      { spec: { contentType: "archive" } },
      { spec: { finalCheckpoint: true } },
    ],
  },
  {
    title: "refuses changes of the spec",
    kind: "VolumeUploadSource",
    refused: [{ spec: { contentType: "archive" } }, { spec: { preallocation: true } }],
  },
  {
    title: "accepts only another size, schedule or retention",
    kind: "DataImportCron",
    allowed: [
      { status: { lastImportTimestamp: "2026-08-01T00:00:00Z" } },
      ...["1Ti", "1Mi", null].map((size) => ({ spec: { template: SIZE(size) } })),
      { spec: { schedule: "", importsToKeep: 4, garbageCollect: "Never", retentionPolicy: "None" } },
    ],
    refused: [
      { spec: { managedDataSource: "debian" } },
      { spec: { template: { metadata: { labels: { os: "debian" } } } } },
      { spec: { template: { spec: { source: { registry: { url: "docker://registry.example.org/debian" } } } } } },
    ],
  },
  {
    title: "refuses changes of the spec",
    kind: "ObjectTransfer",
    refused: [
      { spec: { target: { name: "debian" } } },
      { spec: { source: { name: "debian" } } },
      { spec: { parentName: "a" } },
    ],
  },
  {
    title: "accepts changes of the spec",
    kind: "DataSource",
    allowed: [{ spec: { source: { pvc: { name: "fedora-42" } } } }, { spec: { source: { pvc: null } } }],
  },
  {
    title: "accepts changes of the spec",
    kind: "CDIConfig",
    allowed: [{ spec: { featureGates: ["HonorWaitForFirstConsumer"], preallocation: true } }],
  },
];

describe("an update of a custom resource", { skip }, () => {
  let api: Api;
  provideApiServer(async (server) => {
    ({ api } = server);
    await createCrds(api);
  });

  CASES.forEach(({ title, kind, before: first = {}, allowed = [], refused = [] }, index) => {
    it(`${kind}: ${title}`, async () => {
      const named = changed(goodObject(kind), { metadata: { name: `case-${index}` } });
      const object = await api.request<Sample>("POST", apiPathOf(kind), changed(named, first));
      for (const patch of allowed) await replace(object, patch);
      for (const patch of refused) {
        await assertInvalid(replace(object, patch), patch, refusalOf(kind));
      }
    });
  });

  it("DataVolume: is not Ready before its first status", async () => {
    const { status } = await api.request("POST", apiPathOf("DataVolume"), goodObject("DataVolume"));
    assert.deepEqual(status, { conditions: [{ type: "Ready", status: "False" }] });
  });

  it("DataVolume: takes a year of hourly checkpoints", async () => {
    const previous = "52 de c0 d9 b9 43 9d 10-61 d5 4c 1b e9 7b 65 63/123456";
    const checkpoints = Array.from({ length: 365 * 24 }, (_, at) => ({ previous, current: `snapshot-${1e6 + at}` }));
    const spec = { source: { http: null, vddk: VDDK }, checkpoints: checkpoints.slice(0, -1) };
    await api.request(
      "POST",
      apiPathOf("DataVolume"),
      changed(goodObject("DataVolume"), { metadata: { name: "year" }, spec }),
    );
    const place = `${apiPathOf("DataVolume")}/year`;
    await api.request("PATCH", place, { spec: { checkpoints, finalCheckpoint: true } });
    const stored = await api.request("PATCH", `${place}/status`, { status: { phase: "Paused" } });
    assert.deepEqual(stored.spec.checkpoints, checkpoints);
  });

  /** Writes the whole object back, as a client does that has read it. */
  async function replace(object: Sample, patch: object): Promise<void> {
    const { kind, metadata } = object;
    await api.request("PUT", `${apiPathOf(kind)}/${String(metadata["name"])}?dryRun=All`, changed(object, patch));
  }
});
