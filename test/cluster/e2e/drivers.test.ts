/**
 * Clones and sizes with real pods, while class parameters make the test driver behave as real drivers do. It taints a node.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { ANNOTATIONS, API_VERSION } from "../../../controller/api/names.ts";
import { requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { LONGHORN } from "../../support/cluster/drivers.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { clusterProgram } from "../programs.ts";
import { CSI_DRIVER } from "../setup/node.ts";
import { startProgram, stopPrograms } from "../setup/processes.ts";
import { CSI_WAIT, LOCAL_PATH, storageClass } from "../setup/storage.ts";
import { GUEST_DISK, assertCloned, takeSnapshot } from "./clones.ts";
import { clusterHonoringConsumers } from "./controller.ts";
import { STORAGE, createCron, untilMoved } from "./crons.ts";
import { conditionOf } from "./imports.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const STORAGE_API = "/apis/storage.k8s.io/v1";
const BLOCK = { volumeMode: "Block" } as const;
const TAINT = "test.decant/reserved";

const CLASSES = {
  "restores-locally": [CSI_DRIVER, "WaitForFirstConsumer", { restoresOn: "source-node" }],
  pooled: [CSI_DRIVER, "Immediate", { capacity: "pool", restoreSize: "none" }],
  "used-bytes": [CSI_DRIVER, "Immediate", { restoreSize: "used" }],
  shared: [CSI_DRIVER, "Immediate", { shared: "true" }],
  "copies-late": [LONGHORN, "Immediate", { copies: "late" }],
} as const;

const on = (node: string) => ({
  [ANNOTATIONS.format]: "raw",
  [ANNOTATIONS.immediateBind]: "",
  [ANNOTATIONS.placementNodeSelector]: JSON.stringify({ "kubernetes.io/hostname": node }),
});

async function importDisk({ imports, write, urlOf }, className: string, annotations = {}) {
  write("guest.raw", GUEST_DISK);
  const options = { ...BLOCK, storageClass: className, annotations: { [ANNOTATIONS.format]: "raw", ...annotations } };
  await imports.start("source", { http: { url: urlOf("guest.raw") } }, options);
  await imports.untilSucceeded("source");
  return { pvc: { namespace: imports.namespace, name: "source" } };
}

describe("a driver", { skip }, () => {
  const cluster = clusterHonoringConsumers();
  const [first, second] = skip ? [] : cluster.nodes;

  before(async () => {
    for (const [name, [driver, binding, parameters]] of Object.entries(CLASSES)) {
      const object = { ...storageClass(name, driver, binding), parameters, allowVolumeExpansion: false };
      await cluster.api.request("POST", `${STORAGE_API}/storageclasses`, object);
      const profile = `/apis/${API_VERSION}/storageprofiles/${name}`;
      await cluster.api.until<any>(profile, (found) => found?.status !== undefined);
      await cluster.api.request("PATCH", profile, { spec: { dataImportCronSourceFormat: "snapshot" } });
    }
  });
  after(async () => {
    await cluster.kubectl(["delete", "--ignore-not-found", "storageclass", ...Object.keys(CLASSES)]);
  });

  /** The controller knows by a driver's name that it copies late, so the test driver runs again under that name. */
  async function asLonghorn(use: () => Promise<void>): Promise<void> {
    const { name, folder } = first;
    const socket = path.join(folder, "kubelet/plugins/late/csi.sock");
    const register = path.join(folder, "kubelet/plugins_registry/late.sock");
    const sidecar = [`--csi-address=${socket}`, `--kubeconfig=${cluster.kubeconfig}`];
    const volumes = path.join(path.dirname(folder), "volumes");
    const objects = [
      { apiVersion: "storage.k8s.io/v1", kind: "CSIDriver", spec: { attachRequired: false } },
      {
        apiVersion: "snapshot.storage.k8s.io/v1",
        kind: "VolumeSnapshotClass",
        driver: LONGHORN,
        deletionPolicy: "Delete",
      },
    ].map((object) => ({ ...object, metadata: { name: LONGHORN } }));
    const manifest = path.join(folder, "late.json");
    fs.writeFileSync(manifest, JSON.stringify({ apiVersion: "v1", kind: "List", items: objects }));
    await cluster.kubectl(["apply", "-f", manifest]);
    const started = [];
    try {
      for (const [program, args] of [
        [
          "csi-driver",
          ["-name", LONGHORN, "-node", name, "-volumes", volumes, "-endpoint", socket, "-register", register],
        ],
        ["csi-provisioner", [...sidecar, "--feature-gates=Topology=true"]],
        ["csi-snapshotter", [...sidecar, "--feature-gates=CSIVolumeGroupSnapshot=false"]],
      ] as const) {
        const { path: command } = await clusterProgram(program);
        started.push(await startProgram(`late-${program}`, { command, args, folder, outlives: false }));
      }
      await use();
      // Only this driver can delete its volumes and snapshots.
      await cluster.api.until<any>(
        "/api/v1/persistentvolumes",
        ({ items }) => items.every(({ spec }) => spec.csi?.driver !== LONGHORN),
        120_000,
      );
    } finally {
      await stopPrograms(started);
      fs.rmSync(register, { force: true });
      await cluster.kubectl(["delete", "-f", manifest]);
    }
  }

  describe("on untainted nodes", { concurrency: 3 }, () => {
    it("that restores only on the source's node has a PVC and a snapshot copied to another node", async () => {
      await withServedImages(cluster, async (served) => {
        const { imports } = served;
        const source = await importDisk(served, "restores-locally", on(first.name));
        const options = { ...BLOCK, storageClass: "restores-locally", annotations: on(second.name) };
        await imports.start("of-pvc", source, options);
        await imports.start("of-snapshot", await takeSnapshot(imports, "source", "snapshot"), options);
        for (const name of ["of-pvc", "of-snapshot"]) {
          const { metadata, spec } = await assertCloned(cluster, imports, name, "copy");
          assert.match(metadata.annotations[ANNOTATIONS.cloneFallbackReason], /cannot reach the source/);
          assert.match((await imports.volumeOf({ spec })).spec.csi.volumeHandle, new RegExp(`^${second.name}/`));
        }
      });
    });

    it("that binds a clone before it copies keeps its snapshot until a pod has mounted the clone", async () => {
      await asLonghorn(async () => {
        await withServedImages(cluster, async (served) => {
          const source = await importDisk(served, "copies-late");
          await served.imports.start("clone", source, { ...BLOCK, storageClass: "copies-late" });
          await assertCloned(cluster, served.imports, "clone", "snapshot");
        });
      });
    });

    for (const className of ["used-bytes", "pooled"])
      it(`with the class ${className} gives a clone of a cron's snapshot the size of its import`, async () => {
        await withServedImages(cluster, async ({ imports, write, urlOf }) => {
          write("guest.raw", GUEST_DISK);
          const template = {
            metadata: { annotations: { [ANNOTATIONS.format]: "raw" } },
            spec: {
              source: { http: { url: urlOf("guest.raw") } },
              storage: { ...STORAGE, ...BLOCK, storageClassName: className },
            },
          };
          await createCron(imports, "os", {}, { template });
          await imports.untilGone("persistentvolumeclaims", await untilMoved(imports, "os"));
          const spec = { sourceRef: { kind: "DataSource", name: "os" } };
          await imports.start("clone", undefined, { ...BLOCK, storageClass: className, size: "", spec });
          assert.equal(requestedBytes((await assertCloned(cluster, imports, "clone", "snapshot")).spec), 32 << 20);
        });
      });

    it("that reports the used bytes restores a user's snapshot once it has the advised annotation", async () => {
      await withServedImages(cluster, async (served) => {
        const { imports } = served;
        await importDisk(served, "used-bytes");
        const source = await takeSnapshot(imports, "source", "snapshot");
        await imports.start("clone", source, { ...BLOCK, storageClass: "used-bytes" });
        await imports.untilConditionFalse("clone", "Bound", "ProvisioningFailed", /OutOfRange.*source-size=SIZE/);
        const size = (await imports.untilClaim("source", () => true)).status.capacity.storage;
        const annotation = `${ANNOTATIONS.sourceSize}=${size}`;
        await cluster.kubectl(["annotate", "-n", imports.namespace, "volumesnapshot", "snapshot", annotation]);
        await assertCloned(cluster, imports, "clone", "copy");

        await imports.start("small", source, { ...BLOCK, storageClass: "used-bytes", size: "2Mi" });
        const { spec, status } = await assertCloned(cluster, imports, "small", "snapshot");
        assert.equal(requestedBytes(spec), requestedBytes({ resources: { requests: status.capacity } }));
      });
    });

    it("that reports its pool as the capacity has a raised size reported as failed", async () => {
      await withServedImages(cluster, async ({ imports }) => {
        await imports.start("disk", { blank: {} }, { storageClass: "pooled" });
        await imports.untilSucceeded("disk");
        await imports.patch("datavolumes", "disk", {
          spec: { storage: { resources: { requests: { storage: "1Gi" } } } },
        });
        await imports.until("disk", (found) => conditionOf(found, "Ready")?.reason === "ExpansionFailed");
      });
    });

    it("that selects a node in an Immediate class does not override the worker's node selector", async () => {
      await withServedImages(cluster, async ({ imports, write, urlOf }) => {
        // The quota holds the worker back, while the test writes the annotation as such a provisioner does.
        await imports.create("resourcequotas", { metadata: { name: "pods" }, spec: { hard: { pods: "0" } } });
        await imports.untilObject<any>("resourcequotas", "pods", ({ status }) => status?.used !== undefined);
        write("guest.raw", GUEST_DISK);
        const options = { ...BLOCK, storageClass: "shared", annotations: on(second.name) };
        await imports.start("disk", { http: { url: urlOf("guest.raw") } }, options);
        const prime = await imports.primeName("disk");
        await imports.untilClaim(prime, ({ status }) => status.phase === "Bound");
        await imports.patch("persistentvolumeclaims", prime, {
          metadata: { annotations: { [ANNOTATIONS.selectedNode]: first.name } },
        });
        await imports.remove("resourcequotas", "pods");
        await imports.untilSucceeded("disk");
      });
    });
  });

  it("that names a node by its own label has its volume copied from a tainted node", async () => {
    await withServedImages(cluster, async (served) => {
      const source = await importDisk(served, CSI_WAIT, on(second.name));
      await cluster.kubectl(["taint", "node", second.name, `${TAINT}:NoSchedule`]);
      try {
        const annotations = { [ANNOTATIONS.immediateBind]: "" };
        await served.imports.start("clone", source, { storageClass: LOCAL_PATH, size: "40Mi", annotations });
        await assertCloned(cluster, served.imports, "clone", "copy");
      } finally {
        await cluster.kubectl(["taint", "node", second.name, `${TAINT}-`]);
      }
    });
  });
});
