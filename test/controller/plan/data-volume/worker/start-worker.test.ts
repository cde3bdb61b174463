import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MAX_OVERLAY_LIST_LENGTH } from "../../../../../importer/contract/overlay-list.ts";
import type { Claim } from "../../../../../controller/api/kube.ts";
import { ANNOTATIONS, GATE_HONOR_WAIT_FOR_FIRST_CONSUMER } from "../../../../../controller/api/names.ts";
import type { ClusterFacts } from "../../../../../controller/plan/common/cluster-facts.ts";
import {
  cdiConfig,
  CSI_CLASS,
  dataVolume,
  LOCAL_CLASS,
  NAMESPACE,
  pod,
  settings,
  notYetCreated,
  WAITING_CSI_CLASS,
} from "../../../../support/cluster/objects.ts";
import { inPlaceTarget, planWith, populatorPair } from "../../../../support/cluster/worker-plan.ts";

const GATE = { config: cdiConfig({ featureGates: [GATE_HONOR_WAIT_FOR_FIRST_CONSUMER] }) };
const NO_GATE = { config: cdiConfig() };

type Phase = NonNullable<NonNullable<Claim["status"]>["phase"]>;

/** Class, HonorWaitForFirstConsumer gate, immediate binding annotation, PVC phase, whether a pod is created. */
const IN_PLACE_ROWS: readonly (readonly [string, "on" | "off", string | undefined, Phase, boolean])[] = [
  [CSI_CLASS, "on", undefined, "Pending", false],
  [CSI_CLASS, "on", "", "Pending", true],
  [CSI_CLASS, "off", undefined, "Pending", true],
  [CSI_CLASS, "off", "", "Pending", true],
  [LOCAL_CLASS, "on", undefined, "Pending", false],
  [LOCAL_CLASS, "on", "", "Pending", true],
  [LOCAL_CLASS, "on", "true", "Pending", true],
  [LOCAL_CLASS, "on", "false", "Pending", true],
  [LOCAL_CLASS, "off", undefined, "Pending", true],
  [LOCAL_CLASS, "off", "", "Pending", true],
  [CSI_CLASS, "on", undefined, "Bound", true],
  [LOCAL_CLASS, "on", undefined, "Bound", true],
  [LOCAL_CLASS, "on", "", "Bound", true],
  [LOCAL_CLASS, "off", undefined, "Bound", true],
  [LOCAL_CLASS, "off", "", "Lost", false],
];

const CREATED = ["create Pod importer-fedora"];

