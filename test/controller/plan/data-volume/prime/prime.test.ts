import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Claim } from "../../../../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../../../../controller/api/names.ts";
import { claimToFill } from "../../../../../controller/plan/data-volume/claim-to-fill.ts";
import { DataVolumeDraft } from "../../../../../controller/plan/data-volume/draft.ts";
import { planPrime } from "../../../../../controller/plan/data-volume/prime/prime.ts";
import {
  claim,
  dataVolume,
  importSource,
  LOCAL_CLASS,
  observed,
  outline,
  pod,
  populatedClaim,
  primeOf,
  notYetCreated,
  volumeOf,
  WAITING_CSI_CLASS,
} from "../../../../support/cluster/objects.ts";

const target = populatedClaim();
const source = importSource();
const CREATED = ["create PersistentVolumeClaim prime-target-uid", "event CreatedPVCPrimeSuccessfully"];

type Parts = Parameters<typeof observed>[0];

function planned(parts: Parts): DataVolumeDraft {
  const draft = new DataVolumeDraft(observed({ target, source, ...parts }));
  planPrime(draft);
  return draft;
}

function actionsOf(parts: Parts): string[] {
  return outline(planned(parts).actions);
}

describe("planPrime", () => {
  it("creates the prime PVC and emits an event on the target", () => {
    assert.deepEqual(actionsOf({}), CREATED);
  });

  it("emits no event when there is a DataVolume", () => {
    assert.deepEqual(actionsOf({ dataVolume: dataVolume() }), CREATED.slice(0, 1));
  });

  it("makes the new prime PVC visible to later steps of the pass", () => {
    assert.equal(planned({}).observed.prime?.metadata.name, "prime-target-uid");
  });

  it("creates a prime PVC for each PVC that shares a source", () => {
    const reference = { apiGroup: "cdi.kubevirt.io", kind: "VolumeImportSource", name: "shared" };
    const shared = importSource({ name: "shared" });
    const names = ["first", "second"].map((name) => {
      const one = populatedClaim({ name, spec: { dataSourceRef: reference } });
      return actionsOf({ name, target: one, source: shared })[0];
    });
    assert.deepEqual(
      names,
      ["prime-first-uid", "prime-second-uid"].map((name) => `create PersistentVolumeClaim ${name}`),
    );
  });

  const pins: readonly [string | undefined, boolean][] = [
    [undefined, true],
    ["", true],
    ["fedora", true],
    ["another", false],
  ];
  for (const [targetClaim, expected] of pins) {
    it(`${expected ? "creates a" : "creates no"} prime PVC when the source's targetClaim is ${JSON.stringify(targetClaim)}`, () => {
      const pinned = importSource({ spec: targetClaim === undefined ? {} : { targetClaim } });
      assert.deepEqual(
        actionsOf({ source: pinned }),
        expected ? CREATED : ["patch PersistentVolumeClaim fedora", "event ErrCreatingPVCPrime"],
      );
    });
  }

  const reservation = {
    [ANNOTATIONS.originalReclaimPolicy]: "Delete",
    [ANNOTATIONS.meantFor]: "images/fedora/target-uid",
  };
  const ownDataSource = { apiGroup: "cdi.kubevirt.io", kind: "VolumeImportSource", name: "any" };
  const idle: readonly [string, Parts][] = [
    ["there is no target", { target: undefined }],
    ["the target was created in this pass", { target: notYetCreated(target) }],
    [
      "the target is being deleted",
      { target: populatedClaim({ metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } }) },
    ],
    [
      "the DataVolume is being deleted",
      { dataVolume: dataVolume({ metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } }) },
    ],
    [
      "the target was restored with its data",
      { target: populatedClaim({ annotations: { [ANNOTATIONS.populatedFor]: "fedora" } }) },
    ],
    ["the target is bound", { target: populatedClaim({ status: { phase: "Bound" } }) }],
    ["the target is lost", { target: populatedClaim({ status: { phase: "Lost" } }) }],
    ["the target has a volumeName but is not bound yet", { target: populatedClaim({ spec: { volumeName: "pvc-1" } }) }],
    ["the prime PVC exists", { prime: primeOf(target) }],
    [
      "the prime PVC is being deleted",
      { prime: primeOf(target, { metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } }) },
    ],
    [
      "a populated PV is reserved for the target",
      { reserved: [volumeOf(primeOf(target), { annotations: reservation })] },
    ],
    [
      "the target waits for its first consumer",
      { target: populatedClaim({ spec: { storageClassName: WAITING_CSI_CLASS } }) },
    ],
    ["the target has no dataSourceRef", { target: claim() }],
    ["the target is imported in place", { target: claim({ annotations: { [ANNOTATIONS.importSource]: "http" } }) }],
    [
      "the dataSourceRef is of another API group",
      { target: claim({ spec: { dataSourceRef: { ...ownDataSource, apiGroup: "example.org" } } }) },
    ],
    [
      "the dataSourceRef is of an unknown kind",
      { target: claim({ spec: { dataSourceRef: { ...ownDataSource, kind: "DataSource" } } }) },
    ],
    ["the dataSourceRef has no name", { target: claim({ spec: { dataSourceRef: { ...ownDataSource, name: "" } } }) }],
    [
      "the dataSourceRef is in another namespace",
      { target: claim({ spec: { dataSourceRef: { ...ownDataSource, namespace: "other" } } }) },
    ],
  ];
  for (const [name, parts] of idle) {
    it(`does nothing while ${name}`, () => assert.deepEqual(actionsOf(parts), []));
  }

  it("creates a prime PVC when the reserved PV is for an earlier PVC of the same name", () => {
    const earlier = volumeOf(claim(), {
      annotations: { ...reservation, [ANNOTATIONS.meantFor]: "images/fedora/earlier" },
    });
    assert.deepEqual(actionsOf({ reserved: [earlier] }), CREATED);
  });
});

