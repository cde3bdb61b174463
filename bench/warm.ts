/**
 * Measures a warm migration from VMware: the first stage over TLS against nbdcopy, and a delta against that first stage.
 * Usage: node bench/warm.ts [--gib 8] [--rounds 3] [--delay-ms 0] [--folder DIRECTORY]
 */
import { execFileSync } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { parseArgs } from "node:util";
import { median } from "../cmd/bench/bench-report.ts";
import { measure, type Measurement } from "../cmd/bench/measure.ts";
import { warmMemory } from "../cmd/bench/warm-memory.ts";
import { GIB, KIB, MIB } from "../formats/helpers/bytes.ts";
import { readMachine } from "../importer/system/machine/machine.ts";
import { noise } from "../test/support/builders/noise.ts";
import { checkpoints } from "../test/support/drivers/stages.ts";
import { goProgram } from "../test/support/servers/go-programs.ts";
import { DATASTORE, withVsphere, type Vsphere } from "../test/support/servers/vsphere.ts";
import * as vmware from "../test/support/servers/warm-vmware.ts";
import { withTemporaryFolder } from "../test/support/system/temporary-folder.ts";
import { DECANT, IN_MEMORY } from "./race.ts";

const AREA_LENGTH = 64 * KIB;
/** One of so many areas is changed. */
const AREAS_PER_CHANGE = 100;
const FILE = "vm/disk.vmdk";

const { values } = parseArgs({
  options: {
    gib: { type: "string", default: "8" },
    rounds: { type: "string", default: "3" },
    "delay-ms": { type: "string", default: "0" },
    folder: { type: "string", default: os.tmpdir() },
  },
});
const size = Number(values.gib) * GIB;

interface Site {
  readonly vsphere: Vsphere;
  readonly source: string;
  readonly folder: string;
  readonly uri: string;
  readonly certDir: string;
}

type Runs = Record<"nbdcopy" | "first stage" | "delta", Measurement[]>;

function writeDisk(file: string): void {
  for (let offset = 0; offset < size; offset += 16 * MIB) fs.appendFileSync(file, noise(offset, 16 * MIB));
}

function changeDisk(file: string): { start: number; length: number }[] {
  const count = Math.floor(size / AREA_LENGTH / AREAS_PER_CHANGE);
  const fd = fs.openSync(file, "r+");
  const areas = Array.from({ length: count }, (_, index) => {
    const start = (index * AREAS_PER_CHANGE + randomInt(AREAS_PER_CHANGE)) * AREA_LENGTH;
    return { start, length: fs.writeSync(fd, randomBytes(AREA_LENGTH), 0, AREA_LENGTH, start) };
  });
  fs.closeSync(fd);
  return areas;
}

async function measureRounds({ vsphere, source, folder, uri, certDir }: Site): Promise<Runs> {
  const runs: Runs = { nbdcopy: [], "first stage": [], delta: [] };
  const disk = path.join(folder, "disk.img");
  const variables = {
    ...vmware.vddkEnvironment(vsphere, `[${DATASTORE}] ${FILE}`),
    DECANT,
    OWNER_UID: "bench",
    PREALLOCATION: "false",
    IMPORTER_VDDK_NBD_CONNECTION: uri,
    DECANT_NBD_CERT_DIR: certDir,
    DECANT_DATA_DIR: folder,
    DECANT_TERMINATION_LOG: path.join(folder, "message"),
    DECANT_METRICS_PORT: "0",
  };
  const run = async (name: keyof Runs, command: string, more = {}): Promise<void> => {
    warmMemory(GIB, readMachine());
    runs[name].push(await measure(command, { ...variables, ...more }, folder, { pollsRarely: true }));
    execFileSync("cmp", [source, disk]);
  };
  let snapshots = 0;
  const stage = async (name: keyof Runs, changes: readonly object[], previous?: string): Promise<string> => {
    const changeId = vmware.changeIdOf(0, ++snapshots);
    const id = await vmware.takeSnapshot(vsphere, folder, name, [{ file: FILE, capacity: size, changeId, changes }]);
    await run(name, '"$DECANT" import', checkpoints(id, previous));
    return changeId;
  };
  const contenders = [
    () => run("nbdcopy", `nbdcopy --flush '${uri}?tls-certificates=${certDir}' disk.img`),
    async () => {
      const changeId = await stage("first stage", []);
      await stage("delta", changeDisk(source), changeId);
    },
  ];
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
      await contender();
      fs.rmSync(disk);
      execFileSync("sync", ["--file-system", folder]);
    }
  }
  return runs;
}

function show(runs: Runs): void {
  const figure = (all: readonly number[], digits: number): string =>
    `${median(all).toFixed(digits)} (${all.map((one) => one.toFixed(digits)).join(", ")})`;
  const ratios = (name: keyof Runs): number[] =>
    runs[name].map(({ seconds }, round) => seconds / (runs["first stage"][round]?.seconds ?? NaN));
  for (const [name, all] of Object.entries(runs)) {
    const column = (of: (run: Measurement) => number, digits: number): string => figure(all.map(of), digits);
    const times = `${column(({ seconds }) => seconds, 2)} s, CPU ${column(({ cpuSeconds }) => cpuSeconds, 2)} s`;
    console.log(`${name}: ${times}, ${column(({ peakRssBytes }) => peakRssBytes / 1e6, 0)} MB`);
  }
  console.log(`nbdcopy / first stage: ${figure(ratios("nbdcopy"), 2)}`);
  console.log(`delta / first stage: ${figure(ratios("delta"), 3)}`);
}

const simulator = await goProgram("vsphere-simulator");
if (simulator.skip !== false) throw new Error(simulator.skip);
await withTemporaryFolder(async (memory) => {
  const source = path.join(memory, "disk.raw");
  writeDisk(source);
  const { server, client: certDir } = vmware.makeNbdCertificates(memory);
  const delayMs = Number(values["delay-ms"]);
  const plugin = delayMs > 0 ? ["--filter=delay", "file", source, `rdelay=${delayMs}ms`] : ["file", source];
  const vms = [{ name: "vm", uuid: vmware.VM_UUID, running: true, disks: [{ file: FILE, content: size }] }];
  await withVsphere(simulator.path, { kind: "vCenter", vms }, (vsphere) =>
    vmware.withNbdkit(server, plugin, async (port) => {
      const site = { vsphere, source, certDir, uri: `nbds://127.0.0.1:${port}` };
      show(await withTemporaryFolder((folder) => measureRounds({ ...site, folder }), values.folder));
    }),
  );
}, IN_MEMORY);
