import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, API_VERSION, LABELS } from "../../../controller/api/names.ts";
import { leaderPage } from "../../support/cluster/metrics-page.ts";
import {
  CSI_CLASS,
  CSI_PROVISIONER,
  claim,
  csiDriver,
  dataVolume,
  pod,
  storageClass,
  storageProfile,
} from "../../support/cluster/objects.ts";

const CRONS = "kubevirt_cdi_dataimportcron_outdated";
const FAILED = "decant_controller_failed_datavolumes";
const BLOCKED = "decant_controller_blocked_datavolumes";

/** Sorted, and without the metric's name. */
async function samples(name: string, objects, health?): Promise<string[]> {
  const lines = (await leaderPage(objects, health)).split("\n").filter((line) => line.startsWith(name));
  return lines.map((line) => line.slice(name.length).trim()).sort();
}

function cron(namespace: string, name: string, upToDate: string, storage = {}) {
  return {
    apiVersion: API_VERSION,
    kind: "DataImportCron",
    metadata: { namespace, name, uid: `${namespace}/${name}` },
    spec: { managedDataSource: name, template: { spec: { storage } } },
    status: { conditions: [{ type: "UpToDate", status: upToDate }] },
  };
}

/** With a False condition of each given type. */
function waiting(name: string, reasons: Record<string, string>, more = {}) {
  const conditions = Object.entries(reasons).map(([type, reason]) => ({ type, status: "False", reason, message: "x" }));
  return dataVolume({ name, uid: name, status: { phase: "Pending", conditions }, ...more });
}

describe("the gauge of blocked DataVolumes", () => {
  it("has any reason of Bound or Running that is no ordinary wait", async () => {
    const objects = [
      waiting("a", { Bound: "ErrExceededQuota" }),
      waiting("b", { Bound: "Pending", Running: "Unschedulable" }),
      waiting("c", { Running: "SomeNewReason" }),
      waiting("d", { Bound: "CloneWithoutSource" }),
    ];
    assert.deepEqual(await samples(BLOCKED, objects), [
      '{namespace="images",datavolume="a",reason="ErrExceededQuota"} 1',
      '{namespace="images",datavolume="b",reason="Unschedulable"} 1',
      '{namespace="images",datavolume="c",reason="SomeNewReason"} 1',
      '{namespace="images",datavolume="d",reason="CloneWithoutSource"} 1',
    ]);
  });

  it("leaves out ordinary waits, terminal failures and finished disks", async () => {
    const reasons = ["Pending", "Completed", "WaitingForTurn", "ImportPVCNotReady", "SnapshotNotReady", "Provisioning"];
    const running = (name: string, phase: string, condition: object) =>
      dataVolume({ name, uid: name, status: { phase, conditions: [{ type: "Running", ...condition }] } });
    const metadata = { namespace: "images", name: "os", uid: "os", labels: { [LABELS.dataImportCron]: "cron" } };
    const objects = [
      ...reasons.map((reason) => waiting(reason.toLowerCase(), { Bound: reason, Running: reason })),
      running("upload", "UploadReady", { status: "True", reason: "Pod is running", message: "x" }),
      running("pulling", "ImportScheduled", { status: "False", reason: "ContainerCreating" }),
      running("done", "Succeeded", { status: "False", reason: "Error", message: "x" }),
      waiting("damaged", { Running: "Error" }),
      claim({ name: "damaged", annotations: { [ANNOTATIONS.terminal]: "IMAGE_CORRUPT" } }),
      waiting("early", { Bound: "CloneWithoutSource" }, { spec: { sourceRef: { kind: "DataSource", name: "os" } } }),
      { apiVersion: API_VERSION, kind: "DataSource", metadata, spec: { source: {} } },
    ];
    assert.deepEqual(await samples(BLOCKED, objects), []);
  });

  it("limits names and reasons", async () => {
    const many = Array.from({ length: 300 }, (_, at) => waiting(`disk-${at}`, { Bound: `Reason${at}` }));
    const lines = await samples(BLOCKED, many);
    assert.equal(lines.length, 51);
    assert.ok(lines.includes('{namespace="images",datavolume="_other",reason="other"} 250'));
  });
});

