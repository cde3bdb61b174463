/**
 * A tenant writes labels and annotations at random, while the controller's watches lag. It may spoil its own disks, so the only
 * invariant is that it reaches nothing of a namespace for which it has no permission.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { GOLDEN, PVC, TEAM, TENANT } from "../support/cluster/simulation/objects.ts";
import { checkSequences, untilRefused } from "../support/cluster/simulation/random-sequences.ts";
import { PRIVATE, TRUSTED, Tenant } from "../support/cluster/simulation/tenant.ts";

const RUNS = 150;
const FINAL_STEPS = 300;

const delay = fc.constantFrom(0, 0, 3, 12);
const watchDelays = fc.record({
  DataVolume: delay,
  DataSource: delay,
  [PVC]: delay,
  PersistentVolume: delay,
  Pod: delay,
});

/** An event, the seed of its choices, and how many steps the cluster takes before the next. */
const event = fc.tuple(
  fc.constantFrom(...Object.keys(new Tenant(undefined).events)),
  fc.noBias(fc.noShrink(fc.nat())),
  fc.constantFrom(60, 0, 0, 1, 2, 4, 8, 16),
);

/** A linear congruential generator. */
function chooser(seed: number) {
  return (count: number) => {
    seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((seed / 2 ** 32) * count);
  };
}

async function simulate(delays, events): Promise<void> {
  const { cluster, events: actions } = await Tenant.create();
  const foreign = () =>
    cluster.model
      .all()
      .filter(({ metadata }) => [PRIVATE, TRUSTED].includes(metadata.namespace))
      .map(({ kind, metadata }) => `${kind} ${metadata.namespace}/${metadata.name} ${metadata.resourceVersion}`);
  const before = foreign();
  cluster.onStep = () => {
    assert.deepEqual(foreign(), before, "a foreign object was created, changed or deleted");
    const copy = cluster.all(PVC, TEAM).find((claim) => cluster.contentOf(claim)?.startsWith(PRIVATE));
    assert.equal(copy?.metadata.name, undefined, "the tenant has the private disk");
  };
  cluster.watchDelays = delays;
  cluster.api.permissions.add(`${TENANT} ${GOLDEN}`);
  const run = async (steps) => {
    for (let left = steps; left > 0 && (await cluster.step()); left--);
  };
  for (const [name, seed, steps] of events) {
    await untilRefused(() => actions[name](chooser(seed)));
    await run(steps);
  }
  await run(FINAL_STEPS);
}

describe("a tenant that writes any label or annotation, directly or through a template", () => {
  it("reads and changes nothing in a namespace for which it has no permission", async (context) => {
    const property = fc.property(watchDelays, fc.array(event, { maxLength: 40, size: "max" }), simulate);
    await checkSequences(context, property, RUNS);
  });
});