describe("planPrime, after the provisioner removes the prime PVC's selected-node annotation", () => {
  const node = { [ANNOTATIONS.selectedNode]: "node-1" };
  const waiting = { spec: { storageClassName: WAITING_CSI_CLASS } };
  const placed = populatedClaim({ ...waiting, annotations: node });

  it("deletes the prime PVC and clears the target's selected node, so that it is rescheduled", () => {
    const draft = planned({ target: placed, prime: primeOf(placed) });
    const lines = ["delete PersistentVolumeClaim prime-target-uid", "patch PersistentVolumeClaim fedora"];
    assert.deepEqual(outline(draft.actions), [...lines, "event ErrCreatingPVCPrime"]);
    assert.equal(draft.observed.target?.metadata.annotations?.[ANNOTATIONS.selectedNode], undefined);
    assert.deepEqual(actionsOf({ target: draft.observed.target }), []);
  });

  const immediate = populatedClaim({ ...waiting, annotations: { ...node, [ANNOTATIONS.immediateBind]: "" } });

  it("deletes the prime PVC of an immediately bound target whose worker has a fixed nodeName", () => {
    const actions = actionsOf({
      target: immediate,
      prime: primeOf(immediate),
      worker: pod({ spec: { nodeName: "node-1" } }),
    });
    assert.equal(actions[0], "delete PersistentVolumeClaim prime-target-uid");
  });

  it("clears the node of an immediately bound target only if a provisioner was asked", () => {
    const nodeAfter = (annotations) =>
      planned({ target: immediate, prime: primeOf(immediate, { annotations }) }).observed.target.metadata.annotations[
        ANNOTATIONS.selectedNode
      ];
    assert.deepEqual([nodeAfter({}), nodeAfter({ [ANNOTATIONS.storageProvisioner]: "csi" })], ["node-1", undefined]);
  });

  const idle: readonly [string, Parts][] = [
    ["the annotation is still there", { target: placed, prime: primeOf(placed, { annotations: node }) }],
    ["the prime PVC is bound", { target: placed, prime: primeOf(placed, { status: { phase: "Bound" } }) }],
    ["the prime PVC has a volumeName", { target: placed, prime: primeOf(placed, { spec: { volumeName: "pvc-1" } }) }],
    ["the worker is the first consumer", { target: immediate, prime: primeOf(immediate), worker: pod() }],
    ["the storage class binds immediately", { target: populatedClaim({ annotations: node }), prime: primeOf(placed) }],
    ["the target has no selected node either", { target: populatedClaim(waiting), prime: primeOf(placed) }],
    [
      "the prime PVC is being deleted",
      { target: placed, prime: primeOf(placed, { metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } }) },
    ],
    ["the target is bound", { target: { ...placed, status: { phase: "Bound" } }, prime: primeOf(placed) }],
  ];
  for (const [name, parts] of idle) {
    it(`does nothing when ${name}`, () => assert.deepEqual(actionsOf(parts), []));
  }
});