describe("starting a worker pod", () => {
  for (const [storageClassName, gate, immediate, phase, isStarted] of IN_PLACE_ROWS) {
    it(`${isStarted ? "starts" : "does not start"} for a ${phase} PVC of ${storageClassName}, gate ${gate}, immediate binding ${JSON.stringify(immediate)}`, () => {
      const annotations: Record<string, string> =
        immediate === undefined ? {} : { [ANNOTATIONS.immediateBind]: immediate };
      const target = inPlaceTarget({ spec: { storageClassName }, status: { phase }, annotations });
      const { outline } = planWith({ target, cluster: gate === "on" ? GATE : NO_GATE });
      assert.deepEqual(outline, isStarted ? CREATED : []);
    });
  }

  for (const storageClassName of [CSI_CLASS, WAITING_CSI_CLASS]) {
    it(`does not wait for a prime PVC of ${storageClassName} to be bound`, () => {
      const pair = populatorPair({ spec: { storageClassName }, status: { phase: "Pending" } });
      assert.deepEqual(planWith({ ...pair, cluster: GATE }).outline, ["create Pod importer-prime-target-uid"]);
    });
  }

  it("waits for the next pass when the PVC is created in this one", () => {
    const { target, prime } = populatorPair();
    assert.deepEqual(planWith({ target, prime: notYetCreated(prime) }).actions, []);
  });

  for (const [name, annotations] of [
    ["an external populator", { [ANNOTATIONS.externalPopulation]: "true" }],
    ["restored data", { [ANNOTATIONS.populatedFor]: "fedora" }],
    ["a list of static PVs", { [ANNOTATIONS.volumeList]: `["pv"]` }],
    ["a finished import", { [ANNOTATIONS.podPhase]: "Succeeded" }],
  ] as const) {
    it(`does not start for a PVC with ${name}`, () => {
      assert.deepEqual(planWith({ target: inPlaceTarget({ annotations }) }).actions, []);
    });
  }

  it("does not start for an adopted PVC", () => {
    const owner = dataVolume();
    const adopted = inPlaceTarget({ owner });
    assert.deepEqual(planWith({ dataVolume: owner, target: adopted }).actions, []);
    const made = inPlaceTarget({ owner, annotations: { [ANNOTATIONS.createdForDataVolume]: "dv-uid" } });
    assert.deepEqual(planWith({ dataVolume: owner, target: made }).outline, CREATED);
  });

  it("does not start for a DataVolume that is being deleted", () => {
    const owner = dataVolume({ metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } });
    const target = inPlaceTarget({ owner, annotations: { [ANNOTATIONS.createdForDataVolume]: "dv-uid" } });
    assert.deepEqual(planWith({ dataVolume: owner, target }).actions, []);
  });

  it("waits while another pod uses the PVC, and reports ImportTargetInUse once", () => {
    const users = [pod({ name: "consumer" }), pod({ name: "another" })];
    const { outline, annotations } = planWith({ target: inPlaceTarget(), users });
    assert.deepEqual(outline, ["requeue", "patch PersistentVolumeClaim fedora", "event ImportTargetInUse"]);
    assert.equal(annotations[ANNOTATIONS.running], "false");
    assert.equal(annotations[ANNOTATIONS.runningReason], "ImportTargetInUse");
    assert.equal(
      annotations[ANNOTATIONS.runningMessage],
      `pod ${NAMESPACE}/consumer using PersistentVolumeClaim fedora`,
    );
    const told = inPlaceTarget({ annotations });
    assert.deepEqual(planWith({ target: told, users }).outline, ["requeue"]);
    assert.deepEqual(planWith({ target: told }).outline, CREATED);
  });

  describe("with a limit on concurrent imports", () => {
    const limited = (maxImports: number, maxImportsPerNode: number): Partial<ClusterFacts> => ({
      settings: settings({ maxImports, maxImportsPerNode }),
      workers: { total: 10, byNode: new Map([["node-1", 3]]) },
    });
    const onNode = (node: string): Claim => inPlaceTarget({ annotations: { [ANNOTATIONS.selectedNode]: node } });

    for (const [name, target, cluster, message] of [
      ["cluster", inPlaceTarget(), limited(10, 0), "waiting for another import to end: at most 10 run at a time"],
      [
        "node",
        onNode("node-1"),
        limited(0, 3),
        "waiting for another import on node node-1 to end: at most 3 run there at a time",
      ],
    ] as const) {
      it(`reports WaitingForTurn without a write at the ${name} limit`, () => {
        const { actions, problem } = planWith({ target, cluster });
        assert.deepEqual(actions, [{ do: "requeue", afterMs: 5000 }]);
        assert.deepEqual(problem, { reason: "WaitingForTurn", message, condition: "Running" });
      });
    }

    for (const [name, target, cluster] of [
      ["the cluster is below its limit", inPlaceTarget(), limited(11, 0)],
      ["the node is below its limit", onNode("node-1"), limited(0, 4)],
      ["no other import runs on the node", onNode("node-2"), limited(0, 1)],
      ["the node is not known", inPlaceTarget(), limited(0, 1)],
      ["there is no limit", onNode("node-1"), limited(0, 0)],
    ] as const) {
      it(`starts when ${name}`, () => assert.deepEqual(planWith({ target, cluster }).outline, CREATED));
    }
  });

  it("reports ErrPlacement once for an invalid placement annotation", () => {
    const owner = dataVolume({ annotations: { [ANNOTATIONS.placementTolerations]: "gpu" } });
    const target = inPlaceTarget({ owner, annotations: { [ANNOTATIONS.createdForDataVolume]: "dv-uid" } });
    const { outline, annotations } = planWith({ dataVolume: owner, target });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora"]);
    assert.equal(annotations[ANNOTATIONS.runningReason], "ErrPlacement");
    const told = inPlaceTarget({ owner, annotations });
    assert.deepEqual(planWith({ dataVolume: owner, target: told }).actions, []);
    assert.deepEqual(planWith({ dataVolume: dataVolume(), target: told }).outline, CREATED);
  });

  it("applies the node selector annotation of the DataVolume or of a hand-made PVC", () => {
    const selector = { [ANNOTATIONS.placementNodeSelector]: `{"disk":"ssd"}` };
    const owner = dataVolume({ annotations: selector });
    const annotations = { [ANNOTATIONS.createdForDataVolume]: "dv-uid" };
    const ofBoth = planWith({ dataVolume: owner, target: inPlaceTarget({ owner, annotations }) });
    assert.deepEqual(ofBoth.after.worker?.spec.nodeSelector, { disk: "ssd" });
    const byHand = planWith({ target: inPlaceTarget({ annotations: selector }) });
    assert.deepEqual(byHand.after.worker?.spec.nodeSelector, { disk: "ssd" });
  });

  it("passes on the format and archive member annotations", () => {
    const choice = { "decant.dev/format": "raw", "decant.dev/member": "disks/b.img" };
    const owner = dataVolume({ annotations: choice });
    const annotations = { [ANNOTATIONS.createdForDataVolume]: "dv-uid" };
    for (const { after } of [
      planWith({ dataVolume: owner, target: inPlaceTarget({ owner, annotations }) }),
      planWith({ target: inPlaceTarget({ annotations: choice }) }),
    ]) {
      const env = new Map(after.worker?.spec.containers[0]?.env?.map(({ name, value }) => [name, value]));
      assert.deepEqual([env.get("DECANT_FORMAT"), env.get("DECANT_MEMBER")], ["raw", "disks/b.img"]);
    }
  });

  it("passes on overlays, and never cuts their list to a valid one", () => {
    const envOf = (list: string): Map<string, string | undefined> => {
      const { after } = planWith({ target: inPlaceTarget({ annotations: { [ANNOTATIONS.overlays]: list } }) });
      return new Map(after.worker?.spec.containers[0]?.env?.map(({ name, value }) => [name, value]));
    };
    const [env, none] = [envOf("mon,$(IMPORTER_SECRET_KEY)"), envOf("")];
    assert.deepEqual([env.get("IMPORTER_SOURCE"), env.get("DECANT_OVERLAYS")], ["http", "mon,$$(IMPORTER_SECRET_KEY)"]);
    assert.deepEqual([none.get("IMPORTER_SOURCE"), none.get("DECANT_OVERLAYS")], ["http", undefined]);
    const { length } = envOf("a".repeat(200_000)).get("DECANT_OVERLAYS") ?? "";
    assert.ok(length > MAX_OVERLAY_LIST_LENGTH && length <= 2 * MAX_OVERLAY_LIST_LENGTH);
  });

  for (const [reason, message] of [
    ["ErrExceededQuota", `pods "importer-fedora" is forbidden: exceeded quota: pods, requested: pods=1`],
    ["ErrStartingPod", `pods "importer-fedora" is forbidden: no PriorityClass with name high was found`],
  ] as const) {
    it(`reports a rejected pod once as ${reason}`, () => {
      const rejected = { do: "create", kind: "Pod", name: "importer-fedora", reason: "Forbidden", message } as const;
      const { outline, changed, annotations } = planWith({ target: inPlaceTarget(), rejected });
      assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", `event ${reason}`]);
      assert.deepEqual(changed, {
        [ANNOTATIONS.podPhase]: "Failed",
        [ANNOTATIONS.running]: "false",
        [ANNOTATIONS.runningReason]: reason,
        [ANNOTATIONS.runningMessage]: `Error starting pod 'importer-fedora': ${message}`,
      });
      const told = inPlaceTarget({ annotations });
      assert.deepEqual(planWith({ target: told, rejected }).actions, []);
      assert.deepEqual(planWith({ target: told }).outline, CREATED);
    });
  }

  it("ignores the rejection of another pod", () => {
    const rejected = { do: "create", kind: "Pod", name: "importer-other", reason: "Forbidden", message: "no" } as const;
    assert.deepEqual(planWith({ target: inPlaceTarget(), rejected }).outline, CREATED);
  });

  describe("for a blank Block volume", () => {
    const BLANK = { [ANNOTATIONS.importSource]: "none" };
    const device = (phase: Phase, storageClassName: string, more: Record<string, string> = {}): Claim =>
      inPlaceTarget({
        spec: { volumeMode: "Block", storageClassName },
        status: { phase },
        annotations: { ...BLANK, ...more },
      });
    const FINAL = {
      [ANNOTATIONS.importPodName]: "importer-fedora",
      [ANNOTATIONS.importRequiresScratch]: "false",
      [ANNOTATIONS.podPhase]: "Succeeded",
      [ANNOTATIONS.podRestarts]: "0",
      [ANNOTATIONS.podSchedulable]: "true",
      [ANNOTATIONS.running]: "false",
      [ANNOTATIONS.runningReason]: "Completed",
      [ANNOTATIONS.runningMessage]: "Import Complete",
    };

    it("is skipped, and the PVC succeeds once it is bound", () => {
      assert.deepEqual(planWith({ target: device("Pending", CSI_CLASS), cluster: NO_GATE }).actions, []);
      const { outline, changed } = planWith({ target: device("Bound", CSI_CLASS) });
      assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", "event ImportSucceeded"]);
      assert.deepEqual(changed, FINAL);
    });

    it("is skipped, and the PVC succeeds, even while a pod uses it", () => {
      const { changed } = planWith({ target: device("Bound", LOCAL_CLASS), users: [pod({ name: "consumer" })] });
      assert.deepEqual(changed, FINAL);
    });

    it("happens only when the worker must be the first consumer", () => {
      const immediate = { [ANNOTATIONS.immediateBind]: "" };
      assert.deepEqual(planWith({ target: device("Pending", LOCAL_CLASS, immediate), cluster: GATE }).outline, CREATED);
      assert.deepEqual(planWith({ target: device("Pending", LOCAL_CLASS), cluster: GATE }).outline, []);
      const placed = { ...immediate, [ANNOTATIONS.selectedNode]: "node-1" };
      assert.deepEqual(planWith({ target: device("Pending", LOCAL_CLASS, placed), cluster: GATE }).outline, []);
    });

    it("happens with preallocation, and for a blank filesystem disk", () => {
      const filled = device("Bound", CSI_CLASS, { [ANNOTATIONS.preallocationRequested]: "true" });
      assert.deepEqual(planWith({ target: filled }).outline, CREATED);
      assert.deepEqual(planWith({ target: inPlaceTarget({ annotations: BLANK }) }).outline, CREATED);
    });
  });
});
