/**
 * What can go wrong in a warm migration from VMware. No fault may end in success with a wrong disk, or cost the copy.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { checkpoints, withStages, type Env, type Stages } from "../support/drivers/stages.ts";
import { countOf } from "../support/drivers/vsphere-import.ts";
import { goProgram } from "../support/servers/go-programs.ts";
import { runCommands } from "../support/servers/guest-disk.ts";
import { withRelay } from "../support/servers/tcp-relay.ts";
import { answer, on } from "../support/servers/vsphere-faults.ts";
import { forward, rewrite } from "../support/servers/vsphere.ts";
import {
  changeIdOf,
  makeNbdCertificates,
  requireWarmVmware,
  VM_UUID,
  withWarmVm,
  type WarmVm,
} from "../support/servers/warm-vmware.ts";
import { requirePtrace } from "../support/tools.ts";
import { MAX_ATTEMPTS } from "../../importer/http/timing/retry-delay.ts";

const simulator = await goProgram("vsphere-simulator");
const skip = simulator.skip || requireWarmVmware();
const MIB = 1024 * 1024;
const size = 16 * MIB;
const QUERY = "QueryChangedDiskAreas";

/** The second disk has the size of the first, and the third is smaller. */
function withVm(controller: "decant" | "CDI", use: (vm: WarmVm, stages: Stages) => Promise<void>): Promise<void> {
  return withWarmVm(simulator.path, { sizes: [size, size, size / 2] }, (vm) =>
    withStages({ kind: "filesystem", size, controller }, (stages) => use(vm, stages)),
  );
}

function atPort(port: number): Env {
  return { IMPORTER_VDDK_NBD_CONNECTION: `nbds://127.0.0.1:${port}` };
}

function terminal(words: string): RegExp {
  return RegExp(`${words}.*"code":"USAGE","terminal":true`);
}

it("a stage that does not fit says to create the DataVolume again, instead of editing its size", { skip }, () =>
  withVm("decant", async (vm, stages) => {
    const { id } = await vm.snapshot();
    const { message } = await stages.start({ ...vm.environment(), ...checkpoints(id), IMPORTER_IMAGE_SIZE: "4Mi" })
      .ended;
    assert.match(
      message,
      /needs a size of at least \d+Mi\. So create the DataVolume again .*finalCheckpoint.*TARGET_TOO_SMALL/,
    );
    assert.doesNotMatch(message, /Raise|kubectl edit/);
  }),
);

