import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Action } from "../../../../../controller/api/action.ts";
import type { Claim, ObjectReference, Volume } from "../../../../../controller/api/kube.ts";
import { applyPatch } from "../../../../../controller/api/merge-patch.ts";
import { ANNOTATIONS } from "../../../../../controller/api/names.ts";
import { DataVolumeDraft } from "../../../../../controller/plan/data-volume/draft.ts";
import { planHandover } from "../../../../../controller/plan/data-volume/handover/handover.ts";
import {
  claim,
  dataVolume,
  NAMESPACE,
  observed,
  outline,
  populatedClaim,
  primeOf,
  notYetCreated,
  volumeOf,
} from "../../../../support/cluster/objects.ts";

const DONE = { [ANNOTATIONS.podPhase]: "Succeeded" };
const MIRRORED = { ...DONE, [ANNOTATIONS.prime]: "prime-target-uid", [ANNOTATIONS.populatorProgress]: "100.0%" };
const RESERVATION = {
  [ANNOTATIONS.originalReclaimPolicy]: "Delete",
  [ANNOTATIONS.meantFor]: "images/fedora/target-uid",
};
const VOLUME = "patch PersistentVolume pvc-1";

/** The state after the worker has succeeded and both PVCs record it. */
const target = populatedClaim({ annotations: MIRRORED });
const prime = primeOf(target, { annotations: DONE, spec: { volumeName: "pvc-1" }, status: { phase: "Bound" } });
const volume = volumeOf(prime);
const reservedPv = volumeOf(prime, { annotations: RESERVATION, spec: { persistentVolumeReclaimPolicy: "Retain" } });
const swapped = withReference(reservedPv, { namespace: NAMESPACE, name: "fedora", uid: "target-uid" });
const boundTarget: Claim = { ...target, spec: { ...target.spec, volumeName: "pvc-1" }, status: { phase: "Bound" } };
const lostPrime: Claim = { ...prime, status: { phase: "Lost" } };

type Parts = Parameters<typeof observed>[0];

function planned(parts: Parts): DataVolumeDraft {
  const draft = new DataVolumeDraft(observed({ target, prime, volume, ...parts }));
  planHandover(draft);
  return draft;
}

function actionsOf(parts: Parts): string[] {
  return outline(planned(parts).actions);
}

function onlyPatch(actions: readonly Action[]): Extract<Action, { do: "patch" }> {
  const [first, ...rest] = actions;
  assert.ok(first?.do === "patch" && rest.length === 0, JSON.stringify(actions));
  return first;
}

function withReference(from: Volume, claimRef: ObjectReference): Volume {
  return { ...from, spec: { ...from.spec, claimRef } };
}

