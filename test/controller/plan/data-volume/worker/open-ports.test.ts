import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runRecording } from "../../../../support/cluster/clone-objects.ts";
import { STRATEGY_CLASSES, clusterWithSource, transferInto } from "../../../../support/cluster/clone-run.ts";
import { NAMESPACE } from "../../../../support/cluster/objects.ts";

describe("OVN's open-default-ports annotation", () => {
  for (const [what, source, name] of [
    ["an upload worker", { upload: {} }, /^cdi-upload-/],
    ["a clone's sender", { pvc: { namespace: NAMESPACE, name: "source" } }, /-source-pod$/],
  ] as const) {
    it(`opens the port of ${what}`, () => {
      const seen = runRecording(clusterWithSource(NAMESPACE), transferInto(STRATEGY_CLASSES.copy, source));
      assert.equal(
        seen(name).metadata.annotations["k8s.ovn.org/open-default-ports"],
        '[{"protocol":"tcp","port":8443}]',
      );
    });
  }
});