it("a delta from VMware under decant's controller", { skip }, (t) =>
  withVm("decant", async (vm, stages) => {
    const { vsphere, disks } = vm;
    // The same boot loader, or the same tables of ext4, on two disks.
    for (const { file } of disks.slice(0, 2)) runCommands(file, ["write -P 5 512K 64K"]);
    const first = await vm.snapshot();
    await stages.succeeds({ ...vm.environment(), ...checkpoints(first.id) }, disks[0]!.bytes());
    // Only the first and the last of the simulator's answers have changes.
    runCommands(disks[0]!.file, ["write -P 1 64K 4K", "discard 576K 576K", "write -z 1536K 4K", `write -P 2 15M 64K`]);
    const second = await vm.snapshot();
    const delta = { ...vm.environment(), ...checkpoints(second.id, first.changeIds[0]) };
    const lastStage = (changes: object): Env => ({ DECANT_LAST_STAGE: JSON.stringify({ ...stages.last, ...changes }) });
    const otherCa = makeNbdCertificates(stages.place.folder).client;

    for (const [what, changes, message] of [
      ["does not follow the last stage", checkpoints(second.id, changeIdOf(0, 0)), terminal("does not follow")],
      ["finds another size", lastStage({ size: size - MIB }), terminal(`has ${size} bytes, but it had`)],
      ["gets a malformed last stage", { DECANT_LAST_STAGE: "{" }, terminal("does not describe a stage")],
      ["has no current checkpoint", { IMPORTER_CURRENT_CHECKPOINT: "" }, terminal("without current")],
      ["has a checksum", { IMPORTER_CHECKSUM: `md5:${"0".repeat(32)}` }, terminal("a delta excludes checksums")],
      ["has no NBD address", { IMPORTER_VDDK_NBD_CONNECTION: "" }, terminal("copy appliance")],
      ["names a socket", { IMPORTER_VDDK_NBD_CONNECTION: "nbd+unix:///?socket=s" }, terminal("must begin with nbd")],
      ["has no certificates", { DECANT_NBD_CERT_DIR: stages.place.data }, terminal("needs the keys ca-cert.pem")],
      ["trusts another CA", { DECANT_NBD_CERT_DIR: otherCa, INSECURE_TLS: "true" }, /handshake .* failed.*SOURCE_TLS/],
      ["reaches another disk of its size", atPort(disks[1]!.port), /hold different disks.*SOURCE_CHANGED/],
      ["reaches a disk of another size", atPort(disks[2]!.port), /has 8388608 bytes, but the disk.*SOURCE_CHANGED/],
      [
        "has a change ID that vSphere does not know",
        { ...lastStage({ changeId: changeIdOf(0, 9) }), ...checkpoints(second.id, first.id) },
        /may be wrong.* again, with an empty previous checkpoint/,
      ],
    ] as const) {
      await t.test(
        `is refused if it ${what}`,
        async () => void (await stages.refuses({ ...delta, ...changes }, message)),
      );
    }

    for (const [what, pattern, replacement] of [
      ["does not advance", /(?<=<\/startOffset><length>)\d+/, "0"],
      ["leaves a gap", /(?<=<startOffset>)\d+/, "4096"],
      ["has a malformed area", /(?<=<start>)\d+/, "-1"],
      ["has an area beyond the disk", /(?<=<start>)\d+/, `${size}`],
    ] as const) {
      await t.test(`is refused if an answer ${what}`, async () => {
        on(vsphere, QUERY, 1, (exchange) => rewrite(exchange, (body) => body.replace(pattern, replacement)));
        await stages.refuses(delta, /invalid response to QueryChangedDiskAreas/);
      });
    }

    await t.test("fails if its flush does", { skip: requirePtrace() }, async () => {
      const strace = ["strace", "-f", "--seccomp-bpf", "-o", "/dev/null", "-P", stages.disk, "-e", "trace=fsync"];
      const { status, message = "" } = await stages.start(delta, { under: [...strace, "-e", "inject=fsync:error=EIO"] })
        .ended;
      assert.match(message, /flush.*TARGET_IO/);
      assert.equal(status, 1);
    });

    await t.test("goes on after empty answers, and takes a removed snapshot's change ID from the record", async () => {
      vsphere.exchanges.length = 0;
      await stages.succeeds({ ...delta, ...checkpoints(second.id, first.id) }, disks[0]!.bytes());
      assert.deepEqual([countOf(vsphere, QUERY), await vsphere.control("sessions")], [8, 0]);
    });

    await t.test("may have no changes", async () => {
      const { id } = await vm.snapshot();
      const { log } = await stages.succeeds({ ...delta, ...checkpoints(id, second.changeIds[0]) }, disks[0]!.bytes());
      assert.match(log, /"bytesRead":0,"bytesWritten":0,"bytesZeroed":0,/);
    });

    await t.test(
      "covers the whole disk after a reset of change tracking, unless the export is another disk",
      async () => {
        runCommands(disks[0]!.file, ["write -P 3 2M 1M", "discard 4M 1M"]);
        vm.resetTracking();
        const { id, changeIds } = await vm.snapshot({ disk: { changes: [] } });
        const env = { ...delta, ...checkpoints(id, stages.last?.changeId) };
        await stages.refuses({ ...env, ...atPort(disks[1]!.port) }, /share no data.*SOURCE_CHANGED/);
        await stages.refuses({ ...env, ...lastStage({ size: size - MIB }) }, terminal("but it had"));
        const { log } = await stages.succeeds(env, disks[0]!.bytes());
        assert.match(log, /CHANGE_TRACKING_RESET/);
        assert.equal(stages.last?.changeId, changeIds[0]);
      },
    );

    await t.test(
      "is copied from the base if VSS has written the snapshot's file, and the VM runs beside it",
      async () => {
        const parents = ["vm/disk0.vmdk"];
        const envOf = ({ id }) => ({ ...delta, ...checkpoints(id, stages.last?.changeId) });
        const firstDisk = { file: "vm/disk0-000001.vmdk", parents };
        const quiesced = await vm.snapshot({ firstDisk });
        vsphere.intercept = (exchange) =>
          /<obj type="VirtualMachine">/.test(exchange.body)
            ? rewrite(exchange, (body) => body.replace("disk0-000001", "disk0-000002"))
            : undefined;
        await stages.succeeds(envOf(quiesced), disks[0]!.bytes());
        const left = await vm.snapshot({ firstDisk });
        await vm.snapshot({ firstDisk, keepsEarlier: true });
        await stages.refuses(envOf(left), /latest data in this snapshot is in .*SOURCE_IN_USE/);
        vsphere.intercept = undefined;
      },
    );

    await t.test("is refused if the snapshot's disk has a parent, since the export is stale", async () => {
      const { id } = await vm.snapshot({ disk: { file: "vm/disk0-000001.vmdk", parents: ["vm/disk0.vmdk"] } });
      const env = { ...delta, ...checkpoints(id, stages.last?.changeId), IMPORTER_BACKING_FILE: "Hard disk 1" };
      await stages.refuses(env, /latest data in this snapshot is in .*SOURCE_IN_USE/);
    });
  }),
);

