/**
 * Clones with real pods, storage and snapshots.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import type { DataSource } from "../../../controller/api/cdi.ts";
import { ANNOTATIONS, API_VERSION, GROUP } from "../../../controller/api/names.ts";
import { capacityOf, requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { claim, localPathDisk } from "../objects.ts";
import { CSI_IMMEDIATE, CSI_WAIT, LOCAL_PATH } from "../setup/storage.ts";
import {
  CSI_CLONE,
  CSI_COPY,
  GUEST_DISK,
  assertCloned,
  assertHoldsGuestDisk,
  startSource,
  takeSnapshot,
  untilTidy,
  withStrategyClasses,
} from "./clones.ts";
import { createConsumer, untilRunning } from "./consumer.ts";
import { clusterHonoringConsumers } from "./controller.ts";
import { Imports } from "./imports.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const MIB = 1024 * 1024;
const BLOCK = { volumeMode: "Block" } as const;

describe("a clone", { skip, concurrency: 3 }, () => {
  const cluster = clusterHonoringConsumers();
  withStrategyClasses(cluster);

  it("succeeds with each strategy, within and across namespaces, and leaves no temporary objects", async () => {
    await withServedImages(cluster, async (served) => {
      await cluster.withNamespace(async (namespace) => {
        const [near, far] = [served.imports, new Imports(cluster, namespace)];
        // The clones are created first: they wait for a source that is missing, then for one that is unfinished.
        const source = { pvc: { namespace: near.namespace, name: "source" } };
        const classes = { snapshot: CSI_IMMEDIATE, "csi-clone": CSI_CLONE, copy: CSI_COPY };
        const cases = [near, far].flatMap((imports) =>
          Object.entries(classes).map(([strategy, storageClass]) => ({ imports, strategy, storageClass })),
        );
        for (const { imports, strategy, storageClass } of cases)
          await imports.start(strategy, source, { ...BLOCK, storageClass });
        await far.untilConditionFalse(
          "copy",
          "Bound",
          "CloneWithoutSource",
          /source pvc source doesn.t exist in namespace test-/,
        );
        await startSource(served, "source", BLOCK);

        for (const { imports, strategy } of cases) await assertCloned(cluster, imports, strategy, strategy);
        await assertHoldsGuestDisk(cluster, near, "source");
        await untilTidy(near, "source", ...Object.keys(classes));
        await untilTidy(far, ...Object.keys(classes));
      });
    });
  });

  it("is copied between Filesystem and Block volumes, stays sparse, and detects its size", async () => {
    await withServedImages(cluster, async (served) => {
      const { imports } = served;
      const [file, device] = [await startSource(served, "file"), await startSource(served, "device", BLOCK)];
      await imports.start("file-to-file", file, { storageClass: CSI_COPY });
      await imports.start("file-to-device", file, { ...BLOCK, size: "" });
      await imports.start("device-to-file", device, { size: "" });
      // No room for the overhead: enough for a directory of the node's filesystem, but not for an ext4 of that size.
      const tight = (storageClassName: string) => {
        const pvc = { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "32Mi" } } };
        return { annotations: { [ANNOTATIONS.immediateBind]: "" }, spec: { storage: undefined, pvc } };
      };
      await imports.start("in-place", device, tight(LOCAL_PATH));
      await imports.start("tight", device, tight(CSI_COPY));

      const names = ["file-to-file", "file-to-device", "device-to-file", "in-place"];
      const [, toDevice, toFile, inPlace] = await Promise.all(
        names.map(async (name) => await assertCloned(cluster, imports, name, "copy")),
      );
      assert.match(toDevice.metadata.annotations[ANNOTATIONS.cloneFallbackReason], /volume modes/);
      assert.equal(
        requestedBytes(toDevice.spec),
        Number((await imports.claim("file")).metadata.annotations[ANNOTATIONS.virtualSize]),
      );
      assert.equal(requestedBytes(toFile.spec), 300 * MIB);
      const copies = cluster.nodes.map((node) => localPathDisk(node, inPlace)).filter((disk) => fs.existsSync(disk));
      assert.equal(copies.length, 1);
      assert.ok(fs.statSync(copies[0]).blocks * 512 <= GUEST_DISK.length, "the holes were filled");
      await imports.untilStopped("tight", "Error", /size 33554432 is larger than the reported available storage/);
      await imports.remove("datavolumes", "tight");
      await untilTidy(imports, "file", "device", ...names);
    });
  });

  it("of a snapshot or a DataSource grows to its size, and is copied where the storage cannot restore it", async () => {
    await withServedImages(cluster, async (served) => {
      const { imports } = served;
      await imports.start("by-reference", undefined, {
        size: "96Mi",
        spec: { sourceRef: { kind: "DataSource", name: "golden" } },
      });
      const source = await startSource(served, "source");
      await imports.untilSucceeded("source");
      const snapshot = await takeSnapshot(imports, "source", "snapshot");
      await imports.create("datasources", {
        apiVersion: API_VERSION,
        kind: "DataSource",
        metadata: { name: "golden" },
        spec: { source: snapshot },
      });
      await imports.start("to-device", snapshot, { ...BLOCK, size: "" });

      const grown = await assertCloned(cluster, imports, "by-reference", "snapshot");
      assert.ok(capacityOf(grown) >= 96 * MIB * 1.06);
      await assertCloned(cluster, imports, "to-device", "copy");
      await imports.untilObject<DataSource>(
        "datasources",
        "golden",
        ({ status }) => status?.source?.snapshot?.name === "snapshot",
      );

      // Until a pod mounts it, the status of an expanded PVC keeps the old capacity.
      await imports.patch("persistentvolumeclaims", "source", {
        spec: { resources: { requests: { storage: "48M" } } },
      });
      await imports.untilClaim("source", ({ status }) =>
        status.conditions?.some(({ type }) => type === "FileSystemResizePending"),
      );
      await imports.start("of-expanded", source, { storageClass: CSI_CLONE, size: "48Mi" });
      await assertCloned(cluster, imports, "of-expanded", "csi-clone");
      await untilTidy(imports, "source", "snapshot", "by-reference", "to-device", "of-expanded");
    });
  });

  it("waits for its consumer and for the source's writer, and lands on the consumer's node", async () => {
    await withServedImages(cluster, async (served) => {
      const { imports } = served;
      const { namespace } = imports;
      const source = await startSource(served, "source", { storageClass: CSI_WAIT });
      await imports.untilSucceeded("source");
      await createConsumer(cluster, "writer", { namespace, claims: ["source"] });
      const writer = await untilRunning(cluster, namespace, "writer");
      const node = cluster.nodes.find(({ name }) => name !== writer.spec.nodeName).name;
      await imports.start("populated", source, { storageClass: CSI_WAIT });
      await imports.start("in-place", source, { storageClass: LOCAL_PATH });
      await imports.until("populated", ({ status }) => status?.phase === "PendingPopulation");
      await imports.until("in-place", ({ status }) => status?.phase === "WaitForFirstConsumer");
      await untilTidy(imports, "source", "writer", "populated", "in-place");

      await createConsumer(cluster, "consumer", { namespace, claims: ["populated"], node });
      await createConsumer(cluster, "binder", { namespace, claims: ["in-place"], node, use: "ends" });
      await imports.untilConditionFalse(
        "populated",
        "Bound",
        "CloneSourceInUse",
        /writer using PersistentVolumeClaim source/,
      );
      await imports.untilStopped("in-place", "CloneSourceInUse", /writer/);
      await imports.remove("pods", "writer");
      await assertCloned(cluster, imports, "populated", "snapshot");
      assert.equal((await untilRunning(cluster, namespace, "consumer")).spec.nodeName, node);
      const inPlace = await assertCloned(cluster, imports, "in-place", "copy");
      assert.equal(inPlace.metadata.annotations[ANNOTATIONS.selectedNode], node);
    });
  });

  it("of an archive into a hand-made PVC has the same files, and a too small target reports both sizes", async () => {
    await withServedImages(cluster, async (served) => {
      const { imports, write, urlOf } = served;
      const { namespace } = imports;
      write("files.tar", buildTar([{ name: "notes/a.txt", content: Buffer.from("first") }]));
      await imports.start("files", { http: { url: urlOf("files.tar") } }, { spec: { contentType: "archive" } });
      const metadata = { name: "of-files" };
      const spec = { source: { kind: "PersistentVolumeClaim", name: "files" } };
      await imports.create("volumeclonesources", {
        apiVersion: API_VERSION,
        kind: "VolumeCloneSource",
        metadata,
        spec,
      });
      const dataSourceRef = { apiGroup: GROUP, kind: "VolumeCloneSource", ...metadata };
      await imports.create(
        "persistentvolumeclaims",
        claim(namespace, "by-hand", { storageClass: CSI_COPY, dataSourceRef }),
      );

      const source = await startSource(served, "source");
      await imports.start("small", source, { size: "8Mi" });
      await imports.start("small-device", source, { ...BLOCK, size: "8Mi" });
      await imports.untilConditionFalse("small", "Bound", "CloneValidationFailed", /8891925 < 35567698 bytes/);
      await imports.untilStopped(
        "small-device",
        "Error",
        /size \d+ is larger than the reported available storage 8388608/,
      );

      await imports.untilClaim(
        "by-hand",
        ({ metadata }) => metadata.annotations[ANNOTATIONS.clonePhase] === "Succeeded",
      );
      await imports.holds("by-hand", Buffer.from("first"), "notes/a.txt");
      await imports.remove("datavolumes", "small-device");
      await untilTidy(imports, "files", "by-hand", "source");
    });
  });

  it("leaves nothing in the source's namespace when the target's namespace is deleted during the copy", async () => {
    await withServedImages(cluster, async (served) => {
      const { imports } = served;
      const source = await startSource(served, "source", BLOCK);
      await cluster.withNamespace(async (namespace) => {
        // The receiver has no node to run on, so the copy stays half done.
        const annotations = { [ANNOTATIONS.placementNodeSelector]: '{"no": "node"}' };
        const far = new Imports(cluster, namespace);
        await far.start("target", source, { ...BLOCK, storageClass: CSI_COPY, annotations });
        await far.untilStopped("target", "Unschedulable", /didn't match Pod's node affinity/);
      });
      await untilTidy(imports, "source");
      await assertHoldsGuestDisk(cluster, imports, "source");
    });
  });
});
