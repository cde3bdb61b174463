/**
 * Between any two writes of the controller, it is killed or a user deletes an object. The import must reach the same
 * final state. On the way no PVC is bound to a partial disk, none has two workers, and no reserved PV is destroyed.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Action } from "../../../../controller/api/action.ts";
import type { DataVolume } from "../../../../controller/api/cdi.ts";
import type { Claim, KubeObject, Pod, Volume } from "../../../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { isWorker } from "../../../../controller/api/pods.ts";
import { planDataVolume } from "../../../../controller/plan/data-volume/plan-data-volume.ts";
import { ClusterModel, Conflict, type Change } from "../../../support/cluster/cluster-model.ts";
import {
  cdiConfig,
  dataVolume,
  facts,
  importSource,
  LOCAL_CLASS,
  NAME,
  pod,
  populatedClaim,
  WAITING_CSI_CLASS,
} from "../../../support/cluster/objects.ts";
import { observeObjects } from "../../../support/cluster/observe-objects.ts";

/** When the rest of the cluster acts: after each of the controller's changes, or when the controller waits. */
type Pace = "eager" | "lazy";

/** Whether the controller is also killed at the deletion. At the eager pace that makes no difference. */
const KILLED: Readonly<Record<Pace, readonly boolean[]>> = { eager: [false], lazy: [false, true] };

interface Scenario {
  readonly name: string;
  readonly objects: readonly KubeObject[];
  /** The write budget: the controller's writes, without events, if it first sees its worker when that has exited. */
  readonly changes: number;
  readonly paces: readonly Pace[];
}

const BOTH: readonly Pace[] = ["eager", "lazy"];
const LAZY: readonly Pace[] = ["lazy"];

/** Called before each write. Returning true kills the controller, which restarts once the cluster is idle. */
type Disturbance = (at: number, cluster: ClusterModel) => boolean;

const NO_DISTURBANCE: Disturbance = () => false;
/** An import that needs more passes does not converge. */
const MAX_PASSES = 300;
/** How many delayed requeues are followed. */
const MAX_WAITS = 10;

const { storageClasses, csiDrivers } = facts();
const BASE: readonly KubeObject[] = [
  ...storageClasses,
  ...csiDrivers,
  cdiConfig({ featureGates: ["HonorWaitForFirstConsumer"] }),
];

const consumer = pod({
  name: "consumer",
  uid: "consumer-uid",
  spec: { volumes: [{ name: "disk", persistentVolumeClaim: { claimName: NAME } }] },
});

function importInto(storageClassName: string, annotations: Readonly<Record<string, string>> = {}): DataVolume {
  const { spec, ...rest } = dataVolume({ annotations });
  return { ...rest, spec: { ...spec, pvc: { ...spec.pvc, storageClassName } } };
}

const blankDevice: DataVolume = {
  ...dataVolume(),
  spec: { source: { blank: {} }, pvc: { ...dataVolume().spec.pvc, volumeMode: "Block" } },
};

const SCENARIOS: readonly Scenario[] = [
  { name: "populator", objects: [dataVolume()], changes: 14, paces: BOTH },
  {
    name: "populator, waiting for a consumer",
    objects: [importInto(WAITING_CSI_CLASS), consumer],
    // The status says ImportScheduled when the pinned worker is created, which is after its prime is bound.
    // Before that, it stops asking for a consumer.
    changes: 16,
    paces: LAZY,
  },
  {
    name: "populator, with immediate binding",
    objects: [importInto(WAITING_CSI_CLASS, { [ANNOTATIONS.immediateBind]: "" })],
    changes: 14,
    paces: LAZY,
  },
  { name: "hand-made PVC", objects: [populatedClaim(), importSource()], changes: 9, paces: BOTH },
  { name: "blank device", objects: [blankDevice], changes: 14, paces: LAZY },
  {
    name: "in place, with immediate binding",
    objects: [importInto(LOCAL_CLASS, { [ANNOTATIONS.immediateBind]: "" })],
    changes: 8,
    paces: LAZY,
  },
];

