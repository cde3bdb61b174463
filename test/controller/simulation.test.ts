/**
 * Imports, clones, uploads and a cron, interleaved at random with what backups, KubeVirt and tenants do.
 */
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { DRIVERS } from "../support/cluster/drivers.ts";
import { EVENTS } from "../support/cluster/simulation/events.ts";
import { checkSequences } from "../support/cluster/simulation/random-sequences.ts";
import { simulate } from "../support/cluster/simulation/simulate.ts";

const RUNS = 100;

const delay = fc.constantFrom(0, 0, 3, 12);
const WATCHED = ["DataVolume", "DataSource", "PersistentVolumeClaim", "PersistentVolume", "Pod", "VolumeSnapshot"];

const start = fc.record({
  importsToKeep: fc.constantFrom(1, 2),
  garbageCollect: fc.constantFrom("Outdated", "Outdated", "Never"),
  format: fc.constantFrom("pvc", "snapshot"),
  isPermitted: fc.constantFrom(true, true, false),
  adopts: fc.boolean(),
  drivers: fc.oneof(fc.constant([]), fc.noBias(fc.subarray(Object.keys(DRIVERS)))),
  isTainted: fc.boolean(),
  watchDelays: fc.record(Object.fromEntries(WATCHED.map((kind) => [kind, delay]))),
});

/** An event, its two numbers, and how many steps the cluster takes before the next, or until which write of the controller. */
const event = fc.tuple(
  fc.noBias(fc.nat(999)),
  fc.nat(19),
  fc.nat(19),
  fc.constantFrom<number | string>(
    200,
    0,
    2,
    5,
    9,
    14,
    20,
    200,
    "create Pod",
    "create Secret",
    "patch PersistentVolume ",
  ),
);

/** Each sequence draws on a few kinds of event, so that these meet often. */
const sequence = fc
  .tuple(
    fc.noShrink(
      fc.noBias(fc.subarray(["import", "upload", "cloneClaim", "cloneGoldenImage"], { minLength: 1, maxLength: 2 })),
    ),
    fc.noShrink(fc.noBias(fc.subarray(Object.keys(EVENTS), { minLength: 3, maxLength: 14 }))),
    fc.array(event, { maxLength: 40, size: "max" }),
  )
  .map(([requests, others, events]) => {
    const kinds = [...requests, ...others];
    return events.map(([kind, ...rest]) => [kinds[kind % kinds.length], ...rest]);
  });

describe("the controller among backups, KubeVirt and tenants", () => {
  it("loses no disk, copies none without permission, and leaves nothing over", async (context) => {
    const property = fc.property(start, sequence, simulate);
    await checkSequences(context, property, RUNS);
  });

  it("keeps an enlarged disk through a rollback and a forced sync, whenever they come", async () => {
    const events = ["allowExpansion", "limitExpansion", "upload", "raiseSize", "raiseSize", "rollBack", "forceApply"];
    for (const pause of [0, 2, 5, 9, 200]) {
      await simulate(
        { importsToKeep: 1, garbageCollect: "Outdated", format: "pvc", isPermitted: true },
        events.map((name) => [name, 1, 0, pause]),
      );
    }
  });

  it("lets a quota count a small clone of a golden snapshot, whatever size the driver reports", async () => {
    for (const drivers of [[], ["reportsUsedBytes", "checksSize"], ["reportsNoSize"]])
      await simulate({ importsToKeep: 1, garbageCollect: "Outdated", format: "snapshot", isPermitted: true, drivers }, [
        ["setStorageQuota", 1, 1, 0],
        ...[0, 1, 4].map((className) => ["cloneSmall", 0, className, 200]),
      ]);
  });

  it("lets a quota count a tenant's small PVC, whatever its annotations say", async () => {
    for (const className of [0, 1, 2])
      await simulate({ importsToKeep: 1, garbageCollect: "Outdated", format: "pvc", isPermitted: true }, [
        ["import", 0, 0, 200],
        ...[0, 1, 2].map((annotation) => ["cloneAnnotated", annotation, className, 200]),
      ]);
  });

  it("finishes clones by itself after passing errors of the driver, also with a cordoned node", async () => {
    const drivers = ["local", "selectsNode"];
    for (const node of [0, 1, 2])
      await simulate({ importsToKeep: 1, garbageCollect: "Outdated", format: "snapshot", isPermitted: true, drivers }, [
        ["cordon", node, 0, 0],
        ...[16, 17, 18, 19].map((length) => ["failDriver", length, length % 3, 200]),
      ]);
  });

  it("leaves KubeVirt's restore to a driver that restores only on the source's node", async () => {
    const drivers = ["restoresLocally", "selectsNode"];
    await simulate(
      { importsToKeep: 1, garbageCollect: "Outdated", format: "pvc", isPermitted: true, drivers },
      ["upload", "replaceDataVolume", "kubevirtRestore"].map((name) => [name, 0, 0, 200]),
    );
  });

  it("does not advise deleting a restored disk whose size is edited while it waits for its VM", async () => {
    await simulate({ importsToKeep: 1, garbageCollect: "Outdated", format: "pvc", isPermitted: true }, [
      ["import", 0, 4, 200],
      ["startPod", 3, 0, 200],
      ["kubevirtRestore", 0, 0, 200],
      ["raiseSize", 1, 0, 200],
    ]);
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
