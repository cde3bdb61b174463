/**
 * Forklift's order of a warm migration, while workers and the controller are killed, ports change and watches lag.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { ANNOTATIONS } from "../../controller/api/names.ts";
import { CSI_CLASS, WAITING_CSI_CLASS } from "../support/cluster/objects.ts";
import { target, vm } from "../support/cluster/simulation/one-disk.ts";
import { checkSequences } from "../support/cluster/simulation/random-sequences.ts";
import { IMAGEIO, IN_PLACE, VDDK, WarmMigration } from "../support/cluster/simulation/warm-migration.ts";

const RUNS = 300;

const EVENTS = {
  killWorker: ({ cluster }) => cluster.all("Pod").forEach((pod) => cluster.model.remove(pod)),
  killController: ({ cluster }, n) => (cluster.killAt = cluster.writes.length + n),
  loseAnswer: ({ cluster }, n) => (cluster.loseAnswerAt = cluster.writes.length + n),
  stopController: ({ cluster }, n) => cluster.runWithoutController(n),
  // The controller can only act on a new address once it has seen it, so the watches catch up here.
  swapPorts: async (warm) => {
    await warm.swapPorts();
    warm.cluster.restart();
  },
};

const delay = fc.constantFrom(0, 0, 3, 12);
const setting = fc.record({
  source: fc.constantFrom(VDDK, IMAGEIO),
  isInPlace: fc.boolean(),
  retains: fc.boolean(),
  className: fc.constantFrom(CSI_CLASS, WAITING_CSI_CLASS),
  watchDelays: fc.record({ DataVolume: delay, PersistentVolumeClaim: delay, PersistentVolume: delay, Pod: delay }),
});
const event = fc.tuple(fc.constantFrom(...Object.keys(EVENTS)), fc.nat(6), fc.nat(8));
const stages = fc.array(fc.array(event, { maxLength: 5 }), { minLength: 2, maxLength: 4 });

async function migrate({ source, isInPlace, retains, className, watchDelays }, eventsByStage): Promise<void> {
  const warm = new WarmMigration(source);
  const { cluster } = warm;
  cluster.watchDelays = watchDelays;
  await warm.start({ ...(isInPlace && IN_PLACE), [ANNOTATIONS.podRetain]: String(retains) }, className);
  cluster.onStep = () => {
    const isFinal = vm(cluster).spec.finalCheckpoint === true;
    if (warm.isCopied) assert.equal(cluster.contentOf(warm.claim), warm.last);
    if (!isFinal) assert.notEqual(vm(cluster).status?.phase, "Succeeded");
    if (!isInPlace && target(cluster)?.spec.volumeName)
      assert.ok(isFinal && cluster.contentOf(warm.claim) === warm.last);
    assert.deepEqual(cluster.model.destroyed, []);
  };
  for (const [at, events] of eventsByStage.entries()) {
    if (at > 0) await warm.append(at === eventsByStage.length - 1);
    for (const [name, n, steps] of events) {
      await cluster.run(steps);
      await EVENTS[name](warm, n);
    }
    // Forklift goes on as soon as it may.
    await cluster.run(200, () => warm.isCopied);
    if (!warm.isCopied) await warm.assertCopied();
  }
  await warm.assertCopied();
  assert.equal(vm(cluster).status.phase, "Succeeded");
  if (!retains) assert.deepEqual(cluster.all("Pod"), []);
}

describe("a warm migration", () => {
  it("has the last snapshot whenever Forklift may go on, and hands no volume over before the end", async (context) => {
    await checkSequences(context, fc.property(setting, stages, migrate), RUNS);
  });
});
