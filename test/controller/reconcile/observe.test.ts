import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject } from "../../../controller/api/kube.ts";
import { populatedClaim, primeOf } from "../../support/cluster/objects.ts";
import { observeObjects } from "../../support/cluster/observe-objects.ts";
import { workerOf } from "../../support/cluster/worker-plan.ts";

/** Only orphaned workers. The rest of `observe` is covered by the crash tests and the fake cluster. */
describe("observe", () => {
  const earlier = populatedClaim({ uid: "earlier-uid" });
  const target = populatedClaim();
  const leaving = { deletionTimestamp: "2026-09-01T12:00:00Z" };
  const orphaned = primeOf(earlier, { uid: "orphan-uid" });
  const deleted = { ...orphaned, metadata: { ...orphaned.metadata, ...leaving } };
  const worker = workerOf(deleted);

  it("finds orphaned workers of an earlier target's terminating prime PVC", () => {
    assert.deepEqual(orphansAmong([deleted, worker]), [worker.metadata.name]);
    assert.deepEqual(orphansAmong([target, deleted, worker]), [worker.metadata.name]);
    assert.deepEqual(orphansAmong([earlier, deleted, worker]), [], "it is the worker of this import");
    assert.deepEqual(orphansAmong([orphaned, workerOf(orphaned)]), [], "the prime PVC is not terminating yet");
  });

  it("matches orphaned workers by any owner reference, not only a controlling one", () => {
    const ownerReferences = worker.metadata.ownerReferences?.map((one) => ({ ...one, controller: false })) ?? [];
    const ofStream = { ...worker, metadata: { ...worker.metadata, ownerReferences } };
    assert.equal(orphansAmong([deleted, ofStream]).length, 1);
    const unowned = { ...worker, metadata: { ...worker.metadata, ownerReferences: [] } };
    assert.equal(orphansAmong([deleted, unowned]).length, 0);
  });
});

function orphansAmong(objects: readonly KubeObject[]): readonly string[] {
  return observeObjects(objects, new Date()).orphans.map(({ metadata }) => metadata.name);
}
