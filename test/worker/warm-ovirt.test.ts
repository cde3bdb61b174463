/**
 * The stages of a warm migration from oVirt, against the real imageio daemon.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import { checkpoints, withStages } from "../support/drivers/stages.ts";
import { qemuImg, runCommands } from "../support/servers/guest-disk.ts";
import { DISK_ID } from "../support/servers/ovirt-engine.ts";
import { requireImageio } from "../support/servers/ovirt-imageio.ts";
import { FOREIGN_SNAPSHOT, withWarmOvirt } from "../support/servers/warm-ovirt.ts";
import { requireLoopDevices } from "../support/tools.ts";

const skip = requireImageio();
const MIB = 1024 * 1024;
const size = 32 * MIB;

for (const [kind, controller] of [
  ["filesystem", "CDI"],
  ["block", "decant"],
] as const) {
  const title = `a ${kind} volume equals the disk after each stage under ${controller}, also after kills`;
  it(title, { skip: skip || (kind === "block" && requireLoopDevices()) }, () =>
    withWarmOvirt(size, (ovirt) =>
      withStages({ kind, size, controller }, async (stages) => {
        const ids: string[] = [];
        for (const stage of [1, 2, 3]) {
          ovirt.change();
          runCommands(ovirt.active().file, [
            `write -P ${stage} 0 512`,
            `write -P ${stage} 8M 8M`,
            `discard ${16 + stage}M 1M`,
          ]);
          const id = stage === 3 ? ovirt.active().id : ovirt.snapshot();
          const env = { ...ovirt.environment(), ...checkpoints(id, ids.at(-1), stage === 3) };
          await stages.interrupt(env, "SIGKILL");
          await stages.succeeds(env, ovirt.bytes(id));
          const record = { checkpoint: id, ...(stage < 3 && { vmSnapshot: ovirt.owners.get(id) }), size };
          assert.deepEqual(stages.last, controller === "decant" ? record : undefined);
          ids.push(id);
        }
        assert.deepEqual(
          ovirt.transfers.filter(({ ended }) => ended === "finalize").map(({ what }) => what),
          [`snapshot ${ids[0]} raw`, `snapshot ${ids[1]} cow`, `disk ${DISK_ID} cow`],
        );
      }),
    ),
  );
}

it("a delta from oVirt", { skip: skip || requireLoopDevices() }, (t) =>
  withWarmOvirt(size, (ovirt) =>
    withStages({ kind: "block", size, controller: "decant" }, async (stages) => {
      const env = (current: string, previous?: string) => ({
        ...ovirt.environment(),
        ...checkpoints(current, previous),
      });
      const first = ovirt.snapshot();
      const empty = ovirt.snapshot();
      // Many small tables, each after the data of the one before, and the first of them last.
      const { file } = ovirt.active();
      qemuImg("create", "-f", "qcow2", "-o", "cluster_size=4096", "-b", empty, "-F", "qcow2", file);
      runCommands(file, ["write -P 1 4M 28M", "discard 4M 1M", "write -P 2 0 1M"]);
      const backwards = ovirt.snapshot();
      qemuImg("resize", ovirt.active().file, "+512K");
      const grown = ovirt.snapshot();

      await t.test("is refused after a killed or aborted first stage", async () => {
        await stages.interrupt(env(first), "SIGKILL");
        await stages.refuses(env(empty, first), /is not a finished disk.*"terminal":true/);
        await stages.interrupt(env(first), "SIGTERM");
        await stages.refuses(env(empty, first), /does not hold the snapshot.*"terminal":true/);
      });

      await stages.succeeds(env(first), ovirt.bytes(first));

      await t.test("is refused if it skips a snapshot", async () => {
        await stages.refuses(env(backwards, first), RegExp(`the snapshot follows .*${empty}.*"terminal":true`));
        assert.equal(ovirt.transfers.at(-1)?.ended, "cancel");
      });

      await t.test("is refused if its snapshot is another disk's", () =>
        stages.refuses(env(FOREIGN_SNAPSHOT, first), /has no snapshot .*SOURCE_NOT_FOUND/).then(() => undefined),
      );

      await t.test("may be empty, and needs no scratch space for tables in any order", async () => {
        await stages.succeeds(env(empty, first), ovirt.bytes(first));
        const { log } = await stages.succeeds(env(backwards, empty), ovirt.bytes(backwards));
        assert.match(log, /"phase":"Convert"/);
      });

      await t.test("is refused if the disk has grown", async () => {
        await stages.refuses(env(grown, backwards), /has 34078720 bytes, but it had 33554432 before.*"terminal":true/);
      });
    }),
  ),
);

it("a migration from oVirt whose snapshots are removed", { skip }, (t) =>
  withWarmOvirt(size, (ovirt) =>
    withStages({ kind: "filesystem", size, controller: "decant" }, async (stages) => {
      const env = (current: string, previous?: string) => ({
        ...ovirt.environment(),
        ...checkpoints(current, previous),
      });
      const next = () => {
        ovirt.change();
        return ovirt.snapshot();
      };

      await t.test("cannot have the active volume before its last stage", async () => {
        await stages.refuses(env(ovirt.active().id), /active volume, which can only be the last stage/);
        assert.deepEqual(ovirt.transfers, []);
      });

      const [first, second] = [next(), next()];
      await stages.succeeds(env(first), ovirt.bytes(first));

      await t.test("goes on from a record of 0.18.0", async () => {
        stages.last = { checkpoint: first, size };
        await stages.succeeds(env(second, first), ovirt.bytes(second));
      });

      const third = next();

      await t.test("goes on if the last stage's data has moved to an older volume", async () => {
        ovirt.removeSnapshot(first);
        await stages.succeeds(env(third, second), ovirt.bytes(third));
      });

      await t.test("is refused if the last stage's volume has got newer data", async () => {
        ovirt.change();
        ovirt.removeSnapshot(third);
        assert.equal(next(), third);
        await stages.refuses(env(next(), third), /has other data than in the last stage.*Keep oVirt's snapshots/);
        assert.equal(ovirt.transfers.at(-1)?.ended, "cancel");
      });
    }),
  ),
);
