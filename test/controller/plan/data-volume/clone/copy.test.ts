import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Pod } from "../../../../../controller/api/kube.ts";
import { patchSource, runRecording } from "../../../../support/clone-objects.ts";
import { STRATEGY_CLASSES, assertSucceeded, clusterWithSource, transferInto } from "../../../../support/clone-run.ts";
import { NAMESPACE } from "../../../../support/observed-import.ts";

const SOURCE = { pvc: { namespace: NAMESPACE, name: "source" } };

describe("a copy", () => {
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
      const volume = seen<Pod>(reader).spec.volumes.find(({ name }) => name === "cdi-source-vol");
      assert.deepEqual(volume.persistentVolumeClaim, { claimName: "source", readOnly });
      assertSucceeded(cluster);
    });
  }
});
