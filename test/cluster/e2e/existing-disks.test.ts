/**
 * PVCs that outlive their DataVolume or lose their annotations, with the real garbage collector and real workers.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { hasFinishedCondition } from "../../../controller/plan/common/claim-state.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { CSI_WAIT, LOCAL_PATH } from "../setup/storage.ts";
import { createConsumer } from "./consumer.ts";
import { clusterWithController } from "./controller.ts";
import { disk } from "./crons.ts";
import type { Imports } from "./imports.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const ADOPT = { [ANNOTATIONS.allowClaimAdoption]: "true" };
const IN_PLACE = { storageClass: LOCAL_PATH, annotations: { ...ADOPT, [ANNOTATIONS.immediateBind]: "true" } };

describe("an existing PVC", { skip, concurrency: true }, () => {
  const cluster = clusterWithController();
  const orphan = async ({ namespace }: Imports) =>
    await cluster.kubectl(["delete", "dv", "vm", "-n", namespace, "--cascade=orphan"]);

  it("of a VM that never started is filled for its new DataVolume", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("os.img", disk(1));
      const start = async () =>
        await imports.start("vm", { http: { url: urlOf("os.img") } }, { storageClass: CSI_WAIT, annotations: ADOPT });
      await start();
      await imports.untilClaim("vm");
      await orphan(imports);
      await start();
      await createConsumer(cluster, "vm", { namespace: imports.namespace, claims: ["vm"], use: "ends" });
      await imports.untilSucceeded("vm");
      await imports.holds("vm", disk(1));
    });
  });

  it("keeps its disk when its owner reference is removed and its DataVolume deleted, as virt-import does", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("os.img", disk(1));
      await imports.start("vm", { http: { url: urlOf("os.img") } });
      await imports.untilSucceeded("vm");
      await imports.patch("persistentvolumeclaims", "vm", { metadata: { ownerReferences: null } });
      await cluster.kubectl(["delete", "dv", "vm", "-n", imports.namespace, "--cascade=foreground"]);
      await imports.untilClaim("vm", hasFinishedCondition);
      await imports.holds("vm", disk(1));
    });
  });

  it("that never got its upload waits for it again", async () => {
    await withServedImages(cluster, async ({ imports }) => {
      await imports.start("vm", { upload: {} }, IN_PLACE);
      await imports.until("vm", ({ status }) => status?.phase === "UploadReady");
      await orphan(imports);
      await imports.start("vm", { upload: {} }, IN_PLACE);
      const { status } = await imports.until("vm", (found) => /^(UploadReady|Succeeded)$/.test(found.status?.phase));
      assert.equal(status.phase, "UploadReady");
    });
  });

  it("is not imported over when its annotations go back, even without a DataVolume", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("os.img", disk(1));
      await imports.start("vm", { http: { url: urlOf("os.img") } }, IN_PLACE);
      await imports.untilClaim("vm", hasFinishedCondition);
      write("os.img", disk(2));
      await orphan(imports);
      const annotations = { [ANNOTATIONS.podPhase]: "Running" };
      await imports.patch("persistentvolumeclaims", "vm", { metadata: { annotations } });
      await imports.untilClaim("vm", ({ metadata }) => metadata.annotations[ANNOTATIONS.podPhase] === "Succeeded");
      await imports.holds("vm", disk(1));
    });
  });
});
