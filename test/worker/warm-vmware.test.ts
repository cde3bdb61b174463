/**
 * The stages of a warm migration from VMware, in Forklift's order.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { checkpoints, withStages } from "../support/drivers/stages.ts";
import { loggedNumber } from "../support/process/transfer-workers.ts";
import { goProgram } from "../support/servers/go-programs.ts";
import { runCommands } from "../support/servers/guest-disk.ts";
import { requireWarmVmware, withWarmVm } from "../support/servers/warm-vmware.ts";
import { requireLoopDevices } from "../support/tools.ts";

const simulator = await goProgram("vsphere-simulator");
const MIB = 1024 * 1024;
const size = 32 * MIB;

for (const [kind, controller, more] of [
  ["filesystem", "decant", {}],
  ["block", "decant", { CACHE_MODE: "TRYNONE" }],
  ["filesystem", "CDI", { CACHE_MODE: "TRYNONE", PREALLOCATION: "true" }],
  ["block", "CDI", {}],
] as const) {
  const skip = simulator.skip || requireWarmVmware() || (kind === "block" && requireLoopDevices());
  it(`a ${kind} volume equals the disk after each stage under ${controller}, also after kills`, { skip }, () =>
    withWarmVm(simulator.path, { sizes: [size] }, (vm) =>
      withStages({ kind, size, controller }, async (stages) => {
        const disk = vm.disks[0]!;
        let previous = "";
        for (const signal of ["SIGKILL", "SIGKILL", "SIGTERM"] as const) {
          vm.change();
          // The first and the last MiB are special to a new disk on a device, and the last area must not be missed.
          const edges = [
            `write -P ${previous.at(-1) ?? 9} 0 512`,
            `write -P ${previous.at(-1) ?? 9} ${size - 512} 512`,
          ];
          runCommands(disk.file, [...edges, "write -P 7 8M 8M", `discard ${17 + Number(previous.at(-1) ?? 0)}M 2M`]);
          const { id, changeIds } = await vm.snapshot();
          const env = { ...vm.environment(), ...more, ...checkpoints(id, previous, signal === "SIGTERM") };
          await stages.interrupt(env, signal);
          const { log } = await stages.succeeds(env, disk.bytes());
          const stage = { checkpoint: id, changeId: changeIds[0], size };
          assert.deepEqual(stages.last, controller === "decant" ? stage : undefined);
          if (previous !== "") assert.ok(loggedNumber(log, "bytesRead") < 20 * MIB, log);
          previous = changeIds[0]!;
        }
        if (kind === "filesystem") assert.equal(fs.statSync(stages.disk).blocks * 512 >= size, "PREALLOCATION" in more);
      }),
    ),
  );
}
