/**
 * The rows of `npm run bench` whose target is a model of a network volume.
 */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { describeMachine } from "../../cmd/bench/machine.ts";
import { KIB } from "../../formats/helpers/bytes.ts";
import { ROOT } from "../../test/support/process/run-decant.ts";
import { withNginx } from "../../test/support/servers/nginx.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { openCpuQuota } from "../cpu-quota.ts";
import { revision, writeResults } from "../result-file.ts";
import { PeakMemory, race, rounded, secondsOf } from "../transfer/figures.ts";
import { buildModel, VOLUME_SIZE, withModelledDevice } from "./modelled-device.ts";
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
  image: string,
  how: `${"local" | "http 750m"}${"" | " direct"}`,
  goal: number,
];

export const VOLUME_ROWS: readonly VolumeRow[] = [
  ["replicated", "fresh.qcow2", "local", 0.75],
  ["replicated", "fresh.qcow2", "local direct", 0.75],
  ["replicated", "fresh.qcow2", "http 750m direct", 1],
  ["replicated", "trimmed.qcow2", "local", 4],
  ["replicated", "trimmed.qcow2.zst", "http 750m", 4],
  ["cloud", "trimmed.qcow2", "local", 0.95],
  ["cloud", "fresh.qcow2.zst", "http 750m", 0.95],
  ["new cloud", "fresh.qcow2", "http 750m", 0.95],
];

const QEMU = "qemu-img convert -n -W -m 16 -t none -O raw";

const MAKE_IMAGES = `
  mkdir tree
  (tar -c /usr/bin /usr/lib | head -c 300M | tar -xC tree) 2>/dev/null || true
  truncate -s ${VOLUME_SIZE} fresh.raw trimmed.raw
  mkfs.ext4 -q -d tree fresh.raw
  for disk in fresh trimmed; do qemu-img convert -f raw -O qcow2 $disk.raw $disk.qcow2; done
  zstd -qk *.qcow2
  touch -d yesterday *.qcow2*
  sync -f .`;

export function volumeRowName([model, image, how]: VolumeRow): string {
  return `${image} ${how} to ${model} volume`;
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
    makeImages(folder);
    await withNginx(folder, {}, async ({ port }) => {
      for (const row of rows) {
        if (signal.aborted) return;
        const name = volumeRowName(row);
        found[name] = await raceRow(row, folder, `http://127.0.0.1:${port}`);
        process.stdout.write(`${name}: ${JSON.stringify(found[name])}\n`);
        writeResults(path.join(ROOT, "bench", "results"), "volume", report);
      }
    });
  });
}

/** `trimmed` has 3,000 islands of data, as a used filesystem has after fstrim. */
function makeImages(folder: string): void {
  const fd = fs.openSync(path.join(folder, "trimmed.raw"), "w");
  for (let island = 0; island < 3000; island++) {
    const data = randomBytes((1 + (island % 2)) * 64 * KIB);
    fs.writeSync(fd, data, 0, data.length, island * 320 * KIB);
  }
  fs.closeSync(fd);
  execFileSync("sh", ["-ec", MAKE_IMAGES], { cwd: folder });
}

async function raceRow([model, image, how, goal]: VolumeRow, folder: string, origin: string): Promise<object> {
  using memory = fs.mkdtempDisposableSync("/dev/shm/decant-bench-");
  using quota = how.startsWith("http") ? openCpuQuota(0.75) : undefined;
  const source = quota ? `${origin}/${image}` : image;
  const backing = path.join(memory.path, "volume");
  const peak = new PeakMemory();
  const counts: Record<string, unknown> = {};
  const contender = (name: string, line: string) => async (): Promise<number> => {
    let seconds = 0;
    counts[name] = await withModelledDevice(folder, backing, MODELS[model], async (DEVICE) => {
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
    execFileSync("cmp", [image.replace(/\..*/, ".raw"), backing], { cwd: folder });
    return seconds;
  };
  const seconds = await race({
    decant: contender(
      "decant",
      `exec "$DECANT" convert -q ${how.endsWith("direct") ? "--direct" : ""} ${source} $DEVICE`,
    ),
    peer: contender(
      "peer",
      quota
        ? `curl -sf ${source} | zstd -dcf > scratch; ${QEMU} scratch $DEVICE; rm scratch`
        : `${QEMU} ${source} $DEVICE`,
    ),
  });
  const ratio = rounded(seconds.peer / seconds.decant);
  return { ratio, goal, holds: ratio >= goal, seconds, megabytes: peak.megabytes, counts };
}