it("a stage from VMware under CDI", { skip }, (t) =>
  withVm("CDI", async (vm, stages) => {
    const { vsphere, disks } = vm;
    const first = await vm.snapshot();
    vm.change();
    const second = await vm.snapshot({ keepsEarlier: true });
    const delta = { ...vm.environment(), ...checkpoints(second.id, first.id) };

    await t.test("is refused as a delta without a disk, or on a shorter or another one", async () => {
      await stages.refuses(delta, /is not a finished disk.*create the DataVolume again with only/);
      assert.ok(!fs.existsSync(stages.disk));
      fs.copyFileSync(disks[2]!.frozenFile, stages.disk);
      await stages.refuses(
        delta,
        /has 16777216 bytes, but .* has only 8388608.*again with only.*PVC, also raise the size\./,
      );
      fs.copyFileSync(disks[1]!.frozenFile, stages.disk);
      await stages.refuses(delta, /hold different disks.*create the DataVolume again with only/);
    });

    await t.test("says to create the DataVolume again, since CDI ignores an edited checkpoint", async () => {
      const env = { ...delta, ...checkpoints(second.id, changeIdOf(0, 9)) };
      await stages.refuses(
        env,
        /may be wrong.*create the DataVolume again with only.*stayed off.*finalCheckpoint to true/,
      );
    });

    await t.test("takes the change ID from a previous snapshot that still exists", async () => {
      await stages.succeeds({ ...vm.environment(), ...checkpoints(second.id) }, disks[0]!.bytes());
      vm.change();
      const { id } = await vm.snapshot({ keepsEarlier: true });
      await stages.succeeds({ ...delta, ...checkpoints(id, second.id) }, disks[0]!.bytes());
    });

    await t.test("is applied by a standalone worker too, whatever it does about other disks", async () => {
      vm.change();
      const env = { ...delta, ...checkpoints((await vm.snapshot()).id, second.changeIds[0]) };
      await stages.succeeds(env, disks[0]!.bytes(), { args: ["--standalone", "--keep-existing"] });
    });

    await t.test("fails if its snapshot is removed meanwhile", async () => {
      const { id } = await vm.snapshot();
      on(vsphere, QUERY, Infinity, async (exchange) => {
        await forward(exchange);
        if (exchange.body.includes(`<startOffset>${(size / 8) * 7}<`))
          await vsphere.control(`remove-snapshot?uuid=${VM_UUID}&id=${id}`);
      });
      const slow = { ...checkpoints(id, first.changeIds[0]), DECANT_LIMIT_RATE: "8M" };
      await stages.refuses({ ...delta, ...slow }, /may have changed.*SOURCE_CHANGED/);
    });
  }),
);