describe("planHandover, step by step", () => {
  it("1. reserves and rebinds the PV in one patch", () => {
    const patch = onlyPatch(planned({}).actions);
    assert.equal(patch.resourceVersion, "1");
    const claimRef = { namespace: NAMESPACE, name: "fedora", uid: "target-uid", resourceVersion: "1" };
    assert.deepEqual(applyPatch(volume, patch.patch), withReference(reservedPv, claimRef));
  });

  it("1. reserves the PV in the pass that sees the worker succeed, after patching the target", () => {
    const unaware = populatedClaim();
    assert.deepEqual(actionsOf({ target: unaware, dataVolume: dataVolume() }), [
      "patch PersistentVolumeClaim fedora",
      VOLUME,
    ]);
  });

  it("1. rebinds a PV that 0.16.0 has only reserved", () => {
    const patch = onlyPatch(planned({ volume: reservedPv, reserved: [reservedPv] }).actions);
    assert.equal(patch.resourceVersion, "1");
    assert.deepEqual(patch.patch, {
      spec: {
        claimRef: { apiVersion: null, kind: null, name: "fedora", uid: "target-uid", resourceVersion: "1" },
      },
    });
    assert.deepEqual(applyPatch(reservedPv, patch.patch).spec.claimRef, {
      namespace: NAMESPACE,
      name: "fedora",
      uid: "target-uid",
      resourceVersion: "1",
    });
  });

  it("1. does nothing more until Kubernetes binds the target", () => {
    assert.deepEqual(actionsOf({ volume: swapped, reserved: [swapped] }), []);
    assert.deepEqual(actionsOf({ volume: swapped, reserved: [swapped], prime: lostPrime }), []);
  });

  it("2. restores the PV's reclaim policy once the target is bound", () => {
    const patch = onlyPatch(planned({ target: boundTarget, volume: swapped, reserved: [swapped] }).actions);
    assert.equal(patch.resourceVersion, "1");
    const arrived = applyPatch(swapped, patch.patch);
    assert.equal(arrived.spec.persistentVolumeReclaimPolicy, "Delete");
    assert.deepEqual(arrived.metadata.annotations, {});
  });

  it("2. deletes the prime PVC once it is Lost, after restoring the reclaim policy", () => {
    assert.deepEqual(actionsOf({ target: boundTarget, prime: lostPrime, volume: swapped, reserved: [swapped] }), [
      VOLUME,
      "delete PersistentVolumeClaim prime-target-uid",
    ]);
    assert.deepEqual(actionsOf({ target: boundTarget, prime: lostPrime }), [
      "delete PersistentVolumeClaim prime-target-uid",
    ]);
    assert.deepEqual(actionsOf({ target: boundTarget }), []);
    const leaving = { ...lostPrime, metadata: { ...lostPrime.metadata, deletionTimestamp: "2026-09-01T12:00:00Z" } };
    assert.deepEqual(actionsOf({ target: boundTarget, prime: leaving }), []);
  });

  it("2. keeps the prime PVC with retainAfterCompletion, and emits one event", () => {
    const annotations = { ...DONE, [ANNOTATIONS.podRetain]: "true" };
    const retained = { ...lostPrime, metadata: { ...lostPrime.metadata, annotations } };
    const parts = { target: boundTarget, prime: retained };
    assert.deepEqual(actionsOf({ ...parts, volume: swapped, reserved: [swapped] }), [VOLUME, "event RetainedPVCPrime"]);
    assert.deepEqual(actionsOf(parts), []);
  });

  it("does nothing once the target is bound and the prime PVC is gone", () => {
    assert.deepEqual(actionsOf({ target: boundTarget, prime: undefined }), []);
  });
});

describe("planHandover, before its preconditions hold", () => {
  const running = primeOf(target, { annotations: { [ANNOTATIONS.podPhase]: "Running" }, status: { phase: "Bound" } });
  const unfinished = { ...DONE, [ANNOTATIONS.checkpointCurrent]: "one" };
  const later = { deletionTimestamp: "2026-09-01T12:00:00Z" };
  const rows: readonly [string, Parts][] = [
    ["there is no prime PVC", { prime: undefined }],
    ["the prime PVC was created in this pass", { prime: notYetCreated(prime) }],
    ["the target does not own the prime PVC", { prime: claim({ name: "prime-target-uid", annotations: DONE }) }],
    ["the PV is not in the cache", { volume: undefined }],
    ["the target is being deleted", { target: { ...target, metadata: { ...target.metadata, ...later } } }],
    ["the target is lost", { target: { ...target, status: { phase: "Lost" } } }],
    ["the target has no dataSourceRef", { target: claim({ annotations: MIRRORED }) }],
  ];
  for (const [name, parts] of rows) {
    it(`does nothing when ${name}`, () => assert.deepEqual(actionsOf(parts), []));
  }

  it("does not patch the PV until the worker has succeeded with the final checkpoint", () => {
    for (const annotations of [
      {},
      { [ANNOTATIONS.podPhase]: "Failed" },
      unfinished,
      running.metadata.annotations ?? {},
    ]) {
      const early = { ...prime, metadata: { ...prime.metadata, annotations } };
      assert.ok(!actionsOf({ prime: early }).includes(VOLUME), JSON.stringify(annotations));
    }
    const finished = { ...unfinished, [ANNOTATIONS.checkpointDone]: "true" };
    assert.ok(
      actionsOf({ prime: { ...prime, metadata: { ...prime.metadata, annotations: finished } } }).includes(VOLUME),
    );
  });
});