describe("the leader's metrics", () => {
  it("are ready only once the installation is known and has no outage", async () => {
    const states = [undefined, { outages: ["the proxy"] }, { outages: [] }];
    const values = await Promise.all(states.map(async (health) => await samples("kubevirt_cdi_cr_ready", [], health)));
    assert.deepEqual(values.flat(), ["0", "0", "1"]);
  });

  it("count pending DataVolumes that name no class", async () => {
    const objects = [
      dataVolume({ name: "new", spec: { storage: {} } }),
      dataVolume({ name: "pending", spec: { pvc: {} }, status: { phase: "Pending" } }),
      dataVolume({ name: "done", spec: { pvc: {} }, status: { phase: "Succeeded" } }),
      dataVolume({ name: "named", status: { phase: "Pending" } }),
    ];
    assert.deepEqual(await samples("kubevirt_cdi_datavolume_pending", objects), ["2"]);
  });

  const shared = [{ accessModes: ["ReadWriteMany"], volumeMode: "Block" }];
  for (const [what, status, provisioner, trueLabels] of [
    [
      "shared storage with snapshots",
      { claimPropertySets: shared, snapshotClass: "snapshots" },
      CSI_PROVISIONER,
      "complete default rwx smartclone",
    ],
    [
      "shared storage without snapshots",
      { claimPropertySets: shared },
      CSI_PROVISIONER,
      "complete default rwx degraded",
    ],
    ["an unknown driver that clones", { cloneStrategy: "csi-clone" }, CSI_PROVISIONER, "default smartclone degraded"],
    ["a provisioner without a CSIDriver", { cloneStrategy: "csi-clone" }, "example.org/other", "default degraded"],
    ["a bucket class", {}, "rook-ceph.ceph.rook.io/bucket", "complete default degraded"],
  ] as const) {
    it(`label ${what} as ${trueLabels}`, async () => {
      const annotations = { [ANNOTATIONS.defaultClass]: "true" };
      const objects = [
        storageClass({ provisioner, annotations }),
        storageProfile(CSI_CLASS, { status }),
        csiDriver(CSI_PROVISIONER),
      ];
      const [line = ""] = await samples("kubevirt_cdi_storageprofile_info", objects);
      assert.ok(line.startsWith(`{storageclass="${CSI_CLASS}",provisioner="${provisioner}",`), line);
      assert.equal(line.match(/\w+(?=="true")/g)?.join(" "), trueLabels);
    });
  }

  it("mark an outdated cron as pending only while it lacks a default class", async () => {
    const crons = [
      cron("a", "fresh", "True"),
      cron("a", "named", "False", { storageClassName: "x" }),
      cron("a", "old", "False"),
    ];
    assert.deepEqual(await samples(CRONS, crons), [
      '{namespace="a",cron_name="fresh",pending="false"} 0',
      '{namespace="a",cron_name="named",pending="false"} 1',
      '{namespace="a",cron_name="old",pending="true"} 1',
    ]);
    const withDefault = [crons[2], storageClass({ annotations: { [ANNOTATIONS.defaultVirtClass]: "true" } })];
    assert.deepEqual(await samples(CRONS, withDefault), ['{namespace="a",cron_name="old",pending="false"} 1']);
  });

  it("name terminal failures, whatever their phase, and workers with more than three restarts", async () => {
    const restarted = (name: string, restartCount: number, labels = { [LABELS.workerRole]: "importer" }) =>
      pod({ name, uid: name, labels, status: { containerStatuses: [{ name: "importer", restartCount }] } });
    const objects = [
      dataVolume({ name: "checksum", uid: "1", status: { phase: "Failed" } }),
      dataVolume({ name: "damaged", uid: "2", status: { phase: "ImportInProgress" } }),
      claim({ name: "damaged", annotations: { [ANNOTATIONS.terminal]: "IMAGE_CORRUPT" } }),
      dataVolume({ name: "running", uid: "3", status: { phase: "ImportInProgress" } }),
      restarted("three", 3),
      restarted("four", 4),
      restarted("foreign", 9, {}),
    ];
    assert.deepEqual(await samples(FAILED, objects), [
      '{namespace="images",datavolume="checksum"} 1',
      '{namespace="images",datavolume="damaged"} 1',
    ]);
    assert.deepEqual(await samples("decant_controller_restarting_workers", objects), [
      '{namespace="images",worker="four"} 1',
    ]);
  });

  it("name 50 objects of a namespace, outdated ones first, and still another namespace's", async () => {
    const many = Array.from({ length: 300 }, (_, at) => cron("noisy", `cron-${at}`, at < 299 ? "True" : "False"));
    const lines = await samples(CRONS, [...many, cron("quiet", "os", "True")]);
    assert.equal(lines.length, 52);
    for (const name of ["cron-299", "_other", "os"]) assert.ok(lines.join().includes(`cron_name="${name}"`), name);
  });

  it("name 100 namespaces, and count the objects of the rest", async () => {
    const failed = Array.from({ length: 130 }, (_, at) =>
      dataVolume({ uid: `${at}`, metadata: { namespace: `tenant-${at}` }, status: { phase: "Failed" } }),
    );
    const lines = await samples(FAILED, failed);
    assert.equal(lines.length, 101);
    assert.ok(lines.includes('{namespace="_other",datavolume="_other"} 30'));
  });
});

describe("the gauge of the imports' progress", () => {
  const PROGRESS = "decant_controller_import_progress_percent";
  const importing = (name: string, progress: string, condition = {}, phase = "ImportInProgress") =>
    dataVolume({
      name,
      uid: name,
      status: { phase, progress, conditions: [{ type: "Running", status: "True", ...condition }] },
    });

  it("has only running imports whose percentage can grow", async () => {
    const objects = [
      importing("a", "45.31%", { message: "1.0 MB/s, 3 s left" }),
      importing("b", "0.00%", { message: "0.00 MB/s" }),
      importing("no-total", "0.00%", { message: "1.0 MB/s, of an unknown total" }),
      importing("unscraped", "N/A"),
      importing("failing", "5.00%", { status: "False" }),
      importing("clone", "5.00%", {}, "CloneInProgress"),
    ];
    assert.deepEqual(await samples(PROGRESS, objects), [
      '{namespace="images",datavolume="a"} 45.31',
      '{namespace="images",datavolume="b"} 0',
    ]);
  });

  it("does not add up the imports beyond its limit", async () => {
    const objects = Array.from({ length: 60 }, (_, at) => importing(`disk-${at}`, "1.00%"));
    assert.equal((await samples(PROGRESS, objects)).length, 50);
  });
});
