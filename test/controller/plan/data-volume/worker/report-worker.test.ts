/**
 * The annotations that a PVC gets for each state of its worker pod.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Pod } from "../../../../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../../../../controller/api/names.ts";
import { diskIdentity, readRequest } from "../../../../../controller/plan/common/pod/worker-request.ts";
import { facts, dataVolume, volumeOf } from "../../../../support/cluster/objects.ts";
import {
  exitedWith,
  inPlaceTarget,
  planWith,
  populatorPair,
  workerIn,
  workerOf,
} from "../../../../support/cluster/worker-plan.ts";

const RUNNING = { state: { running: {} } };
const CREATING = { state: { waiting: { reason: "ContainerCreating" } } };
const DONE = exitedWith({ scratchSpaceRequired: false, preallocationApplied: false, message: "Import Complete" });

/** Annotations that every reported pod has. */
const SEEN = {
  [ANNOTATIONS.importPodName]: "importer-fedora",
  [ANNOTATIONS.podSchedulable]: "true",
  [ANNOTATIONS.podRestarts]: "0",
  [ANNOTATIONS.importRequiresScratch]: "false",
};

const running = (value: string, message: string, reason: string): Record<string, string> => ({
  [ANNOTATIONS.running]: value,
  [ANNOTATIONS.runningMessage]: message,
  [ANNOTATIONS.runningReason]: reason,
});

const RUNS = { ...SEEN, ...running("true", "", "Pod is running"), [ANNOTATIONS.podPhase]: "Running" };

/** The observed moment is 12:00:00. */
const YOUNG = { metadata: { creationTimestamp: "2026-09-01T11:59:57Z" } };

const target = inPlaceTarget();
const started = inPlaceTarget({ annotations: RUNS });

