/**
 * Imports that need scratch space, on a class that shares directories and on static volumes.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ANNOTATIONS, NO_PROVISIONER } from "../../../controller/api/names.ts";
import { dataFirst } from "../../support/builders/qcow2.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { LOCAL_PATH_PROVISIONER, storageClass } from "../setup/storage.ts";
import { clusterHonoringConsumers } from "./controller.ts";
import { eventually } from "./eventually.ts";
import { volumesIn } from "./import-objects.ts";
import type { Imports } from "./imports.ts";
import { withServedImages } from "./served-images.ts";

const CLASSES = "/apis/storage.k8s.io/v1/storageclasses";
const VOLUMES = "/api/v1/persistentvolumes";
const image = dataFirst(500);
const disk = image.subarray(65_536, 501 * 65_536);

describe(
  "an import with scratch space",
  { skip: requireRunningCluster() || requireTools("nginx"), concurrency: 2 },
  () => {
    const cluster = clusterHonoringConsumers();

    /** The class has the namespace's name. The first worker binds the disk's volume, and its successor gets scratch space. */
    async function importOn(provisioner: string, parameters: object, prepare?: (imports: Imports) => Promise<void>) {
      await withServedImages(
        cluster,
        async ({ imports, urlOf, write }) => {
          const name = imports.namespace;
          await cluster.api.request("POST", CLASSES, {
            ...storageClass(name, provisioner, "WaitForFirstConsumer"),
            parameters,
          });
          try {
            await prepare?.(imports);
            const annotations = { [ANNOTATIONS.immediateBind]: "", directory: "vm" };
            await imports.start("disk", { http: { url: urlOf("image") } }, { storageClass: name, annotations });
            await imports.untilStopped("disk", "Error", /404/);
            // These volumes report the machine's free space, so a worker would not ask by itself.
            const metadata = { annotations: { [ANNOTATIONS.importRequiresScratch]: "true" } };
            await imports.patch("persistentvolumeclaims", "disk", { metadata });
            await imports.patch("datavolumes", "disk", { metadata: { annotations: { [ANNOTATIONS.retry]: "1" } } });
            await imports.untilClaim("disk-scratch");
            fs.utimesSync(write("image", image), 0, 0);
            await imports.untilSucceeded("disk");
            await eventually(async () => {
              const scratch = (await volumesIn(cluster, name)).find(
                ({ spec }) => spec.claimRef?.name === "disk-scratch",
              );
              assert.deepEqual(
                [scratch?.status?.phase, scratch?.spec.persistentVolumeReclaimPolicy],
                ["Released", "Retain"],
              );
            });
            await imports.holds("disk", disk);
          } finally {
            for (const { metadata } of await volumesIn(cluster, name))
              await cluster.api.request("DELETE", `${VOLUMES}/${metadata.name}`);
            await cluster.api.request("DELETE", `${CLASSES}/${name}`);
          }
        },
        { directives: "max_ranges 0; etag off;" },
      );
    }

    it("keeps its disk if the class gives both volumes one directory", async () => {
      await importOn(LOCAL_PATH_PROVISIONER, {
        pathPattern: '{{ .PVC.Namespace }}/{{ index .PVC.Annotations "directory" }}',
      });
    });

    it("finds a second static volume on the disk's node", async () => {
      await withTemporaryFolder(async (folder) => {
        await importOn(NO_PROVISIONER, {}, async ({ namespace }) => {
          const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [cluster.nodes[0].name] }];
          for (const name of [`${namespace}-1`, `${namespace}-2`]) {
            fs.mkdirSync(path.join(folder, name));
            const spec = {
              storageClassName: namespace,
              capacity: { storage: "64Mi" },
              accessModes: ["ReadWriteOnce"],
              local: { path: path.join(folder, name) },
              nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
            };
            await cluster.api.request("POST", VOLUMES, {
              apiVersion: "v1",
              kind: "PersistentVolume",
              metadata: { name },
              spec,
            });
          }
        });
      });
    });
  },
);
