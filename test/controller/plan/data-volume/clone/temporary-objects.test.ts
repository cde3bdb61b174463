import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DataVolume } from "../../../../../controller/api/cdi.ts";
import type { Pod, StringMap } from "../../../../../controller/api/kube.ts";
import { ANNOTATIONS, LABELS } from "../../../../../controller/api/names.ts";
import { runPass, runRecording } from "../../../../support/cluster/clone-objects.ts";
import {
  SOURCE_NAMESPACE,
  STRATEGY_CLASSES,
  assertSucceeded,
  clusterWithSource,
  transferInto,
} from "../../../../support/cluster/clone-run.ts";
import { LOCAL_CLASS, NAMESPACE } from "../../../../support/cluster/objects.ts";

const LARGER = { resources: { requests: { storage: "2Gi" } } };
const FOR_PROVISIONER = { "px/secure": "true", "px/secret-name": "key" };
const OF_KUBEVIRT = { "kubevirt.io/created-by": "vm-uid" };

const NODE_AFFINITY = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [] } };
const AFFINITY = { nodeAffinity: NODE_AFFINITY, podAntiAffinity: {} };
const TOLERATIONS = [{ key: "reserved", operator: "Exists" }];
const PLACEMENT = {
  [ANNOTATIONS.placementNodeSelector]: '{"zone":"a"}',
  [ANNOTATIONS.placementTolerations]: JSON.stringify(TOLERATIONS),
  [ANNOTATIONS.placementAffinity]: JSON.stringify(AFFINITY),
  [ANNOTATIONS.podPriorityClass]: "system-node-critical",
};

function cloneOf(
  namespace: string,
  className: string,
  annotations: StringMap,
  labels: StringMap,
  kind = "pvc",
): DataVolume {
  const made = transferInto(className, { [kind]: { namespace, name: kind === "pvc" ? "source" : kind } }, LARGER);
  return {
    ...made,
    metadata: { ...made.metadata, labels, annotations: { ...made.metadata.annotations, ...annotations } },
  };
}

function run(namespace: string, made: DataVolume) {
  const cluster = clusterWithSource(namespace);
  const seen = runRecording(cluster, made, { grant: { namespace } });
  assertSucceeded(cluster);
  return seen;
}

function schedulingOf({ spec: { priorityClassName, nodeSelector, tolerations, affinity } }: Pod): unknown[] {
  return [priorityClassName, nodeSelector, tolerations, affinity];
}

/** The warnings of the passes up to the one that creates the temporary PVC. */
function warningsOf(namespace: string, made: DataVolume): string[] {
  const cluster = clusterWithSource(namespace);
  cluster.do({ do: "create", object: made });
  return [1, 2].flatMap(() =>
    runPass(cluster, { grant: { namespace, source: { kind: "pvc", namespace, name: "source" } } }),
  );
}

describe("a clone's temporary PVC", () => {
  for (const [what, className, kind, name] of [
    ...Object.entries(STRATEGY_CLASSES).map(([strategy, one]) => [strategy, one, "pvc", /^tmp-pvc-/] as const),
    ["a snapshot that is restored to be copied", LOCAL_CLASS, "snapshot", /^tmp-source-pvc-/],
  ] as const) {
    it(`copies the target's third-party labels and annotations, but not its state: ${what}`, () => {
      const state = { "pv.kubernetes.io/bind-completed": "state", "decant.dev/warned": "state" };
      const labels = { tier: "gold", [LABELS.dataImportCron]: "state", "velero.io/restore-name": "state" };
      const { metadata } = run(
        NAMESPACE,
        cloneOf(NAMESPACE, className, { ...FOR_PROVISIONER, ...state }, labels, kind),
      )(name);
      assert.partialDeepStrictEqual(metadata, { labels: { tier: "gold" }, annotations: FOR_PROVISIONER });
      assert.doesNotMatch(JSON.stringify(metadata), /"state"/);
    });
  }

  it("has only the allowed annotations in another namespace", () => {
    const made = cloneOf(SOURCE_NAMESPACE, STRATEGY_CLASSES.copy, FOR_PROVISIONER, { tier: "gold" });
    const { labels, annotations } = run(SOURCE_NAMESPACE, made)(/^tmp-pvc-/).metadata;
    assert.deepEqual(
      [annotations["px/secure"], annotations["px/secret-name"], labels["tier"]],
      ["true", undefined, undefined],
    );
  });
});

describe("a clone's pods", () => {
  it("get only the tenant's node selection in another namespace", () => {
    const copy = run(SOURCE_NAMESPACE, cloneOf(SOURCE_NAMESPACE, STRATEGY_CLASSES.copy, PLACEMENT, {}));
    const restore = run(SOURCE_NAMESPACE, cloneOf(SOURCE_NAMESPACE, STRATEGY_CLASSES.snapshot, PLACEMENT, {}));
    for (const pod of [copy(/^cdi-upload-/), restore(/^prep-/)])
      assert.deepEqual(schedulingOf(pod), [undefined, { zone: "a" }, undefined, { nodeAffinity: NODE_AFFINITY }]);
    assert.deepEqual(schedulingOf(copy(/-source-pod$/)).slice(0, 3), [undefined, undefined, undefined]);
  });

  for (const [what, namespace, className] of [
    ["within a namespace", NAMESPACE, STRATEGY_CLASSES.copy],
    ["when they fill the target in place from another namespace", SOURCE_NAMESPACE, LOCAL_CLASS],
  ] as const) {
    it(`get the whole placement and the priority ${what}`, () => {
      const receiver = run(namespace, cloneOf(namespace, className, PLACEMENT, {}))(/^cdi-upload-/);
      assert.deepEqual(schedulingOf(receiver), ["system-node-critical", { zone: "a" }, TOLERATIONS, AFFINITY]);
    });
  }
});

describe("the CloneSettingsIgnored warning", () => {
  const { copy } = STRATEGY_CLASSES;

  it("lists the settings that do not apply in the source's namespace", () => {
    const made = cloneOf(SOURCE_NAMESPACE, copy, { ...FOR_PROVISIONER, ...PLACEMENT }, { tier: "gold" });
    const names =
      "priorityClassName, decant.dev/tolerations, the pod rules of decant.dev/affinity, px/secret-name, tier";
    assert.deepEqual(warningsOf(SOURCE_NAMESPACE, made), [
      `CloneSettingsIgnored: The volume is provisioned and filled in namespace golden, where these do not apply: ${names}`,
    ]);
  });

  it("is absent for a VM's usual disk, and within a namespace", () => {
    assert.deepEqual(warningsOf(SOURCE_NAMESPACE, cloneOf(SOURCE_NAMESPACE, copy, OF_KUBEVIRT, OF_KUBEVIRT)), []);
    assert.deepEqual(warningsOf(NAMESPACE, cloneOf(NAMESPACE, copy, { ...FOR_PROVISIONER, ...PLACEMENT }, {})), []);
  });
});
