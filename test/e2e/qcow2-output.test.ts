/**
 * QEMU judges what `-O qcow2` writes.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { GIB, KIB, MIB, TIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { openTarget } from "../../importer/targets/open-target.ts";
import { dice } from "../support/builders/mutated-images.ts";
import { noise } from "../support/builders/noise.ts";
import { qemuImg, qemuIo } from "../support/builders/qcow2.ts";
import { pick } from "../support/servers/random-server.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { seeds } from "../support/seeds.ts";

const CASES = 32;
const QCOW2 = { outputFormat: "qcow2" };
const inFolder = (use) => withTemporaryFolder((folder) => use((name) => path.join(folder, name)));
const sizeOf = (file) =>
  JSON.parse(execFileSync("qemu-img", ["info", "--output=json", file], { encoding: "utf8" }))["virtual-size"];

function assertSound(file, source) {
  qemuImg("check", "-f", "qcow2", file);
  qemuImg("compare", "-f", "qcow2", file, source);
  qemuImg("convert", "-O", "qcow2", source, `${file}.peer`);
  const [ours, peers] = [file, `${file}.peer`].map((one) => fs.statSync(one).size);
  assert.ok(ours <= 1.02 * peers + MIB, `${ours} bytes against ${peers}`);
  qemuImg("snapshot", "-c", "first", file);
  qemuIo(file, ["write -P 9 0 70k", "read -P 9 0 70k"]);
  qemuImg("snapshot", "-a", "first", file);
  qemuImg("check", file);
}

async function runCase(seed, at) {
  const roll = dice(seed);
  const size = pick(roll, [9 * MIB, 40 * MIB, 3 * GIB, 100 * GIB, 20 * TIB]) + 512 * roll(999);
  // Places that are 32 GiB apart share a slot of the table cache.
  const places = [0, 511 * MIB, 32 * GIB, 64 * GIB, MIB * roll(Math.floor(size / MIB)), size - 2 * MIB];
  const layers = Array.from({ length: pick(roll, [1, 1, 2, 3]) }, (_, layer) => {
    const parent = layer === 0 ? [] : ["-b", String(layer - 1), "-F", "qcow2"];
    const clusters = pick(roll, size > TIB ? ["64k"] : ["4k", "64k", "1M"]);
    qemuImg("create", "-f", "qcow2", "-o", `cluster_size=${clusters}`, ...parent, at(String(layer)), String(size));
    const writes = Array.from({ length: 1 + roll(40) }, () => {
      const offset = (pick(roll, places) + 512 * roll(8192)) % size;
      const length = Math.min(size - offset, 512 * (1 + roll(pick(roll, [16, 300, 8192]))));
      return `write ${pick(roll, ["-z", "-P 0", `-P ${1 + roll(255)}`, `-P ${1 + roll(255)}`])} ${offset} ${length}`;
    });
    qemuIo(at(String(layer)), writes);
    return at(String(layer));
  });
  const [base, ...overlays] = layers;
  const growth = pick(roll, [0, 0, 512, 5 * TIB]);
  const options = {
    overlays,
    size: `+${growth}`,
    verify: overlays.length === 0,
    direct: roll(2) === 0,
    threads: 1 + roll(3),
    compression: pick(roll, [undefined, "zlib", "zlib", "zstd"]),
  };
  await convert(roll(2) === 0 ? base : fs.createReadStream(base), at("out"), { ...QCOW2, ...options });
  assert.equal(sizeOf(at("out")), size + growth);
  if (size < GIB && growth < GIB) {
    await convert(fs.createReadStream(at("out")), at("again"), { strict: true });
    qemuImg("compare", "-f", "raw", at("again"), layers.at(-1));
  }
  assertSound(at("out"), layers.at(-1));
}

describe("qcow2 output", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  it("is clean, equal, compact and writable for random disks", async () => {
    for (const seed of seeds(CASES, { first: 1 }))
      await assert.doesNotReject(
        inFolder((at) => runCase(seed, at)),
        `FUZZ_SEED=${seed}`,
      );
  });

  it("takes a stream of unknown size, and can itself be read as a stream", () =>
    inFolder(async (at) => {
      const disk = Buffer.alloc(40 * MIB + 512, noise(1, 9999)).fill(0, MIB, 3 * MIB + 7);
      fs.writeFileSync(at("raw"), disk);
      fs.writeFileSync(at("gz"), gzipSync(disk, { level: 1 }));
      const { digest } = await convert(at("gz"), at("out"), { ...QCOW2, verify: true, digest: true });
      assert.equal(digest, createHash("sha256").update(disk).digest("hex"));
      const again = await convert(fs.createReadStream(at("out")), at("again"), { digest: true, strict: true });
      assert.deepEqual([again.digest, again.spilledBytes], [digest, 0]);
      assertSound(at("out"), at("raw"));
      // Its L1 table then needs the place of the first data.
      for (const compression of [undefined, "zlib"]) {
        await convert(at("gz"), at("out"), { ...QCOW2, compression, force: true, size: "20Ti", verify: true });
        assertSound(at("out"), at("raw"));
      }
    }));

  it("gives back the clusters and tables that an overlay zeroes", () =>
    inFolder(async (at) => {
      qemuImg("create", "-f", "qcow2", at("base"), "2G");
      qemuIo(at("base"), ["write -P 1 0 8M", "write -P 2 1G 1M"]);
      qemuImg("create", "-f", "qcow2", "-b", "base", "-F", "qcow2", at("top"));
      qemuIo(at("top"), ["write -z 0 8M"]);
      await convert(at("base"), at("out"), { ...QCOW2, overlays: [at("top")] });
      assert.equal(fs.statSync(at("out")).size, MIB + 5 * 64 * KIB);
      assertSound(at("out"), at("top"));
    }));

  it("counts refcounts that spill into another block", () =>
    inFolder(async (at) => {
      const target = openTarget(at("out"), QCOW2);
      await target.begin(2 * GIB);
      // With the header, the L1 table and four L2 tables, one cluster of the first refcount block is left.
      for (let cluster = 0; cluster < 32_761; cluster++) await target.writer.write(Buffer.of(1), cluster * 64 * KIB);
      await target.finish({ size: 2 * GIB });
      await target.flush();
      target.commit();
      qemuImg("check", at("out"));
    }));

  it("fails verification if its metadata did not reach the file", (t) =>
    inFolder(async (at) => {
      const target = openTarget(at("out"), QCOW2);
      await target.begin(MIB);
      await target.finish({ size: MIB });
      t.mock.method(fs, "fsyncSync", (fd) => fs.writeSync(fd, "x", 64 * KIB));
      await assert.rejects(() => target.flush(true), { code: "TARGET_IO" });
      target.abort();
    }));

  it("leaves nothing after a failure or a refusal, and keeps the file that it would replace", () =>
    inFolder(async (at) => {
      fs.writeFileSync(at("cut"), gzipSync(noise(1, 3 * MIB)).subarray(0, -9));
      fs.writeFileSync(at("out"), "old");
      for (const [options, message] of [
        [{}, /truncated/],
        [{ size: "3Pi" }, /does not fit/],
        [{ reflink: true }, /the option reflink is not supported/],
        [{ preallocate: "falloc" }, /preallocation is not supported/],
      ] as const)
        await assert.rejects(convert(at("cut"), at("out"), { ...QCOW2, force: true, ...options }), { message });
      await assert.rejects(convert("blank:3Pi", at("new"), QCOW2), { code: "TARGET_TOO_SMALL" });
      assert.deepEqual([fs.readdirSync(at(".")), fs.readFileSync(at("out"), "utf8")], [["cut", "out"], "old"]);
    }));

  it("is refused on a device", { skip: requireLoopDevices() }, () =>
    withLoopDevice({ size: MIB }, (device) => assert.rejects(convert("blank:1Mi", device, QCOW2), /is a block device/)),
  );
});
