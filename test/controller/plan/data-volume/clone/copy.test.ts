import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Condition, DataVolume } from "../../../../../controller/api/cdi.ts";
import { cloneObjectNames } from "../../../../../controller/api/clone-objects.ts";
import { patchSource, runPass, runRecording } from "../../../../support/cluster/clone-objects.ts";
import {
  STRATEGY_CLASSES,
  assertSucceeded,
  clusterWithSource,
  falseConditions,
  runUntilIdle,
  transferInto,
} from "../../../../support/cluster/clone-run.ts";
import type { ClusterModel } from "../../../../support/cluster/cluster-model.ts";
import { NAME, NAMESPACE, pod } from "../../../../support/cluster/objects.ts";

const SOURCE = { pvc: { namespace: NAMESPACE, name: "source" } };

describe("a host-assisted clone", () => {
  for (const [volumeMode, accessMode, reader, readOnly] of [
    ["Block", "ReadWriteOnce", /-source-pod$/, false],
    ["Block", "ReadWriteMany", /^cdi-upload-/, false],
    ["Block", "ReadOnlyMany", /^cdi-upload-/, true],
    ["Filesystem", "ReadWriteOnce", /-source-pod$/, true],
  ] as const) {
    it(`attaches a ${accessMode} ${volumeMode} source ${readOnly ? "read-only" : "read-write"}, and succeeds`, () => {
      const cluster = clusterWithSource(NAMESPACE);
      patchSource(cluster, { spec: { volumeMode, accessModes: [accessMode] } });
      const seen = runRecording(cluster, transferInto(STRATEGY_CLASSES.copy, SOURCE, { volumeMode }));
      const volume = seen(reader).spec.volumes.find(({ name }) => name === "cdi-source-vol");
      assert.deepEqual(volume.persistentVolumeClaim, { claimName: "source", readOnly });
      assertSucceeded(cluster);
    });
  }

  it("sets Running to False while a pod writes the source, and succeeds afterwards", () => {
    const cluster = clusterWithSource(NAMESPACE);
    const volumes = [{ name: "disk", persistentVolumeClaim: { claimName: "source" } }];
    cluster.do({ do: "create", object: transferInto(STRATEGY_CLASSES.copy, SOURCE) });
    for (let passes = 0; runningOf(cluster)?.status !== "True"; passes++) {
      assert.ok(passes < 100, "the receiver does not start");
      cluster.step();
      runPass(cluster);
    }
    cluster.do({ do: "create", object: pod({ name: "vm", spec: { volumes } }) });
    runUntilIdle(cluster);
    assert.match(falseConditions(cluster), /^CloneSourceInUse/);
    assert.partialDeepStrictEqual(runningOf(cluster), { status: "False", reason: "CloneStopped" });
    cluster.remove(cluster.find("Pod", "vm"));
    runUntilIdle(cluster);
    assertSucceeded(cluster);
  });

  it("reports a quota rejection of the source pod in the Running condition", () => {
    const cluster = clusterWithSource(NAMESPACE);
    cluster.do({ do: "create", object: transferInto(STRATEGY_CLASSES.copy, SOURCE) });
    runPass(cluster);
    const name = cloneObjectNames(cluster.find("PersistentVolumeClaim", NAME).metadata.uid).sender;
    const rejected = {
      do: "create",
      kind: "Pod",
      name,
      reason: "Forbidden",
      message: "exceeded quota: small",
    } as const;
    do runPass(cluster, { rejected });
    while (cluster.step());
    assert.partialDeepStrictEqual(runningOf(cluster), {
      status: "False",
      reason: "ErrExceededQuota",
      message: `Error starting pod '${NAMESPACE}/${name}': exceeded quota: small`,
    });
  });
});

function runningOf(cluster: ClusterModel): Condition | undefined {
  return cluster.find<DataVolume>("DataVolume", NAME).status?.conditions?.find(({ type }) => type === "Running");
}