describe("the worker status on a PVC", () => {
  it("is not written in the first 10 s of a normal pod start", () => {
    for (const young of [workerOf(target, YOUNG), workerIn(target, "Pending", CREATING, YOUNG)]) {
      const { actions } = planWith({ target, worker: young });
      assert.deepEqual(actions, [{ do: "requeue", afterMs: 7000 }]);
    }
  });

  it("is not written until 10 s after the prime PVC is bound", () => {
    const { target: wanted, prime } = populatorPair({ status: { phase: "Pending" } });
    assert.deepEqual(planWith({ target: wanted, prime, worker: workerOf(prime) }).actions, []);
    const { prime: bound } = populatorPair({ spec: { volumeName: "pvc-1" } });
    const parts = { target: wanted, prime: bound, worker: workerOf(bound) };
    for (const [since, afterMs] of [
      ["2026-09-01T11:59:58Z", 8000],
      ["2026-09-01T11:59:50Z", undefined],
      [undefined, undefined],
    ] as const) {
      const status = { phase: "Bound", ...(since === undefined ? {} : { lastPhaseTransitionTime: since }) } as const;
      const [action] = planWith({ ...parts, volume: volumeOf(bound, { status }) }).actions;
      if (afterMs === undefined) assert.equal(action?.do, "patch");
      else assert.deepEqual(action, { do: "requeue", afterMs });
    }
  });

  it("is Succeeded when the container has completed, before the pod's phase changes", () => {
    const terminated = { exitCode: 0, reason: "Completed", message: '{"message":"Import Complete"}' };
    const { changed, outline } = planWith({
      target: started,
      worker: workerIn(started, "Running", { state: { terminated } }),
    });
    assert.equal(changed[ANNOTATIONS.podPhase], "Succeeded");
    assert.equal(changed[ANNOTATIONS.runningReason], "Completed");
    assert.ok(outline.includes("delete Pod importer-fedora"), outline.join());
  });

  it("is Error as soon as the container fails", () => {
    const failed = { exitCode: 1, reason: "Error", finishedAt: "2026-09-01T11:59:58Z" };
    const { changed } = planWith({
      target: started,
      worker: workerIn(started, "Running", { state: { terminated: failed } }),
    });
    assert.equal(changed[ANNOTATIONS.runningReason], "Error");
  });

  it("is ContainerCreating when the start takes longer than 10 s", () => {
    const { changed } = planWith({ target, worker: workerIn(target, "Pending", CREATING) });
    assert.deepEqual(changed, {
      ...SEEN,
      ...running("false", "", "ContainerCreating"),
      [ANNOTATIONS.podPhase]: "Pending",
    });
  });

  it("keeps the cause of a failed pull through the back-off of any kubelet, without a URL's query", () => {
    const pulling = (claim, reason, message) =>
      planWith({ target: claim, worker: workerIn(target, "Pending", { state: { waiting: { reason, message } } }) });
    const cause = 'Get "https://cdn.example.org/blob?signature=secret": timeout';
    const first = pulling(target, "ErrImagePull", cause);
    assert.match(first.annotations[ANNOTATIONS.runningMessage], /: Get "https:\/\/cdn.example.org\/blob": timeout$/);
    for (const more of ["", `: ErrImagePull: ${cause}`])
      assert.deepEqual(
        pulling(first.after.target, "ImagePullBackOff", `Back-off pulling image "a"${more}`).changed,
        {},
      );
  });

  it("includes the kubelet's FailedMount message", () => {
    const message = `MountVolume.SetUp failed for volume "cdi-cert-vol" : configmap "ca" not found`;
    const workerWarning = { reason: "FailedMount", message };
    const { changed } = planWith({
      target,
      worker: workerIn(target, "Pending", CREATING, YOUNG),
      cluster: facts({ warningOf: () => workerWarning }),
    });
    assert.deepEqual(changed, {
      ...SEEN,
      ...running("false", message, "ContainerCreating"),
      [ANNOTATIONS.podPhase]: "Pending",
    });
  });

  it("is schedulable=false when no node fits the pod", () => {
    const status = {
      phase: "Pending",
      conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message: "0/2 nodes" }],
    } as const;
    const { changed } = planWith({ target, worker: workerOf(target, { ...YOUNG, status }) });
    assert.deepEqual(changed, { ...SEEN, [ANNOTATIONS.podSchedulable]: "false", [ANNOTATIONS.podPhase]: "Pending" });
  });

  it("ignores Unschedulable caused by an unbound PVC", () => {
    const message = "0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims. not found";
    const conditions = [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message }];
    const worker = workerOf(target, { ...YOUNG, status: { phase: "Pending", conditions } });
    assert.deepEqual(planWith({ target, worker }).changed, {});
  });

  it("ignores a FailedScheduling event once the pod is scheduled", () => {
    const worker = workerIn(target, "Pending", { state: { waiting: { reason: "ContainerCreating" } } }, YOUNG);
    const workerWarning = { reason: "FailedScheduling", message: "0/2 nodes are available" };
    assert.deepEqual(planWith({ target, worker, cluster: facts({ warningOf: () => workerWarning }) }).changed, {});
  });

  it('ignores a transient "PVC is not bound" mount failure', () => {
    const worker = workerIn(target, "Pending", { state: { waiting: { reason: "ContainerCreating" } } }, YOUNG);
    const message = "failed to process volumes=[cdi-data-vol]: error processing PVC ns/fedora: PVC is not bound";
    const workerWarning = { reason: "FailedMount", message };
    assert.deepEqual(planWith({ target, worker, cluster: facts({ warningOf: () => workerWarning }) }).changed, {});
  });

  it("is ImagePullFailed at once, and not rewritten during the back-off", () => {
    const worker = workerIn(target, "Pending", { state: { waiting: { reason: "ErrImagePull" } } }, YOUNG);
    const { changed, annotations } = planWith({ target, worker });
    assert.equal(changed[ANNOTATIONS.runningReason], "ImagePullFailed");
    const again = workerIn(target, "Pending", { state: { waiting: { reason: "ImagePullBackOff" } } });
    assert.deepEqual(planWith({ target: inPlaceTarget({ annotations }), worker: again }).actions, []);
  });

  it("is written once when the pod runs", () => {
    const { outline, changed } = planWith({ target, worker: workerIn(target, "Running", RUNNING) });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora"]);
    assert.deepEqual(changed, RUNS);
    assert.deepEqual(planWith({ target: started, worker: workerIn(started, "Running", RUNNING) }).actions, []);
  });

  it("follows a failure, with one event, and the restart", () => {
    const failed = planWith({ target: started, worker: workerIn(started, "Running", exitedWith("no route", 1)) });
    assert.deepEqual(failed.outline, ["patch PersistentVolumeClaim fedora", "event ErrImportFailed"]);
    assert.deepEqual(failed.changed, running("false", "no route", "Error"));
    const after = inPlaceTarget({ annotations: failed.annotations });
    const waits = workerIn(after, "Running", {
      restartCount: 1,
      state: { waiting: { reason: "CrashLoopBackOff", message: "back-off 10s" } },
      lastState: { terminated: { exitCode: 1, reason: "Error", message: "no route" } },
    });
    const waiting = planWith({ target: after, worker: waits });
    assert.deepEqual(waiting.outline, ["patch PersistentVolumeClaim fedora"]);
    assert.deepEqual(waiting.changed, { [ANNOTATIONS.podRestarts]: "1" });
    const again = planWith({ target: after, worker: workerIn(after, "Running", { ...RUNNING, restartCount: 1 }) });
    assert.deepEqual(again.changed, { ...running("true", "", "Pod is running"), [ANNOTATIONS.podRestarts]: "1" });
  });

  it("takes a failure from lastState when the first pass sees CrashLoopBackOff", () => {
    const waits = workerIn(started, "Running", {
      restartCount: 1,
      state: { waiting: { reason: "CrashLoopBackOff" } },
      lastState: { terminated: { exitCode: 1, reason: "Error", message: "no route" } },
    });
    const { changed, outline } = planWith({ target: started, worker: waits });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", "event ErrImportFailed"]);
    assert.deepEqual(changed, { ...running("false", "no route", "Error"), [ANNOTATIONS.podRestarts]: "1" });
  });

  it("comes without an event when there is a DataVolume", () => {
    const worker = workerIn(started, "Running", exitedWith("no route", 1));
    const { outline } = planWith({ dataVolume: dataVolume(), target: started, worker });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora"]);
  });

  for (const [before, seen, expected] of [
    ["5", 2, "5"],
    ["1", 2, "2"],
    ["many", 1, "1"],
    ["-3", 0, "0"],
  ] as const) {
    it(`has ${expected} restarts when the pod has ${seen} and the annotation was "${before}"`, () => {
      const counted = inPlaceTarget({ annotations: { [ANNOTATIONS.podRestarts]: before } });
      const worker = workerIn(counted, "Running", { ...RUNNING, restartCount: seen });
      assert.equal(planWith({ target: counted, worker }).annotations[ANNOTATIONS.podRestarts], expected);
    });
  }

  it("has all of CDI's annotations after success, and the pod is deleted", () => {
    const { outline, annotations } = planWith({ target: started, worker: workerIn(started, "Succeeded", DONE) });
    assert.deepEqual(outline, [
      "patch PersistentVolumeClaim fedora",
      "event ImportSucceeded",
      "delete Pod importer-fedora",
    ]);
    assert.deepEqual(annotations, {
      "cdi.kubevirt.io/storage.import.source": "http",
      "cdi.kubevirt.io/storage.import.endpoint": "http://images.example.org/fedora.qcow2",
      "cdi.kubevirt.io/storage.condition.running": "false",
      "cdi.kubevirt.io/storage.condition.running.message": "Import Complete",
      "cdi.kubevirt.io/storage.condition.running.reason": "Completed",
      "cdi.kubevirt.io/storage.import.importPodName": "importer-fedora",
      "cdi.kubevirt.io/storage.import.requiresScratch": "false",
      "cdi.kubevirt.io/storage.pod.phase": "Succeeded",
      "cdi.kubevirt.io/storage.pod.restarts": "0",
      "cdi.kubevirt.io/storage.pod.schedulable": "true",
    });
  });

  it("is the same when the first pass sees the pod succeeded", () => {
    const { annotations } = planWith({ target, worker: workerIn(target, "Succeeded", DONE, YOUNG) });
    const slow = planWith({ target: started, worker: workerIn(started, "Succeeded", DONE) });
    assert.deepEqual(annotations, slow.annotations);
  });

  it("is the only action on a prime PVC after success: no event, and the pod is kept", () => {
    const { target: wanted, prime } = populatorPair();
    const { outline } = planWith({ target: wanted, prime, worker: workerIn(prime, "Succeeded", DONE) });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim prime-target-uid"]);
  });

  it("records preallocation and KubeVirt labels from the termination message", () => {
    const labelled = inPlaceTarget({ labels: { "kubevirt.io/mine": "old" } });
    const worker = workerIn(
      labelled,
      "Succeeded",
      exitedWith({
        preallocationApplied: true,
        labels: { "kubevirt.io/mine": "new", "instancetype.kubevirt.io/default": "u1", other: "x" },
        message: "Import Complete",
      }),
    );
    const { annotations, after } = planWith({ target: labelled, worker });
    assert.equal(annotations[ANNOTATIONS.preallocation], "true");
    assert.deepEqual(after.target?.metadata.labels, {
      app: "containerized-data-importer",
      "kubevirt.io/mine": "old",
      "instancetype.kubevirt.io/default": "u1",
    });
  });

  it("records preallocation from a plain-text termination message", () => {
    const worker = workerIn(target, "Succeeded", exitedWith("Preallocation applied"));
    assert.equal(planWith({ target, worker }).annotations[ANNOTATIONS.preallocation], "true");
  });

  it("records success and keeps the pod with retainAfterCompletion", () => {
    const kept = inPlaceTarget({ annotations: { [ANNOTATIONS.podRetain]: "true" } });
    const { outline, annotations } = planWith({ target: kept, worker: workerIn(kept, "Succeeded", DONE) });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", "event ImportSucceeded"]);
    const later = inPlaceTarget({ annotations });
    assert.deepEqual(planWith({ target: later, worker: workerIn(later, "Succeeded", DONE) }).actions, []);
  });

  it("marks a single, final checkpoint as done", () => {
    const staged = inPlaceTarget({
      annotations: { [ANNOTATIONS.checkpointCurrent]: "one", [ANNOTATIONS.checkpointFinal]: "true" },
    });
    const { annotations } = planWith({ target: staged, worker: workerIn(staged, "Succeeded", DONE) });
    assert.equal(annotations[ANNOTATIONS.checkpointDone], "true");
    assert.equal(annotations[ANNOTATIONS.checkpointCurrent], undefined);
  });

  it("sets requiresScratch and deletes the pod when scratch space is needed", () => {
    const worker = workerIn(
      started,
      "Succeeded",
      exitedWith({ scratchSpaceRequired: true, message: "Import Complete" }),
    );
    const { outline, changed } = planWith({ target: started, worker });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", "delete Pod importer-fedora"]);
    assert.deepEqual(changed, {
      ...running("false", "scratch space required and none found", "Scratch space required"),
      [ANNOTATIONS.importRequiresScratch]: "true",
    });
  });

  it("sets requiresDirectIo and deletes the pod after OOMKilled", () => {
    const worker = workerIn(started, "Running", { state: { terminated: { exitCode: 137, reason: "OOMKilled" } } });
    const { outline, changed } = planWith({ target: started, worker });
    assert.deepEqual(outline, [
      "patch PersistentVolumeClaim fedora",
      "event ErrImportFailed",
      "delete Pod importer-fedora",
    ]);
    assert.equal(changed[ANNOTATIONS.importRequiresDirectIo], "true");
    assert.equal(changed[ANNOTATIONS.runningReason], "OOMKilled");
    assert.equal(changed[ANNOTATIONS.podPhase], undefined);
  });

  it("is a fatal ChecksumError after a checksum mismatch", () => {
    const message = "Unable to process data: checksum mismatch: expected md5:1, calculated md5:2 [SOURCE_CHECKSUM]";
    const ended = exitedWith({ message, code: "SOURCE_CHECKSUM", terminal: true });
    const { outline, changed } = planWith({ target: started, worker: workerIn(started, "Succeeded", ended) });
    assert.deepEqual(outline, [
      "patch PersistentVolumeClaim fedora",
      "event ErrImportFailed",
      "delete Pod importer-fedora",
    ]);
    assert.deepEqual(changed, {
      ...running("false", message, "ChecksumError"),
      [ANNOTATIONS.requestHash]: diskIdentity(readRequest(started)),
      [ANNOTATIONS.podPhase]: "Failed",
      [ANNOTATIONS.importFatalError]: "true",
    });
  });

  it("records the code and message of a terminal error", () => {
    const message = "Unable to process data: the image is encrypted [FORMAT_UNSUPPORTED]";
    const ended = exitedWith({ message, code: "FORMAT_UNSUPPORTED", terminal: true });
    const { outline, changed } = planWith({ target: started, worker: workerIn(started, "Succeeded", ended) });
    assert.deepEqual(outline, [
      "patch PersistentVolumeClaim fedora",
      "event ErrImportFailed",
      "delete Pod importer-fedora",
    ]);
    assert.deepEqual(changed, {
      ...running("false", message, "Error"),
      [ANNOTATIONS.terminal]: "FORMAT_UNSUPPORTED",
      [ANNOTATIONS.requestHash]: diskIdentity(readRequest(started)),
    });
  });

  it("is Evicted after an eviction, and the pod is deleted", () => {
    const status = { phase: "Failed", reason: "Evicted", message: "The node was low on memory." } as const;
    const { outline, changed } = planWith({ target: started, worker: workerOf(started, { status }) });
    assert.deepEqual(outline, [
      "patch PersistentVolumeClaim fedora",
      "event ErrImportFailed",
      "delete Pod importer-fedora",
    ]);
    assert.deepEqual(changed, {
      ...running("false", "The node was low on memory.", "Evicted"),
      [ANNOTATIONS.podPhase]: "Failed",
    });
  });

  it("is written at once for a pod that the kubelet rejects, which is deleted only after 10 s", () => {
    const status = { phase: "Failed", reason: "OutOfcpu", message: "no" } as const;
    const worker = workerOf(started, { ...YOUNG, status });
    const { actions, outline, annotations } = planWith({ target: started, worker });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", "event ErrImportFailed", "requeue"]);
    assert.deepEqual(actions.at(-1), { do: "requeue", afterMs: 7000 });
    const later = inPlaceTarget({ annotations });
    assert.deepEqual(planWith({ target: later, worker: workerOf(later, { status }) }).outline, [
      "delete Pod importer-fedora",
    ]);
  });

  describe("for a terminating pod", () => {
    const LEAVING = { metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } };
    const silent: readonly (readonly [string, Pod])[] = [
      ["is running", workerIn(target, "Running", RUNNING, LEAVING)],
      ["has failed", workerOf(target, { ...LEAVING, status: { phase: "Failed" } })],
      ["needs scratch space", workerIn(target, "Succeeded", exitedWith({ scratchSpaceRequired: true }), LEAVING)],
    ];
    for (const [name, worker] of silent) {
      it(`is not written when the pod ${name}`, () => assert.deepEqual(planWith({ target, worker }).actions, []));
    }

    it("is written when the pod has succeeded", () => {
      const { outline, annotations } = planWith({ target, worker: workerIn(target, "Succeeded", DONE, LEAVING) });
      assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora", "event ImportSucceeded"]);
      assert.equal(annotations[ANNOTATIONS.podPhase], "Succeeded");
    });
  });

  it("comes with the app label if the PVC lacks it", () => {
    const { metadata, ...rest } = target;
    const bare = { ...rest, metadata: { ...metadata, labels: { tier: "vm" } } };
    const { after, outline } = planWith({ target: bare, worker: workerIn(bare, "Running", RUNNING) });
    assert.deepEqual(outline, ["patch PersistentVolumeClaim fedora"]);
    assert.deepEqual(after.target?.metadata.labels, { tier: "vm", app: "containerized-data-importer" });
  });
});