for (const scenario of SCENARIOS) {
  describe(`an import, ${scenario.name}`, () => {
    const undisturbed = run(scenario, "lazy", NO_DISTURBANCE);
    const end = finalState(undisturbed.cluster);

    it("succeeds with the expected number of writes, in the same final state at either pace", () => {
      assertFilled(undisturbed.cluster);
      assert.equal(undisturbed.changes, scenario.changes);
      assert.deepEqual(finalState(run(scenario, "eager", NO_DISTURBANCE).cluster), end);
    });

    for (const pace of scenario.paces) {
      it(`reaches the same final state when the controller is killed before any one write (${pace})`, () => {
        for (let killedAt = 0; killedAt <= undisturbed.changes; killedAt++) {
          const { cluster } = run(scenario, pace, (at) => at === killedAt);
          assert.deepEqual(finalState(cluster), end, `killed before change ${killedAt}`);
          const primes = cluster.created.filter((one) => one.startsWith("PersistentVolumeClaim prime-"));
          assert.ok(primes.length <= 1, `${primes.length} primes, killed before change ${killedAt}`);
          assert.deepEqual(cluster.destroyed, [], `killed before change ${killedAt}`);
        }
      });

      for (const killed of KILLED[pace]) {
        const how = `${pace}${killed ? ", and the controller killed" : ""}`;
        const disturb = (kind: string, isIt: (object: KubeObject) => boolean) => {
          return forEachChange(undisturbed.changes, scenario, pace, killed, (cluster) => {
            const found = cluster.all().find((object) => object.kind === kind && isIt(object));
            if (found !== undefined) cluster.remove(found);
          });
        };

        it(`succeeds when the prime PVC is deleted at any step (${how})`, () => {
          for (const { cluster, at } of disturb("PersistentVolumeClaim", isPrime)) {
            assertFilled(cluster, `deleted before change ${at}`);
            assertNoReservation(cluster);
          }
        });

        it(`succeeds when the worker pod is deleted at any step (${how})`, () => {
          for (const { cluster, at } of disturb("Pod", isWorkerPod))
            assertFilled(cluster, `deleted before change ${at}`);
        });

        it(`succeeds, or cleans up if there is no DataVolume, when the target PVC is deleted at any step (${how})`, () => {
          for (const { cluster, at } of disturb("PersistentVolumeClaim", ({ metadata }) => metadata.name === NAME)) {
            if (
              cluster.find("DataVolume", NAME) === undefined &&
              cluster.find("PersistentVolumeClaim", NAME) === undefined
            ) {
              assertNothingLeft(cluster, `deleted before change ${at}`);
            } else assertFilled(cluster, `deleted before change ${at}`);
            assertNoReservation(cluster);
          }
        });

        // A hand-made PVC has no DataVolume, and nothing recreates its VolumeImportSource.
        if (scenario.name === "hand-made PVC") continue;
        it(`leaves no objects behind when the DataVolume is deleted at any step (${how})`, () => {
          for (const { cluster, at } of disturb("DataVolume", () => true)) {
            assertNothingLeft(cluster, `deleted before change ${at}`);
          }
        });

        it(`succeeds when the VolumeImportSource is deleted at any step (${how})`, () => {
          for (const { cluster, at } of disturb("VolumeImportSource", () => true)) {
            assertFilled(cluster, `deleted before change ${at}`);
          }
        });
      }
    }
  });
}

function* forEachChange(
  changes: number,
  scenario: Scenario,
  pace: Pace,
  killed: boolean,
  disturb: (cluster: ClusterModel) => void,
): Generator<{ readonly cluster: ClusterModel; readonly at: number }> {
  for (let disturbedAt = 0; disturbedAt <= changes; disturbedAt++) {
    const { cluster, changes: made } = run(scenario, pace, (at, disturbed) => {
      if (at !== disturbedAt) return false;
      disturb(disturbed);
      return killed;
    });
    // The import ended before this write, so nothing was disturbed.
    if (made <= disturbedAt) continue;
    replaceConsumer(cluster, pace);
    yield { cluster, at: disturbedAt };
  }
}

function run({ objects }: Scenario, pace: Pace, disturbance: Disturbance) {
  const cluster = new ClusterModel([...BASE, ...objects]);
  return { cluster, changes: runUntilIdle(cluster, pace, disturbance) };
}

/**
 * Runs until neither the controller nor the rest of the cluster has anything to do.
 * @returns how many changes the controller made
 */
function runUntilIdle(cluster: ClusterModel, pace: Pace, disturbance: Disturbance = NO_DISTURBANCE): number {
  let changes = 0;
  let waits = 0;
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const actions = planDataVolume(observeObjects(cluster.all(), cluster.now));
    const before = changes;
    for (const change of actions.filter(isChange)) {
      if (disturbance(changes++, cluster)) {
        settle(cluster);
        break;
      }
      if (!attempt(cluster, change)) break;
      assertInvariants(cluster);
      if (pace === "eager") settle(cluster);
    }
    if (changes > before || settle(cluster)) continue;
    const due = actions.find((action) => action.do === "requeue");
    if (due === undefined || ++waits > MAX_WAITS) return changes;
    cluster.now = new Date(cluster.now.getTime() + due.afterMs);
  }
  throw new Error(`no end after ${MAX_PASSES} passes`);
}

