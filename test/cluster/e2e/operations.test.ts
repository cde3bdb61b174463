/**
 * Corrections, drains and rollouts, which depend on the real kubelet and scheduler, and the snapshot controller's deletion policy.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, API_VERSION, GROUP } from "../../../controller/api/names.ts";
import { requireRunningCluster } from "../cluster.ts";
import { claim } from "../objects.ts";
import { SNAPSHOT_CLASS } from "../setup/snapshots.ts";
import { CSI_WAIT } from "../setup/storage.ts";
import { GUEST_DISK } from "./clones.ts";
import { CONTROLLER_NAME, CONTROLLER_NAMESPACE, clusterWithController } from "./controller.ts";
import { eventually } from "./eventually.ts";
import { withHeldImages } from "./held-images.ts";
import { Imports } from "./imports.ts";

describe("daily operations", { skip: requireRunningCluster() }, () => {
  const cluster = clusterWithController();

  it("no call to the webhook or the token API fails during a rollout", async (t) => {
    await cluster.withNamespace(async (namespace) => {
      const { api } = cluster;
      await new Imports(cluster, namespace).create(
        "persistentvolumeclaims",
        claim(namespace, "disk", { storageClass: CSI_WAIT }),
      );
      const clone = async () => {
        const spec = { source: { pvc: { namespace: "default", name: "base" } }, storage: {} };
        const object = { apiVersion: API_VERSION, kind: "DataVolume", metadata: { generateName: "vm-" }, spec };
        const created = await api.request(
          "POST",
          `/apis/${API_VERSION}/namespaces/${namespace}/datavolumes?dryRun=All`,
          object,
        );
        assert.ok(created.metadata.annotations[ANNOTATIONS.cloneGrant]);
      };
      const token = async () => {
        const apiVersion = `upload.${GROUP}/v1beta1`;
        const object = { apiVersion, kind: "UploadTokenRequest", spec: { pvcName: "disk" } };
        const created = await api.request(
          "POST",
          `/apis/${apiVersion}/namespaces/${namespace}/uploadtokenrequests`,
          object,
        );
        assert.ok(created.status.token);
      };
      const controllers = ["-n", CONTROLLER_NAMESPACE];
      const old = await cluster.kubectl([
        "get",
        "pods",
        ...controllers,
        "-l",
        "app.kubernetes.io/component=controller",
        "-o",
        "name",
      ]);
      const rollout = { hasEnded: false };
      const failures: string[] = [];
      const repeat = async (call) => {
        let count = 0;
        for (; !rollout.hasEnded; count++) await call().catch((error) => failures.push(error.message));
        return count;
      };
      const counting = Promise.all([clone, token].map(repeat));
      try {
        const deployment = [...controllers, `deployment/${CONTROLLER_NAME}`];
        await cluster.kubectl(["rollout", "restart", ...deployment]);
        await cluster.kubectl(["rollout", "status", ...deployment, "--timeout=110s"]);
        await cluster.kubectl(["wait", "--for=delete", ...controllers, ...old.trim().split("\n"), "--timeout=110s"]);
      } finally {
        rollout.hasEnded = true;
      }
      const [clones, tokens] = await counting;
      t.diagnostic(`${clones} clones and ${tokens} tokens`);
      assert.deepEqual(failures, []);
      assert.ok(clones >= 10 && tokens >= 10);
    });
  });

  it("an import whose node is drained waits for it, and follows a format that is corrected meanwhile", async () => {
    await withHeldImages(cluster, new Map([["guest.raw", GUEST_DISK]]), async ({ imports, urlOf, release }) => {
      const options = {
        storageClass: CSI_WAIT,
        labels: { drained: "yes" },
        annotations: { [ANNOTATIONS.immediateBind]: "" },
      };
      await imports.start("vm", { http: { url: urlOf("guest.raw") } }, options);
      const { nodeName } = (await imports.untilWorker("vm", ({ status }) => status?.phase === "Running")).spec;
      try {
        await cluster.kubectl(["drain", nodeName, "--pod-selector=drained=yes"]);
        await imports.untilStopped("vm", "Unschedulable", new RegExp(`node ${nodeName} is cordoned`));
        assert.equal((await imports.worker("vm")).spec.nodeName, undefined);
        await imports.patch("datavolumes", "vm", { metadata: { annotations: { [ANNOTATIONS.format]: "raw" } } });
      } finally {
        await cluster.kubectl(["uncordon", nodeName]);
      }
      release();
      await imports.untilSucceeded("vm");
      await imports.holds("vm", GUEST_DISK);
    });
  });

  it("a clone leaves no snapshot in a class with the policy Retain", async (t) => {
    const setPolicy = async (deletionPolicy: string) =>
      await cluster.kubectl([
        "patch",
        "volumesnapshotclass",
        SNAPSHOT_CLASS,
        "--type=merge",
        "-p",
        JSON.stringify({ deletionPolicy }),
      ]);
    await setPolicy("Retain");
    t.after(async () => await setPolicy("Delete"));
    await cluster.withNamespace(async (namespace) => {
      const imports = new Imports(cluster, namespace);
      await imports.start("base", { blank: {} }, { volumeMode: "Block" });
      await imports.start("vm", { pvc: { namespace, name: "base" } }, { volumeMode: "Block" });
      assert.equal((await imports.untilSucceeded("vm")).metadata.annotations[ANNOTATIONS.cloneType], "snapshot");
      await eventually(async () => {
        const owners = await cluster.kubectl([
          "get",
          "volumesnapshotcontents",
          "-o",
          "jsonpath={..volumeSnapshotRef.namespace}",
        ]);
        assert.ok(!owners.split(" ").includes(namespace));
      });
    });
  });
});
