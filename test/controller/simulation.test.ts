/**
 * Imports, clones, uploads and a cron, interleaved at random with what backups, KubeVirt and tenants do.
 */
import { describe, it } from "node:test";
import fc from "fast-check";
import { EVENTS } from "../support/cluster/simulation/events.ts";
import { Invariants } from "../support/cluster/simulation/invariants.ts";
import { goldenCluster, publish } from "../support/cluster/simulation/objects.ts";
import { checkSequences, untilRefused } from "../support/cluster/simulation/random-sequences.ts";

const RUNS = 100;

const start = fc.record({
  importsToKeep: fc.constantFrom(1, 2),
  garbageCollect: fc.constantFrom("Outdated", "Outdated", "Never"),
  format: fc.constantFrom("pvc", "snapshot"),
  isPermitted: fc.constantFrom(true, true, false),
});

/** An event, its two numbers, and how many steps the cluster takes before the next. */
const event = fc.tuple(
  fc.constantFrom(...Object.keys(EVENTS)),
  fc.nat(19),
  fc.nat(19),
  fc.constantFrom(200, 0, 2, 5, 9, 14, 20, 200),
);

async function simulate({ format, isPermitted, ...cron }, events): Promise<void> {
  const cluster = await goldenCluster(cron, [1, 2], format);
  const invariants = new Invariants(cluster);
  const world = { cluster, invariants, name: "" };
  if (isPermitted) EVENTS.permit(world, 0, 0);
  for (const [at, [name, a, b, steps]] of events.entries()) {
    await untilRefused(() => EVENTS[name]({ ...world, name: `disk-${at}` }, a, b));
    invariants.check();
    for (let left = steps; left > 0 && (await cluster.step()); left--);
  }
  EVENTS.stopPods(world, 0, 0);
  await cluster.settle();
  // Outdates every import, so that whatever holds one back shows.
  for (const version of ["a", "b"].slice(0, cron.importsToKeep)) {
    await publish(cluster, version);
    await cluster.settle();
  }
  invariants.checkAtRest();
}

describe("the controller among backups, KubeVirt and tenants", () => {
  it("loses no disk, copies none without permission, and leaves nothing over", async (context) => {
    const property = fc.asyncProperty(start, fc.array(event, { maxLength: 40, size: "max" }), simulate);
    await checkSequences(context, property, RUNS);
  });

  it("keeps a clone's source while a forged temporary PVC claims to be its finished copy", async () => {
    await simulate({ importsToKeep: 1, garbageCollect: "Outdated", format: "snapshot", isPermitted: true }, [
      ["changeFormat", 0, 0, 5],
      ["cloneGoldenImage", 0, 9, 200],
      ["forgeUnchecked", 0, 0, 200],
      ["forgeClone", 0, 7, 200],
      ["veleroRestore", 14, 0, 2],
      ["import", 0, 0, 9],
      ["forgeTemporaryClaim", 0, 0, 200],
    ]);
  });

  it("does not clone again after a revocation if the PVC is reset as soon as its clone has succeeded", async () => {
    await simulate({ importsToKeep: 1, garbageCollect: "Outdated", format: "pvc", isPermitted: true }, [
      ["import", 0, 0, 200],
      ["cloneFutureDataSource", 0, 3, 200],
      ["revoke", 0, 0, 200],
      ["createFutureDataSource", 0, 0, 0],
      ["import", 0, 0, 20],
      ["forgeRestart", 0, 0, 200],
    ]);
  });
});
