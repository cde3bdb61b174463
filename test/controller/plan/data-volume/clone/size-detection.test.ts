import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, LABELS } from "../../../../../controller/api/names.ts";
import { POD_ROLES } from "../../../../../controller/api/pods.ts";
import { planDataVolume } from "../../../../../controller/plan/data-volume/plan-data-volume.ts";
import { NAME, claim, outline, pod } from "../../../../support/cluster/objects.ts";
import { observeObjects } from "../../../../support/cluster/observe-objects.ts";
import { exitedWith } from "../../../../support/cluster/worker-plan.ts";

const MEASURED = { [ANNOTATIONS.virtualSize]: "1048576", [ANNOTATIONS.sourceCapacity]: "1073741824" };
const source = (more = {}) => claim({ status: { phase: "Bound", capacity: { storage: "1Gi" } }, ...more });
const probe = (more = {}) =>
  pod({
    name: "size-detection-target-uid",
    owner: source(),
    labels: { [LABELS.workerRole]: POD_ROLES.sizeDetection },
    ...more,
  });
const plan = (...objects) => planDataVolume(observeObjects(objects, new Date()));

describe("size detection of a clone's source PVC", () => {
  it("stores the measured size, then removes the pod", () => {
    const containerStatuses = [{ name: POD_ROLES.sizeDetection, ...exitedWith({ message: "1048576" }) }];
    const actions = plan(source(), probe({ status: { containerStatuses } }));
    assert.deepEqual(outline(actions), ["patch PersistentVolumeClaim fedora", "delete Pod size-detection-target-uid"]);
    assert.deepEqual(actions[0].patch.metadata.annotations, MEASURED);
  });

  it("keeps a retained pod until a writer or an expansion outdates its result", () => {
    const containerStatuses = [{ name: POD_ROLES.sizeDetection, ...exitedWith({ message: "1048576" }) }];
    const annotations = { [ANNOTATIONS.podRetain]: "true", [ANNOTATIONS.sourceCapacity]: "1073741824" };
    const retained = probe({ annotations, status: { phase: "Succeeded", containerStatuses } });
    const [stored, removed] = ["patch PersistentVolumeClaim fedora", "delete Pod size-detection-target-uid"];
    assert.deepEqual(outline(plan(source(), retained)), [stored]);
    assert.deepEqual(plan(source({ annotations: MEASURED }), retained), []);

    const writer = pod({
      name: "vm",
      spec: { volumes: [{ name: "disk", persistentVolumeClaim: { claimName: NAME } }] },
    });
    assert.deepEqual(outline(plan(source(), retained, writer)), [removed]);
    const expanded = source({ annotations: MEASURED, status: { phase: "Bound", capacity: { storage: "2Gi" } } });
    assert.deepEqual(outline(plan(expanded, retained)), [removed]);
  });

  it("deletes the pod when the source PVC is being deleted", () => {
    assert.deepEqual(plan(source(), probe()), []);
    const leaving = source({ metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } });
    assert.deepEqual(outline(plan(leaving, probe())), ["delete Pod size-detection-target-uid"]);
  });

  it("clears the stored size when a pod mounts the PVC read-write", () => {
    const user = (readOnly) =>
      pod({ name: "vm", spec: { volumes: [{ name: "disk", persistentVolumeClaim: { claimName: NAME, readOnly } }] } });
    assert.deepEqual(plan(source({ annotations: MEASURED }), user(true)), []);
    const [{ patch }] = plan(source({ annotations: MEASURED }), user(false));
    assert.deepEqual(Object.values(patch.metadata.annotations), [null, null]);
  });
});