describe("a disk that is smaller than requested", () => {
  it("emits an event that suggests a sufficient request", () => {
    const filled = inPlaceTarget({ annotations: RUNS, spec: { resources: { requests: { storage: "11381663335" } } } });
    const owner = dataVolume({ spec: { storage: { resources: { requests: { storage: "10Gi" } } } } });
    const worker = workerIn(filled, "Running", exitedWith({ message: "Import Complete", diskSize: 9943 * 1024 ** 2 }));
    const event = planWith({ dataVolume: owner, target: filled, worker }).actions.find(
      (action) => action.do === "event",
    );
    assert.match(event.message, /has 10425991168 bytes instead of 10737418240.* request 10547Mi/);
  });

  it("is not reported if no size was requested", () => {
    const filled = inPlaceTarget({ annotations: RUNS });
    const worker = workerIn(filled, "Running", exitedWith({ message: "Import Complete", diskSize: 2 ** 20 }));
    const { actions } = planWith({ dataVolume: dataVolume({ spec: { storage: {} } }), target: filled, worker });
    assert.ok(!actions.some(({ reason }) => reason === "DiskSmallerThanRequested"));
  });
});

describe("a filesystem with too little room", () => {
  for (const [fit, reason, advice] of [
    [{ requiredSize: 2 ** 30 }, "DiskLargerThanFilesystem", /Expand the PVC to 1024Mi$/],
    [{ requiredSize: 2 ** 30, sharedFilesystem: true }, "DiskLargerThanFilesystem", /larger PVC will not help/],
    [{ diskSize: 2 ** 20, sharedFilesystem: true }, "DiskSmallerThanRequested", /larger PVC will not help/],
  ] as const) {
    it(`emits ${reason} for ${JSON.stringify(fit)}`, () => {
      const filled = inPlaceTarget({ annotations: RUNS });
      const worker = workerIn(filled, "Running", exitedWith({ message: "Import Complete", ...fit }));
      const { actions } = planWith({ target: filled, worker });
      assert.match(actions.find((action) => action.do === "event" && action.reason === reason).message, advice);
    });
  }
});

describe("a FailedMount warning", () => {
  it("is hidden for the worker's TLS volume, and reported for a user's ConfigMap", () => {
    const messageFor = (volume) => {
      const workerWarning = {
        reason: "FailedMount",
        message: `MountVolume.SetUp failed for volume "${volume}" : not found`,
      };
      return planWith({
        target,
        worker: workerIn(target, "Pending", CREATING),
        cluster: facts({ warningOf: () => workerWarning }),
      }).annotations[ANNOTATIONS.runningMessage];
    };
    assert.equal(messageFor("tls-config"), "");
    assert.match(messageFor("cdi-cert-vol"), /not found/);
  });
});
