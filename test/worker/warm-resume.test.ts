/**
 * A whole copy from a copy appliance continues after its worker was stopped.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { checkpoints, withStages } from "../support/drivers/stages.ts";
import { goProgram } from "../support/servers/go-programs.ts";
import { runCommands } from "../support/servers/guest-disk.ts";
import { requireWarmVmware, VM_UUID, withExportRelay, withWarmVm } from "../support/servers/warm-vmware.ts";
import { requireLoopDevices } from "../support/tools.ts";

const simulator = await goProgram("vsphere-simulator");
const skip = simulator.skip || requireWarmVmware() || requireLoopDevices();
const MIB = 1024 * 1024;
const size = 72 * MIB;

for (const kind of ["filesystem", "block"] as const) {
  it(`a stopped whole copy to a ${kind} volume`, { skip }, (t) =>
    withWarmVm(simulator.path, { sizes: [size, size] }, (vm) =>
      withExportRelay(vm, (relay) =>
        withStages({ kind, size, controller: "decant" }, async (stages) => {
          const [disk, other] = vm.disks;
          // Holes and stored zeros in the part that is saved, and the same first MiB on both disks.
          runCommands(disk.file, ["discard 3M 2M", "write -P 0 9M 64K", "write -P 1 0 1M", "write -P 2 71M 1M"]);
          runCommands(other.file, ["write -P 1 0 1M"]);
          const env = { ...relay.env, ...checkpoints((await vm.snapshot()).id) };
          const stop = (signal) => relay.stop(stages.start(env), 48 * MIB, signal, () => stages.hasCheckpoint);
          const startsAgain = async (more = {}) => {
            const { log } = await stages.succeeds({ ...env, ...more }, disk.bytes());
            assert.match(log, /NOT_RESUMED/);
          };

          await t.test("continues", async () => {
            await stop(kind === "block" ? "SIGTERM" : "SIGKILL");
            const before = relay.forwarded();
            const { log } = await stages.succeeds(env, disk.bytes());
            assert.match(log, /kept \d+ bytes of the disk from an earlier run/);
            assert.ok(relay.forwarded() - before < 32 * MIB, `${relay.forwarded() - before} bytes were read`);
            assert.equal(stages.hasCheckpoint, false);
          });

          await t.test("starts again if the address served another disk", async () => {
            relay.disk = 1;
            await stop("SIGKILL");
            relay.disk = 0;
            await startsAgain();
          });

          if (kind === "block") return;

          await t.test("starts again at another address", async () => {
            await stop("SIGTERM");
            await startsAgain(vm.environment());
          });

          await t.test("starts again for another snapshot, although all samples are the same", async () => {
            await stop("SIGTERM");
            runCommands(disk.file, ["write -P 9 6020K 4K"]);
            await startsAgain(checkpoints((await vm.snapshot()).id));
            assert.deepEqual(fs.readdirSync(stages.place.data), ["disk.img"]);
          });

          await t.test("is not saved without a snapshot or a change ID", async () => {
            await vm.snapshot({ disk: { changeId: "" } });
            await vm.vsphere.control(`power-off?uuid=${VM_UUID}`);
            assert.match((await stages.succeeds(relay.env, disk.bytes())).log, /NOT_RESUMABLE/);
          });
        }),
      ),
    ),
  );
}
