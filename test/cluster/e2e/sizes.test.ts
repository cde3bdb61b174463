/**
 * DataVolumes without a size, and with an edited one.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { awaitsNodeExpansion, capacityOf } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { backupChain } from "../../support/builders/backup-chain.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { buildImage, buildLayer, buildVmArtifact, file } from "../../support/builders/container-image.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { helm } from "../helm.ts";
import { runPod, volumeFile } from "../objects.ts";
import { helmProgram } from "../programs.ts";
import { CSI_IMMEDIATE, CSI_WAIT } from "../setup/storage.ts";
import { clusterWithController } from "./controller.ts";
import { withGuestRegistry } from "./guest-registry.ts";
import { assertDisk } from "./import-objects.ts";
import { conditionOf, Imports } from "./imports.ts";
import { withServedImages } from "./served-images.ts";

const skip =
  requireRunningCluster() ||
  requireTools("nginx", "openssl", "docker-registry", "qemu-img", "xz") ||
  (await helmProgram()).skip;
const DISK = baseDisk(24 * MIB);
const SIZELESS_BLOCK = { size: "", volumeMode: "Block" };

async function resize(imports, name, storage) {
  await imports.patch("datavolumes", name, { spec: { storage: { resources: { requests: { storage } } } } });
}

function writeDiskChart(folder, url) {
  const resources = { requests: { storage: "{{ .Values.size }}" } };
  const storage = {
    storageClassName: CSI_IMMEDIATE,
    accessModes: ["ReadWriteOnce"],
    volumeMode: "Filesystem",
    resources,
  };
  const disk = {
    apiVersion: "cdi.kubevirt.io/v1beta1",
    kind: "DataVolume",
    metadata: { name: "disk" },
    spec: { source: { http: { url } }, storage },
  };
  fs.mkdirSync(path.join(folder, "templates"));
  fs.writeFileSync(path.join(folder, "Chart.yaml"), "{ apiVersion: v2, name: disk, version: 1.0.0 }");
  fs.writeFileSync(path.join(folder, "templates", "disk.yaml"), JSON.stringify(disk));
}

describe("a DataVolume's size", { skip, concurrency: 3 }, () => {
  const cluster = clusterWithController();

  async function assertBlockDisk(imports, name) {
    await imports.untilSucceeded(name);
    const claim = await imports.claim(name);
    assert.equal(claim.spec.resources.requests.storage, String(DISK.length));
    assertDisk(volumeFile(cluster, await imports.volumeOf(claim)), DISK, name);
  }

  it("is measured for a qcow2 and a raw.xz", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("disk.qcow2", backupChain(DISK, []).images[0]);
      write("disk.raw.xz", execFileSync("xz", ["-0"], { input: DISK, maxBuffer: 2 * DISK.length }));
      await imports.start("qcow2", { http: { url: urlOf("disk.qcow2") } }, { size: "", storageClass: CSI_WAIT });
      await imports.start("xz", { http: { url: urlOf("disk.raw.xz") } }, SIZELESS_BLOCK);
      await imports.untilSucceeded("qcow2");
      await imports.holds("qcow2", DISK);
      await assertBlockDisk(imports, "xz");
    });
  });

  it("is measured for a container image, with a pull secret and by node pull, and for an artifact's layer", async () => {
    const login = "me:hunter2";
    const run = async ({ forPod, forNode, authority, push }) => {
      await push("disk", "v1", buildImage([buildLayer([file("disk/disk.img", DISK)])]));
      await push("vm", "v1", buildVmArtifact({ root: baseDisk(8 * MIB), data: DISK }));
      await cluster.withNamespace(async (namespace) => {
        const imports = new Imports(cluster, namespace);
        const stringData = {
          ".dockerconfigjson": JSON.stringify({ auths: { [new URL(forPod).host]: { auth: btoa(login) } } }),
        };
        await imports.create("secrets", {
          metadata: { name: "pull" },
          type: "kubernetes.io/dockerconfigjson",
          stringData,
        });
        await imports.create("configmaps", { metadata: { name: "ca" }, data: { "ca.crt": authority } });
        const registry = { url: `${forPod}/disk:v1`, certConfigMap: "ca", secretRef: "pull" };
        await imports.start("by-pod", { registry }, SIZELESS_BLOCK);
        await imports.start("by-node", { registry: { url: `${forNode}/disk:v1`, pullMethod: "node" } }, SIZELESS_BLOCK);
        const layer = { matchAnnotations: { "io.kubevirt.disk.name": "data" } };
        await imports.start("layer", { registry: { ...registry, url: `${forPod}/vm:v1`, layer } }, SIZELESS_BLOCK);
        for (const name of ["by-pod", "by-node", "layer"]) await assertBlockDisk(imports, name);
      });
    };
    await withGuestRegistry(cluster, run, { login });
  });

  it("is raised and rolled back by Helm, and the guest's data stays", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("disk.raw", DISK);
      const { namespace } = imports;
      const release = async (...args) => await helm(cluster.kubeconfig, [...args, "-n", namespace, "--wait"]);
      await withTemporaryFolder(async (chart) => {
        writeDiskChart(chart, urlOf("disk.raw"));
        await release("install", "vm", chart, "--set=size=48Mi");
        assert.equal((await imports.until("disk", () => true)).status.phase, "Succeeded");
        const script = "printf guest | dd of=/data/disk.img conv=notrunc";
        await runPod(cluster, namespace, "guest", { script, folders: { "/data": "disk" } });
        await release("upgrade", "vm", chart, "--set=size=100Mi");
      });
      await imports.untilClaim("disk", (one) => capacityOf(one) > 100 * MIB || awaitsNodeExpansion(one));
      await release("rollback", "vm");
      await imports.until("disk", (one) => conditionOf(one, "Ready").reason === "SizeKept");
      await imports.holds("disk", Buffer.from(DISK).fill("guest", 0, 5));
      await imports.untilClaim("disk", (one) => capacityOf(one) >= 106 * MIB);
    });
  });

  it("is raised to fit the image, and then to expand the disk within a quota", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("disk.raw", DISK);
      await imports.create("resourcequotas", {
        metadata: { name: "quota" },
        spec: { hard: { "requests.storage": "1Gi" } },
      });
      await imports.start("disk", { http: { url: urlOf("disk.raw") } }, { size: "16Mi" });
      await imports.untilStopped("disk", "Error", /TARGET_TOO_SMALL/);
      await resize(imports, "disk", "48Mi");
      await imports.untilSucceeded("disk");
      const script = "printf guest | dd of=/data/disk.img conv=notrunc";
      await runPod(cluster, imports.namespace, "guest", { script, folders: { "/data": "disk" } });

      await resize(imports, "disk", "100Gi");
      const refused = await imports.until("disk", (one) => /exceeded quota/.test(conditionOf(one, "Ready").message));
      assert.deepEqual([refused.status.phase, conditionOf(refused, "Ready").status], ["Succeeded", "True"]);
      await resize(imports, "disk", "100Mi");
      await imports.untilClaim(
        "disk",
        (one) => capacityOf(one) > 100 * MIB || JSON.stringify(one.status).includes("FileSystemResizePending"),
      );
      await imports.holds("disk", Buffer.from(DISK).fill("guest", 0, 5));
      await imports.untilClaim("disk", (one) => capacityOf(one) >= 106 * MIB);
    });
  });
});