/** A claim that is deleted stays while a pod uses it. */
function replaceConsumer(cluster: ClusterModel, pace: Pace): void {
  const target = cluster.find<Claim>("PersistentVolumeClaim", NAME);
  const using = cluster.find<Pod>("Pod", consumer.metadata.name);
  if (using === undefined || target?.metadata.deletionTimestamp === undefined) return;
  cluster.remove(using);
  runUntilIdle(cluster, pace);
  cluster.do({ do: "create", object: consumer });
  runUntilIdle(cluster, pace);
}

/** @returns whether the plan goes on */
function attempt(cluster: ClusterModel, change: Change): boolean {
  try {
    cluster.do(change);
    return true;
  } catch (error) {
    if (error instanceof Conflict) return false;
    throw error;
  }
}

function isChange(action: Action): action is Change {
  return action.do !== "event" && action.do !== "requeue";
}

function settle(cluster: ClusterModel): boolean {
  let hasChanged = false;
  while (cluster.step()) {
    hasChanged = true;
    assertInvariants(cluster);
  }
  return hasChanged;
}

/** What must hold at every moment. */
function assertInvariants(cluster: ClusterModel): void {
  const target = cluster.find<Claim>("PersistentVolumeClaim", NAME);
  if (target?.spec.dataSourceRef !== undefined && target.status?.phase === "Bound") {
    assert.notEqual(cluster.contentOf(target.spec.volumeName), "half", "the target is bound to half a disk");
  }
  const written = cluster
    .all()
    .flatMap((object) => (isWorkerPod(object) ? (object.metadata.ownerReferences ?? []) : []));
  assert.equal(new Set(written.map(({ uid }) => uid)).size, written.length, "two workers of one claim");
  const uid = target?.metadata.uid ?? "none";
  const lost = cluster.destroyed.filter(({ of, meantFor = "" }) => of === uid || meantFor.endsWith(`/${uid}`));
  assert.deepEqual(lost, [], "a disk was destroyed that is the target's, or was promised to it");
  assert.equal(cluster.emptyPatches, 0, "a patch that changes nothing");
}

function assertFilled(cluster: ClusterModel, when = "undisturbed"): void {
  const target = cluster.find<Claim>("PersistentVolumeClaim", NAME);
  assert.equal(target?.status?.phase, "Bound", when);
  const isBlank = cluster.find<DataVolume>("DataVolume", NAME)?.spec.source?.blank !== undefined;
  assert.equal(cluster.contentOf(target?.spec.volumeName), isBlank ? "empty" : "image", when);
  assert.equal(target?.metadata.annotations?.[ANNOTATIONS.podPhase], "Succeeded", when);
  const made = cluster.find<DataVolume>("DataVolume", NAME);
  if (made !== undefined) assert.equal(made.status?.phase, "Succeeded", when);
  const left = cluster.all().filter((object) => isPrime(object) || isWorkerPod(object));
  assert.deepEqual(left, [], when);
}

function assertNothingLeft(cluster: ClusterModel, when: string): void {
  const kinds = ["PersistentVolumeClaim", "PersistentVolume", "DataVolume", "Pod"];
  const left = cluster.all().filter(({ kind, metadata }) => kinds.includes(kind) && metadata.name !== "consumer");
  assert.deepEqual(left, [], when);
}

function assertNoReservation(cluster: ClusterModel): void {
  for (const volume of cluster.all().filter((object): object is Volume => object.kind === "PersistentVolume")) {
    assert.equal(volume.metadata.annotations?.[ANNOTATIONS.meantFor], undefined);
    assert.equal(volume.spec.persistentVolumeReclaimPolicy, "Delete");
  }
}

function isPrime({ kind, metadata }: KubeObject): boolean {
  return kind === "PersistentVolumeClaim" && metadata.name.startsWith("prime-");
}

function isWorkerPod(object: KubeObject): boolean {
  return object.kind === "Pod" && isWorker(object as Pod);
}

/** The final objects, without UIDs, resource versions and timestamps. */
function finalState(cluster: ClusterModel): unknown {
  const text = JSON.stringify(cluster.all().filter(({ kind }) => !BASE.some((object) => object.kind === kind)));
  const uids = [...new Set(text.match(/uid-\d+/g))];
  const named = uids.reduce((rest, uid, at) => rest.replaceAll(uid, `uid ${at}`), text);
  const timeless = named
    .replaceAll(/"resourceVersion":"\d+"/g, '"resourceVersion":""')
    .replaceAll(/"\d{4}-\d\d-\d\dT[\d:.]+Z"/g, '""');
  const objects = JSON.parse(timeless) as KubeObject[];
  return objects.sort((a, b) => (a.kind + a.metadata.name < b.kind + b.metadata.name ? -1 : 1));
}
