/**
 * The rows of `npm run bench` whose target is a model of a network volume.
 */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { describeMachine } from "../../cmd/bench/machine.ts";
import { GIB, KIB } from "../../formats/helpers/bytes.ts";
import { ROOT } from "../../test/support/process/run-decant.ts";
import { makeAuthority } from "../../test/support/servers/certificates.ts";
import { tlsDirectives, withNginx } from "../../test/support/servers/nginx.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { openCpuQuota } from "../cpu-quota.ts";
import { revision, writeResults } from "../result-file.ts";
import { PeakMemory, race, rounded, secondsOf } from "../transfer/figures.ts";
import { buildModel, withModelledDevice } from "./modelled-device.ts";
import type { VolumeModel } from "./modelled-device.ts";

const CLOUD = { latencyMs: 1, megabytesPerSecond: 125, iops: 3000, canZero: false, isUsed: true };
const MODELS = {
  replicated: { latencyMs: 5, megabytesPerSecond: 400, iops: 10_000, canZero: true, isUsed: true },
  cloud: CLOUD,
  "new cloud": { ...CLOUD, isUsed: false },
} satisfies Record<string, VolumeModel>;

/** `goal` is the peer's time divided by decant's. */
export type VolumeRow = readonly [
  model: keyof typeof MODELS,
  gibibytes: number,
  image: string,
  how: `${"local" | "https 750m"}${"" | " direct"}`,
  goal: number,
];

/** The cloud volumes are small, because both contenders have to write every byte, which takes 9 seconds for each GiB. */
export const VOLUME_ROWS: readonly VolumeRow[] = [
  ["replicated", 100, "fresh.qcow2", "local", 1],
  ["replicated", 100, "fresh.qcow2", "local direct", 1],
  ["replicated", 100, "fresh.qcow2", "https 750m", 1.2],
  ["replicated", 4, "fresh.qcow2", "https 750m", 1.5],
  ["replicated", 4, "fresh.qcow2", "https 750m direct", 1.5],
  ["replicated", 32, "trimmed.qcow2", "local", 4],
  ["replicated", 32, "trimmed.qcow2.zst", "https 750m", 4],
  ["cloud", 1, "trimmed.qcow2", "local", 0.95],
  ["cloud", 1, "fresh.qcow2.zst", "https 750m", 0.95],
  ["new cloud", 1, "fresh.qcow2", "https 750m", 0.95],
];

const QEMU = "qemu-img convert -n -W -m 16 -t none -O raw";

const MAKE_DISKS = `
  mkdir tree
  (tar -c /usr/bin /usr/lib | head -c 300M | tar -xC tree) 2>/dev/null || true
  truncate -s 1G fresh.raw trimmed.raw
  mkfs.ext4 -q -d tree fresh.raw`;

/** Grows the disk $1 to $2 GiB, and stores it as the image $3. */
const MAKE_IMAGE = `
  truncate -s $2G $1.raw
  qemu-img convert -f raw -O qcow2 $1.raw $1.qcow2
  [ $3 = $1.qcow2 ] || zstd -qf $1.qcow2
  touch -d yesterday *.qcow2*
  sync -f .`;

export function volumeRowName([model, gibibytes, image, how]: VolumeRow): string {
  return `${image} ${how} to ${model} volume of ${gibibytes} GiB`;
}

/** Prints each row's figures, and saves them. */
export async function benchmarkVolumes(rows: readonly VolumeRow[], signal: AbortSignal): Promise<void> {
  const found: Record<string, object> = {};
  const report = {
    started: new Date().toISOString(),
    revision: revision(),
    machine: describeMachine(undefined),
    found,
  };
  await withTemporaryFolder(async (folder) => {
    buildModel(folder);
    makeDisks(folder);
    const directives = tlsDirectives(folder, makeAuthority(folder).issue("IP:127.0.0.1"));
    await withNginx(folder, { directives, listen: "ssl" }, async ({ port }) => {
      for (const row of rows) {
        if (signal.aborted) return;
        const name = volumeRowName(row);
        found[name] = await raceRow(row, folder, `https://127.0.0.1:${port}`);
        process.stdout.write(`${name}: ${JSON.stringify(found[name])}\n`);
        writeResults(path.join(ROOT, "bench", "results"), "volume", report);
      }
    });
  });
}

/** `trimmed` has 3,000 islands of data, as a used filesystem has after fstrim. */
function makeDisks(folder: string): void {
  const fd = fs.openSync(path.join(folder, "trimmed.raw"), "w");
  for (let island = 0; island < 3000; island++) {
    const data = randomBytes((1 + (island % 2)) * 64 * KIB);
    fs.writeSync(fd, data, 0, data.length, island * 320 * KIB);
  }
  fs.closeSync(fd);
  execFileSync("sh", ["-ec", MAKE_DISKS], { cwd: folder });
}

async function raceRow(row: VolumeRow, folder: string, origin: string): Promise<object> {
  const [model, gibibytes, image, how, goal] = row;
  const disk = image.replace(/\..*/, "");
  execFileSync("sh", ["-ec", MAKE_IMAGE, "sh", disk, String(gibibytes), image], { cwd: folder });
  using memory = fs.mkdtempDisposableSync("/dev/shm/decant-bench-");
  using quota = how.startsWith("http") ? openCpuQuota(0.75) : undefined;
  const source = quota ? `${origin}/${image}` : image;
  const backing = path.join(memory.path, "volume");
  const peak = new PeakMemory();
  const counts: Record<string, unknown> = {};
  const contender = (name: string, line: string) => async (): Promise<number> => {
    let seconds = 0;
    counts[name] = await withModelledDevice(folder, backing, MODELS[model], gibibytes * GIB, async (DEVICE) => {
      const env = { ...process.env, DEVICE, DECANT: path.join(ROOT, "bin", "decant") };
      seconds = await secondsOf(async () => {
        const child = spawn("sh", ["-ec", quota ? `echo $$ > ${quota.door}; ${line}` : line], {
          cwd: folder,
          env,
          stdio: "inherit",
        });
        if (name === "decant") peak.watch(child);
        await once(child, "exit");
        if (child.exitCode !== 0) throw new Error(`${line} failed`);
      });
    });
    execFileSync("qemu-img", ["compare", "-f", "raw", "-F", "raw", `${disk}.raw`, backing], { cwd: folder });
    return seconds;
  };
  const seconds = await race({
    decant: contender(
      "decant",
      `exec "$DECANT" convert -q ${quota ? "--cacert ca.pem" : ""} ${how.endsWith("direct") ? "--direct" : ""} ${source} $DEVICE`,
    ),
    peer: contender(
      "peer",
      quota
        ? `curl -sf --cacert ca.pem ${source} | zstd -dcf > scratch; ${QEMU} scratch $DEVICE; rm scratch`
        : `${QEMU} ${source} $DEVICE`,
    ),
  });
  const ratio = rounded(seconds.peer / seconds.decant);
  return { ratio, goal, holds: ratio >= goal, seconds, megabytes: peak.megabytes, counts };
}