it("a whole disk from a copy appliance", { skip }, (t) =>
  withVm("decant", async (vm, stages) => {
    const { vsphere, disks } = vm;

    await t.test("is refused at once as a first stage without an appliance, and needs no change tracking", async () => {
      const { id } = await vm.snapshot({ disk: { changeId: "" } });
      const env = { ...vm.environment(), ...checkpoints(id) };
      await stages.refuses({ ...env, IMPORTER_VDDK_NBD_CONNECTION: "" }, terminal("feature_copy_appliance"));
      assert.equal(vsphere.exchanges.length, 0);
      const { log } = await stages.succeeds(env, disks[0]!.bytes());
      assert.match(log, /CHANGE_TRACKING_OFF/);
      vm.change();
      const next = await vm.snapshot({ disk: { changeId: "", changes: [] } });
      await stages.succeeds({ ...env, ...checkpoints(next.id, id) }, disks[0]!.bytes());
    });

    await t.test("is copied when change tracking is turned on between two stages", async () => {
      const previous = stages.last?.checkpoint;
      vm.change();
      const tracked = await vm.snapshot({ disk: { changes: [] } });
      const { log } = await stages.succeeds(
        { ...vm.environment(), ...checkpoints(tracked.id, previous) },
        disks[0]!.bytes(),
      );
      assert.match(log, /CHANGE_TRACKING_RESET/);
    });

    await t.test("outlasts a vCenter that is away after the last byte", async () => {
      const worker = stages.start({ ...vm.environment(), ...checkpoints((await vm.snapshot()).id) });
      let refusals = 0;
      const away = answer(503, "", { "retry-after": "0" });
      vsphere.intercept = (exchange) =>
        worker.log().includes('"Transfer"') && refusals++ < MAX_ATTEMPTS ? away(exchange) : undefined;
      assert.match((await worker.ended).message, /Import Complete/);
      assert.ok(refusals > MAX_ATTEMPTS);
      vsphere.intercept = undefined;
      fs.rmSync(stages.disk);
    });

    await t.test("reads certificates that an editor has saved as UTF-16", async () => {
      const folder = fs.mkdtempSync(`${stages.place.folder}/certs`);
      for (const [name, pem] of Object.entries(vm.pems))
        fs.writeFileSync(`${folder}/${name}`, `\ufeff${pem.replaceAll("\n", "\r\n")}`, "utf16le");
      const env = { ...vm.environment(), ...checkpoints((await vm.snapshot()).id), DECANT_NBD_CERT_DIR: folder };
      await stages.succeeds(env, disks[0]!.bytes());
      fs.rmSync(stages.disk);
    });

    await t.test("is refused without a snapshot while its VM runs", async () => {
      await stages.refuses(vm.environment(), /is running.*SOURCE_IN_USE/);
    });

    await vsphere.control(`power-off?uuid=${VM_UUID}`);
    const cutOff = (ports: (number | undefined)[], use: (env: Env) => Promise<unknown>, cuts = [5 * MIB]) =>
      withRelay(
        { port: () => (ports.length > 1 ? ports.shift() : ports[0]), counts: "to-client", cuts, cutsEarly: true },
        (relay) => use({ ...vm.environment(), ...atPort(relay.port) }),
      );
    const [own, equal, smaller] = disks.map(({ port }) => port);

    await t.test("is not resumed from another disk, or before anything could be compared", async () => {
      await cutOff([own, equal], (env) => stages.refuses(env, /serves another disk .*: the data at \d+ differs/));
      await cutOff([own, smaller], (env) => stages.refuses(env, /serves another disk .*: it has 8388608 bytes/));
      await cutOff([own, equal], (env) => stages.refuses(env, /SOURCE_TRUNCATED/), [MIB / 32]);
    });

    await t.test("is resumed after an outage, and is no stage without a checkpoint", async () => {
      await cutOff([own, undefined, own], async (env) => {
        const { log } = await stages.succeeds(env, disks[0]!.bytes());
        assert.match(log, /"times":1,"msg":"the connection was interrupted and resumed"/);
      });
      assert.deepEqual([stages.last, countOf(vsphere, "ExportVm")], [undefined, 0]);
    });
  }),
);
