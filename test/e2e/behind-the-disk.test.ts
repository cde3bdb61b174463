/**
 * A property: however an import onto a dirty, larger device ends, the only bytes that change behind the disk are those of
 * an old backup GPT's header.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { isBlank, isUnused } from "../../importer/targets/device/partial-mark.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { partitionedDisk } from "../support/builders/partitioned-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { startDecant, until } from "../support/process/start-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { seeds } from "../support/seeds.ts";

const CAPACITY = 6 * MIB;
const ENDINGS = ["success", "restart", "wrong checksum", "interrupt", "kill"] as const;
const SEEDS = 3 * ENDINGS.length;

const PACKERS = {
  raw: (disk: Buffer) => disk,
  gzip: (disk: Buffer) => zlib.gzipSync(disk, { level: 0 }),
  qcow2: (disk: Buffer) => imageOf(disk, "qcow2"),
};

function drawCase(seed: number) {
  const numbers = noise(64 * seed, 64);
  let drawn = 0;
  const below = (limit: number): number => numbers.readUInt32LE(4 * drawn++) % limit;
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)];
  return {
    ending: ENDINGS[seed % ENDINGS.length],
    // The disk ends in the device's first MiB, in its middle, or in its last MiB.
    size: [MIB / 2, 3 * MIB, CAPACITY - MIB][seed % 3] + 512 * below(1000),
    packing: pick(["raw", "gzip", "qcow2"] as const),
    sectorSize: pick([512, 4096] as const),
    hasOldGpt: pick([true, false]),
    direct: pick([true, false]),
    /** The part of the image that arrives before the fault. */
    part: (50 + below(45)) / 100,
  };
}

/** @returns the disk and the notes, if the import is meant to succeed */
async function runImport({ ending, size, packing, direct, part }: ReturnType<typeof drawCase>, device: string) {
  const disk = noise(MIB, size);
  const image = PACKERS[packing](disk);
  const cut = Math.floor(part * image.length);
  const head = (): Buffer => fs.readFileSync(device).subarray(0, MIB);
  // A short part of a compressed stream gets the device marked, but its first MiB not yet cleared.
  const hasBegun = (): boolean => (cut < 2 * MIB ? isUnused : isBlank)(head());
  if (ending === "kill" || ending === "interrupt") {
    const run = startDecant(["convert", ...(direct ? ["--direct"] : []), "-", device], { stdin: "pipe" });
    await run.feed(image.subarray(0, cut));
    // A small raw disk is still being read ahead, and may never begin.
    if (size > MIB) await until(hasBegun);
    run.child.kill(ending === "kill" ? "SIGKILL" : "SIGINT");
    assert.notEqual((await run.ended).status, 0);
    return undefined;
  }
  const outdated = { bytes: PACKERS[packing](noise(9 * MIB, size)), headers: { etag: '"1"' }, cutAfter: cut };
  const fault = (number: number) => (ending === "restart" && number === 1 ? outdated : undefined);
  return await withServer({ bytes: image, etag: '"2"', fault }, async ({ origin }) => {
    const checksum = ending === "wrong checksum" ? "0".repeat(64) : undefined;
    const running = convert(`${origin}/disk`, device, { direct, checksum, threads: 1 });
    if (checksum === undefined) return { disk, notes: (await running).notes.map(({ code }) => code) };
    await assert.rejects(running, { code: "SOURCE_CHECKSUM" });
    assert.ok(isUnused(head()), "the device looks like a disk");
    return undefined;
  });
}

async function checkCase(drawn: ReturnType<typeof drawCase>): Promise<void> {
  const { size, sectorSize, hasOldGpt } = drawn;
  const before = noise(20 * MIB, CAPACITY);
  const last = CAPACITY - sectorSize;
  if (hasOldGpt) (await partitionedDisk("gpt", sectorSize, CAPACITY)).copy(before, last, last);
  await withLoopDevice({ size: CAPACITY, sectorSize, fill: "zeros" }, async (device) => {
    fs.writeFileSync(device, before);
    const done = await runImport(drawn, device);
    const after = fs.readFileSync(device);
    const expected = Buffer.from(before);
    if (hasOldGpt && after.readBigUInt64LE(0) !== before.readBigUInt64LE(0)) expected.fill(0, last);
    const end = Math.ceil(size / sectorSize) * sectorSize;
    assert.ok(after.subarray(end).equals(expected.subarray(end)), "bytes behind the disk have changed");
    if (done === undefined) return;
    assert.ok(after.subarray(0, size).equals(done.disk), "the disk differs");
    assert.equal(done.notes.includes("OLD_GPT_REMOVED"), hasOldGpt);
  });
}

describe("an import onto a larger device", { skip: requireLoopDevices() || requireTools("qemu-img", "fdisk") }, () => {
  it("changes nothing behind the disk but an old backup GPT, however it ends", async () => {
    for (const seed of seeds(SEEDS)) {
      await checkCase(drawCase(seed)).catch((cause: unknown) => {
        throw new Error(`FUZZ_SEED=${seed}: ${JSON.stringify(drawCase(seed))}`, { cause });
      });
    }
  });
});

it("a --size beyond the device is refused before a stream is written", { skip: requireLoopDevices() }, () =>
  withLoopDevice({ size: CAPACITY }, async (device) => {
    const before = fs.readFileSync(device);
    await withServer({ bytes: PACKERS.gzip(noise(0, MIB)) }, ({ origin }) =>
      assert.rejects(convert(origin, device, { size: 2 * CAPACITY }), { code: "TARGET_TOO_SMALL" }),
    );
    assert.ok(fs.readFileSync(device).equals(before));
  }),
);