describe("planHandover, after outside changes", () => {
  const released: Volume = { ...reservedPv, status: { phase: "Released" } };

  it("rebinds the PV when the prime PVC was deleted after the reservation", () => {
    const parts = { prime: undefined, volume: undefined, reserved: [released] };
    const patch = onlyPatch(planned(parts).actions);
    assert.deepEqual(applyPatch(released, patch.patch).spec.claimRef?.uid, "target-uid");
  });

  it("continues when the prime PVC was deleted after the claimRef was changed", () => {
    assert.deepEqual(actionsOf({ prime: undefined, volume: undefined, reserved: [swapped] }), []);
    assert.deepEqual(actionsOf({ prime: undefined, volume: swapped, reserved: [swapped], target: boundTarget }), [
      VOLUME,
    ]);
  });

  it("restores the reclaim policy when the target was deleted or recreated", () => {
    for (const stray of [released, swapped]) {
      for (const parts of [{ target: undefined }, { target: populatedClaim({ uid: "next-uid" }) }]) {
        const patch = onlyPatch(planned({ ...parts, prime: undefined, volume: undefined, reserved: [stray] }).actions);
        assert.equal(patch.resourceVersion, "1");
        assert.equal(applyPatch(stray, patch.patch).spec.persistentVolumeReclaimPolicy, "Delete");
      }
    }
  });

  it("waits while the target is being deleted", () => {
    const leaving = { ...target, metadata: { ...target.metadata, deletionTimestamp: "2026-09-01T12:00:00Z" } };
    assert.deepEqual(actionsOf({ target: leaving, prime: undefined, reserved: [released] }), []);
  });

  it("ends the reservation, keeps the prime PVC and reports ErrClaimNotFilled when the target is bound to another PV", () => {
    const elsewhere: Claim = { ...boundTarget, spec: { ...boundTarget.spec, volumeName: "pvc-other" } };
    const parts = { target: elsewhere, volume: reservedPv, reserved: [reservedPv] };
    const draft = planned({ ...parts, dataVolume: dataVolume() });
    assert.deepEqual(outline(draft.actions), [VOLUME]);
    assert.equal(draft.foundProblem?.reason, "ErrClaimNotFilled");
    // And does not call the target filled.
    const unaware = populatedClaim({ spec: { volumeName: "pvc-other" }, status: { phase: "Bound" } });
    const warned = planned({ target: unaware });
    assert.equal(warned.observed.target?.metadata.annotations?.[ANNOTATIONS.podPhase], undefined);
    assert.deepEqual(outline(warned.actions), ["patch PersistentVolumeClaim fedora", "event ErrClaimNotFilled"]);
  });

  const foreignReferences: readonly [string, ObjectReference][] = [
    ["another PVC", { namespace: NAMESPACE, name: "other", uid: "other-uid" }],
    ["a prime PVC in another namespace", { namespace: "other", name: "prime-target-uid", uid: "prime-uid" }],
    ["a target with another UID", { namespace: NAMESPACE, name: "fedora", uid: "other-uid" }],
    ["nothing", {}],
  ];
  for (const [name, reference] of foreignReferences) {
    it(`does not take a PV whose claimRef names ${name}`, () => {
      for (const foreign of [withReference(volume, reference), withReference(reservedPv, reference)]) {
        const isPromised = foreign.metadata.annotations !== undefined;
        const draft = planned({ volume: foreign, reserved: isPromised ? [foreign] : [], dataVolume: dataVolume() });
        assert.deepEqual(draft.actions, []);
        assert.equal(draft.foundProblem?.reason, "ErrClaimNotFilled");
      }
    });
  }

  it("does not take the PV of an earlier prime PVC", () => {
    const earlier = withReference(volume, { namespace: NAMESPACE, name: "prime-target-uid", uid: "earlier-uid" });
    assert.deepEqual(planned({ volume: earlier, dataVolume: dataVolume() }).actions, []);
  });

  it("tells the user to delete the PVC when the prime PVC has lost its PV", () => {
    const draft = planned({ prime: lostPrime, volume: undefined, dataVolume: dataVolume() });
    assert.deepEqual(draft.actions, []);
    assert.match(draft.foundProblem?.message ?? "", /delete this claim/);
  });

  it("reports a rejected PV patch instead of retrying at once", () => {
    const rejected = {
      do: "patch",
      kind: "PersistentVolume",
      name: "pvc-1",
      reason: "Forbidden",
      message: "no",
    } as const;
    const draft = planned({ rejected, dataVolume: dataVolume() });
    assert.deepEqual(draft.actions, []);
    assert.equal(draft.foundProblem?.message, "Volume pvc-1 cannot be changed: no");
  });
});