describe("planPrime, when no prime PVC can be created", () => {
  const onLocal = populatedClaim({ spec: { storageClassName: LOCAL_CLASS } });
  const WARNING = ["patch PersistentVolumeClaim fedora", "event ErrCreatingPVCPrime"];

  it("warns once on a PVC whose class has no CSIDriver", () => {
    const draft = planned({ target: onLocal });
    assert.deepEqual(outline(draft.actions), WARNING);
    assert.match(draft.observed.target?.metadata.annotations?.[ANNOTATIONS.warned] ?? "", /no CSIDriver/);
    assert.deepEqual(actionsOf({ target: draft.observed.target }), []);
  });

  it("warns again when the PVC is bound empty, and clears the warning when it can proceed", () => {
    const warned = planned({ target: onLocal }).observed.target;
    assert.ok(warned !== undefined);
    const bound: Claim = { ...warned, status: { phase: "Bound" }, spec: { ...warned.spec, volumeName: "pvc-9" } };
    const draft = planned({ target: bound });
    assert.deepEqual(outline(draft.actions), WARNING);
    assert.match(draft.observed.target?.metadata.annotations?.[ANNOTATIONS.warned] ?? "", /was not filled$/);

    const moved = { ...warned, spec: target.spec };
    assert.deepEqual(actionsOf({ target: moved }), [WARNING[0], ...CREATED]);
    assert.equal(planned({ target: moved }).observed.target?.metadata.annotations?.[ANNOTATIONS.warned], undefined);
  });

  it("does not warn on a bound PVC that it has populated", () => {
    const annotations = { [ANNOTATIONS.prime]: "prime-target-uid", [ANNOTATIONS.podPhase]: "Succeeded" };
    const filled = populatedClaim({ annotations, status: { phase: "Bound" }, spec: { storageClassName: LOCAL_CLASS } });
    assert.deepEqual(actionsOf({ target: filled }), []);
  });

  it("reports the problem to the DataVolume instead, if there is one", () => {
    const draft = planned({ target: onLocal, dataVolume: dataVolume() });
    assert.deepEqual(draft.actions, []);
    assert.equal(draft.foundProblem?.reason, "ErrCreatingPVCPrime");
  });

  it("warns of an empty source", () => {
    assert.deepEqual(actionsOf({ source: importSource({ spec: { source: {} } }) }), WARNING);
  });

  it("warns of, and does not use, a foreign PVC with the prime's name", () => {
    const foreign = claim({ name: "prime-target-uid" });
    assert.deepEqual(actionsOf({ prime: foreign }), WARNING);
    assert.equal(claimToFill(observed({ target, prime: foreign })), undefined);
    assert.notEqual(claimToFill(observed({ target, prime: primeOf(target) })), undefined);
  });

  const refusals: readonly [string, string][] = [
    ["exceeded quota: small, requested: requests.storage=1Gi", "ErrExceededQuota"],
    ["admission webhook denied the request", "ErrCreatingPVCPrime"],
  ];
  for (const [message, reason] of refusals) {
    it(`reports a rejected create as ${reason} instead of retrying at once`, () => {
      const rejected = {
        do: "create",
        kind: "PersistentVolumeClaim",
        name: "prime-target-uid",
        reason: "Forbidden",
        message,
      } as const;
      assert.deepEqual(actionsOf({ rejected }), [WARNING[0], `event ${reason}`]);
      assert.equal(planned({ rejected, dataVolume: dataVolume() }).foundProblem?.reason, reason);
      assert.deepEqual(actionsOf({ rejected: { ...rejected, name: "fedora-scratch" } }), CREATED);
    });
  }
});
