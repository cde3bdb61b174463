import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { ClusterCache } from "../../../../controller/kube/cache.ts";
import { ActionList } from "../../../../controller/plan/common/action-list.ts";
import { deleteData } from "../../../../controller/plan/common/delete-data.ts";
import { snapshotOf } from "../../../../controller/plan/common/snapshots.ts";
import { claim, dataVolume, outline, populatedClaim, primeOf } from "../../../support/cluster/objects.ts";
import { ROOT } from "../../../support/process/run-decant.ts";

const owner = dataVolume();
const made = (annotations = {}) =>
  populatedClaim({ owner, annotations: { [ANNOTATIONS.createdForDataVolume]: "dv-uid", ...annotations } });

describe("deleteData", () => {
  for (const [what, object, madeFor, cause, isDeleted] of [
    ["deletes a prime PVC that is no longer needed", primeOf(claim()), "target", "retired", true],
    [
      "keeps a PVC that another PVC owns, but that lacks a prime's name",
      claim({ name: "mine", owner: claim() }),
      "target",
      "retired",
      false,
    ],
    [
      "keeps a PVC that has a prime's name, but no owner",
      claim({ name: "prime-target-uid" }),
      "target",
      "retired",
      false,
    ],
    ["deletes a failed PVC that was made for its DataVolume", made(), owner, "failed", true],
    [
      "keeps a PVC that holds a copied stage, whatever the cause",
      made({ [ANNOTATIONS.checkpointCurrent]: "two", [`${ANNOTATIONS.checkpointCopied}one`]: "pod" }),
      owner,
      "retired",
      false,
    ],
    ["keeps an adopted PVC", made({ [ANNOTATIONS.createdForDataVolume]: "other" }), owner, "retired", false],
    [
      "keeps a failed PVC whose worker once succeeded",
      made({ [ANNOTATIONS.podPhase]: "Succeeded" }),
      owner,
      "failed",
      false,
    ],
    [
      "keeps a failed PVC that was restored with its data",
      made({ [ANNOTATIONS.populatedFor]: "any" }),
      owner,
      "failed",
      false,
    ],
  ] as const) {
    it(what, () => {
      const list = new ActionList();
      deleteData(list, object, { madeFor, cause }, new ClusterCache());
      assert.deepEqual(
        outline(list.actions),
        isDeleted ? [`delete PersistentVolumeClaim ${object.metadata.name}`] : [],
      );
    });
  }

  it("is the only way for a planner to delete a PVC, snapshot or DataVolume", () => {
    for (const object of [claim(), owner, snapshotOf({ name: "snapshot", uid: "uid" }, "any", undefined)]) {
      assert.throws(() => new ActionList().delete(object), /through deleteData/);
    }
    const callers = globSync("controller/**/*.ts", { cwd: ROOT }).filter((file) =>
      readFileSync(path.join(ROOT, file), "utf8").includes("deleteUnchecked"),
    );
    assert.deepEqual(callers.map((file) => path.basename(file)).sort(), ["action-list.ts", "delete-data.ts"]);
  });
});
