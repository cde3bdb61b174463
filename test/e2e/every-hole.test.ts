/**
 * Random disks reach both legs of a mirror whole.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { it } from "node:test";
import { gzipSync } from "node:zlib";
import { alignUp, KIB, MIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { openTarget } from "../../importer/targets/open-target.ts";
import { assertSame } from "../suites/target.ts";
import { dice } from "../support/builders/mutated-images.ts";
import { qemuImg, qemuIo } from "../support/builders/qcow2.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { pick } from "../support/servers/random-server.ts";
import { inlineLimit } from "../support/system/inline-writes.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { OLD, withMirror } from "../support/system/mirror-leg.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { seeds } from "../support/seeds.ts";

const CAPACITY = 20 * MIB;
const CASES = 40;

/** Ranges of whole sectors, with gaps between them. */
function* islands(roll, size) {
  const length = () => 512 * (1 + roll(pick(roll, [8 * KIB, 300 * KIB, 300 * KIB, 3 * MIB]) / 512));
  for (let at = length(); at < size; at += length()) {
    const count = Math.min(length(), size - at);
    yield [at, count];
    at += count;
  }
}

function drawImport(roll, folder) {
  const format = pick(roll, ["raw", "raw", "qcow2", "vmdk"]);
  const length = 2 * MIB + 512 * roll((14 * MIB) / 512) - (format === "raw" ? roll(2) * roll(512) : 0);
  const disk = Buffer.alloc(alignUp(length, 512));
  for (const [at, count] of islands(roll, length)) disk.fill(1 + roll(200), at, at + count);
  const [raw, image] = [path.join(folder, "raw"), path.join(folder, format)];
  fs.writeFileSync(raw, disk.subarray(0, length));
  if (format !== "raw") qemuImg("convert", "-f", "raw", "-O", format, raw, image);
  const overlays = Array.from({ length: pick(roll, [0, 0, 1, 2]) }, (_, index) => {
    const file = path.join(folder, `overlay${index}`);
    const [parent, type] = index === 0 ? [format, format] : [`overlay${index - 1}`, "qcow2"];
    qemuImg("create", "-f", "qcow2", "-o", "cluster_size=4096", "-b", parent, "-F", type, file);
    const commands = Array.from(islands(roll, disk.length), ([at, count]) => {
      const byte = roll(2) * roll(200);
      disk.fill(byte, at, at + count);
      return `write ${byte === 0 && roll(2) === 0 ? "-z" : `-P ${byte}`} ${at} ${count}`;
    });
    qemuIo(file, [...commands, "flush"]);
    return file;
  });
  const stored = roll(2) === 0 ? `${image}.gz` : image;
  if (stored !== image) fs.writeFileSync(stored, gzipSync(fs.readFileSync(image), { level: 1 }));
  // The first overlay names the unpacked file.
  if (stored !== image) fs.rmSync(image);
  const size = disk.length + roll(2) * 512 * roll(4096);
  return {
    image: stored,
    disk,
    options: {
      format,
      accept: "SOURCE_ENDS_IN_SECTOR",
      overlays,
      size,
      direct: roll(3) > 0,
      threads: 1,
    },
  };
}

async function runCase(seed, folder) {
  const roll = dice(seed);
  const { image, disk, options } = drawImport(roll, folder);
  const unwrittenIsZero = roll(4) === 0;
  const sectorSize = pick(roll, [512, 4096]);
  const fill = pick(roll, ["zeros", "zeros", "random"]);
  await withMirror({ size: CAPACITY, sectorSize, canUnmap: roll(2) === 0, seed, fill }, async (device, leg) => {
    const run = (source) => convert(source, device, { ...options, unwrittenIsZero });
    const served = { bytes: fs.readFileSync(image), etag: '"1"' };
    await (roll(3) === 0 ? withServer(served, ({ origin }) => run(`${origin}/${path.basename(image)}`)) : run(image));
    const expected = Buffer.concat([disk], alignUp(options.size, sectorSize));
    assertSame(fs.readFileSync(device).subarray(0, expected.length), expected);
    if (!unwrittenIsZero) assertSame(leg.subarray(0, expected.length), expected);
    assertSame(leg.subarray(expected.length), Buffer.alloc(CAPACITY - expected.length, OLD));
  });
}

const skip = requireLoopDevices() || requireTools("qemu-img", "qemu-io");

it("writes or zeroes every byte of the disk and none after it, in any order of completion", { skip }, async () => {
  for (const seed of seeds(CASES, { first: 1, tests: 2 }))
    await assert.doesNotReject(
      withTemporaryFolder((folder) => runCase(seed, folder)),
      `FUZZ_SEED=${seed}`,
    );
});

it("replaces all old data under the disk, on whichever thread the writer is", { skip }, async () => {
  for (const seed of seeds(CASES / 4, { first: 1, tests: 2 }))
    await withTemporaryFolder((folder) =>
      withLoopDevice({ size: CAPACITY }, async (device) => {
        const roll = dice(seed);
        const { image, disk, options } = drawImport(roll, folder);
        using _ = inlineLimit(roll(8 * MIB));
        const expected = fs.readFileSync(device).fill(0, 0, options.size);
        expected.set(disk);
        await convert(image, device, { ...options, threads: 1 + roll(3) });
        assert.ok(fs.readFileSync(device).equals(expected), `FUZZ_SEED=${seed}`);
      }),
    );
});

it("zeroes the rest of a raw stream's last sector", { skip }, () =>
  withMirror({ size: 4 * MIB, fill: "random" }, async (device, leg) => {
    const disk = Buffer.alloc(2 * MIB + 1, 0x81);
    await convert(Readable.from([disk]), device, { format: "raw", accept: "SOURCE_ENDS_IN_SECTOR", threads: 1 });
    assertSame(leg.subarray(0, 2 * MIB + 512), Buffer.concat([disk], 2 * MIB + 512));
  }),
);

it("has completed its queued zeros before a checkpoint or more data", { skip }, () =>
  withMirror({ size: 8 * MIB }, async (device, leg) => {
    const target = openTarget(device, { direct: true });
    using _ = { [Symbol.dispose]: () => target.abort() };
    await target.begin(8 * MIB);
    target.zeros.add(2 * MIB, 64 * KIB, true);
    await target.zeros.sync();
    assert.equal(leg[2 * MIB], 0);
  }),
);
