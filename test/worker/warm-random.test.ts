/**
 * Warm migrations from VMware with random writes, resets of change tracking, swapped exports, kills and outages.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import { dice } from "../support/builders/mutated-images.ts";
import { checkpoints, withStages, type Stages } from "../support/drivers/stages.ts";
import { seeds } from "../support/seeds.ts";
import { goProgram } from "../support/servers/go-programs.ts";
import { runCommands } from "../support/servers/guest-disk.ts";
import { requireWarmVmware, withExportRelay, withWarmVm, type WarmVm } from "../support/servers/warm-vmware.ts";
import { requireLoopDevices } from "../support/tools.ts";

const simulator = await goProgram("vsphere-simulator");
const skip = simulator.skip || requireWarmVmware() || requireLoopDevices();
const MIB = 1024 * 1024;
/** Enough for a checkpoint. */
const size = 56 * MIB;
const STAGES = 4;

for (const kind of ["filesystem", "block"] as const) {
  it(`a nearly full ${kind} volume equals the snapshot after each finished stage`, { skip }, async () => {
    for (const seed of seeds(1, { first: kind === "block" ? 2 : 1, tests: 2 })) {
      await withWarmVm(simulator.path, { sizes: [size, size] }, (vm) =>
        withStages({ kind, size, controller: "decant", isTight: true }, (stages) => migrate(vm, stages, dice(seed))),
      ).catch((cause) => assert.fail(new Error(`FUZZ_SEED=${seed}`, { cause })));
    }
  });
}

async function migrate(vm: WarmVm, stages: Stages, roll: (below: number) => number): Promise<void> {
  await withExportRelay(vm, async (relay) => {
    let previous = "";
    for (let stage = 1; stage <= STAGES; stage++) {
      vm.change();
      runCommands(vm.disks[0].file, [`write -P ${stage} ${2 + roll(12)}M 8M`, `discard ${42 + roll(10)}M 4M`]);
      if (roll(3) === 0) vm.resetTracking();
      if (roll(5) === 0) previous = "";
      const { id, changeIds } = await vm.snapshot();
      const env = { ...relay.env, ...checkpoints(id, previous, stage === STAGES) };
      for (let faults = roll(3); faults > 0; faults--) {
        relay.disk = Number(roll(3) === 0);
        // Only a delta can tell that it reads another disk.
        if (relay.disk === 1 && previous !== "") await stages.refuses(env, /different disks/);
        else
          await relay.stop(stages.start(env), roll(previous === "" ? size : 12 * MIB), roll(2) ? "SIGKILL" : "SIGTERM");
      }
      relay.disk = 0;
      if (roll(2) === 0) relay.cutAfter(6 * MIB + roll(4 * MIB));
      await stages.succeeds(env, vm.disks[0].bytes());
      previous = changeIds[0];
    }
  });
}
