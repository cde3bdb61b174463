/**
 * What empty space costs on a device, and how progress shows it.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { GIB, MIB } from "../../formats/helpers/bytes.ts";
import { reportableThroughput, throughputText } from "../../importer/contract/throughput.ts";
import { convert } from "../../importer/index.ts";
import { loadKernel } from "../../importer/system/kernel.ts";
import { noise } from "../support/builders/noise.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withLoopDevice, withRamfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { writeInline } from "../support/system/inline-writes.ts";

const IMAGES = `
  cp data small; truncate -s 64M small; gzip -1k small data; : > empty
  qemu-img convert -f raw -O qcow2 small small.qcow2; gzip -1k small.qcow2
  qemu-img create -qf qcow2 -b small.qcow2 -F qcow2 unchanged.qcow2
  cp small.qcow2 large.qcow2; qemu-img resize -q large.qcow2 32G
  qemu-img create -qf qcow2 -o cluster_size=2M -b large.qcow2 -F qcow2 wiped.qcow2
  seq -f 'write -qz %gG 1G' 0 31 | qemu-io -t unsafe wiped.qcow2
  head -c 128M /dev/zero | zstd -q > zeros.zst
  zstd -qc data | cat - $(yes zeros.zst | head -n 255) > large.zst
  touch -d yesterday *`;

describe("empty space", { skip: requireLoopDevices() || requireTools("qemu-img", "qemu-io", "gzip", "zstd") }, () => {
  let folder;
  const at = (name: string): string => (name.includes(":") ? name : path.join(folder, name));
  before(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-empty-"));
    fs.writeFileSync(at("data"), noise(0, 2 * MIB));
    execFileSync("sh", ["-ec", IMAGES], { cwd: folder });
  });
  after(() => fs.rmSync(folder, { recursive: true }));

  for (const [title, source, expected, { overlays = [], ...options } = {}] of [
    ["a qcow2", "large.qcow2", "data"],
    ["a raw stream", "large.zst", "data"],
    ["a grown stream", "data.gz", "data", { size: "32Gi" }],
    ["a blank disk", "blank:32Gi", "empty"],
    ["an overlay of zeros", "large.qcow2", "empty", { overlays: ["wiped.qcow2"] }],
    ["a preallocated disk", "large.qcow2", "data", { preallocate: "falloc" }],
  ] as const) {
    it(`takes at most 100 commands for 32 GiB on a fast device: ${title}`, (t) =>
      withLoopDevice({ size: 32 * GIB, fill: "zeros" }, async (device, backing) => {
        const fd = fs.openSync(backing, "r+");
        for (let offset = 0; offset < 32 * GIB; offset += 255 * MIB) fs.writeSync(fd, "old data", offset);
        fs.closeSync(fd);
        t.mock.method(performance, "now", () => 0);
        const kernel = loadKernel();
        const fallocate = kernel.fallocate.bind(kernel);
        // Always punch, or preallocation would take 32 GiB of the machine's disk.
        writeInline(t);
        const { mock } = t.mock.method(kernel, "fallocate", (to, _, ...range) => fallocate(to, "punch-hole", ...range));
        await convert(at(source), device, { threads: 1, overlays: overlays.map(at), ...options });
        assert.ok(mock.callCount() <= 100, `${mock.callCount()} commands`);
        execFileSync("qemu-img", ["compare", "-q", "-f", "raw", "-F", "raw", at(expected), backing]);
      }));
  }

  it("zeroes a raw stream of a stated length at once, and nothing past its end", (t) =>
    withLoopDevice({ size: 48 * MIB }, async (device, backing) => {
      const bytes = Buffer.alloc(40 * MIB + 512);
      for (let offset = 0; offset < 40 * MIB; offset += 2 * MIB) noise(offset, MIB).copy(bytes, offset);
      const expected = fs.readFileSync(backing).fill(bytes, 0, bytes.length);
      t.mock.method(performance, "now", () => 0);
      writeInline(t);
      const { mock } = t.mock.method(loadKernel(), "fallocate");
      // A checksum makes the download a stream.
      const checksum = `sha256:${hash("sha256", bytes)}`;
      await withServer({ bytes, etag: '"1"' }, ({ origin }) => convert(origin, device, { threads: 1, checksum }));
      assert.ok(mock.callCount() <= 4, `${mock.callCount()} commands`);
      assert.ok(fs.readFileSync(backing).equals(expected));
    }));

  /** Samples the progress at every turn of the event loop, instead of by time. */
  async function watch(t, source, target, options = {}) {
    t.mock.timers.enable({ apis: ["setInterval"] });
    const seen = [];
    let turn = setImmediate(function sample() {
      t.mock.timers.tick(100);
      turn = setImmediate(sample);
    });
    const onProgress = (one) => one.total > 0 && seen.push({ ...one, share: one.done / one.total });
    const result = await convert(at(source), target, { threads: 1, onProgress, ...options }).finally(() =>
      clearImmediate(turn),
    );
    assert.equal(seen.at(-1).share, 1);
    return { result, seen };
  }

  function assertMovesWhileZeroing(seen): void {
    const shares = seen.filter(({ phase }) => phase === "Resize").map(({ share }) => share);
    assert.deepEqual(
      shares,
      shares.toSorted((a, b) => a - b),
    );
    assert.ok(shares[0] < 0.1 && shares.some((share) => share > 0.2 && share < 0.9), shares.join());
  }

  for (const [title, source, { overlays = [], ...options } = {}] of [
    ["a qcow2", "small.qcow2"],
    ["a streamed qcow2", "small.qcow2.gz"],
    ["a raw stream", "small.gz"],
    ["a grown stream", "data.gz", { size: "64Mi" }],
    ["a blank disk", "blank:64Mi"],
    ["a chain", "small.qcow2", { overlays: ["unchanged.qcow2"] }],
    ["holes that are only read", "small.qcow2", { unwrittenIsZero: true }],
  ] as const) {
    it(`counts in the progress and rate of a device without a zeroing command: ${title}`, (t) =>
      withRamfs((ramfs) =>
        withLoopDevice({ size: 64 * MIB, fill: "zeros", folder: ramfs }, async (device) => {
          const { result, seen } = await watch(t, source, device, { overlays: overlays.map(at), ...options });
          assertMovesWhileZeroing(seen);
          // The worker's metric never decreases, so the share must not rise early if the disk's size is known.
          const early = seen.filter(({ phase }) => phase !== "Resize" && phase !== "Complete");
          if (source !== "small.gz")
            assert.deepEqual(
              early.filter(({ share }) => share > 0.1),
              [],
            );
          assert.ok(result.bytesWritten <= 2 * MIB);
          const text = throughputText(reportableThroughput({ ...result, seconds: 10 }), "command");
          assert.match(text, options.unwrittenIsZero ? /wrote 0\.21 MB/ : /wrote 6\.[67] MB/);
        }),
      ));
  }

  it("counts in the progress of a file that is filled with zeros", async (t) => {
    assertMovesWhileZeroing((await watch(t, "small.qcow2", at("filled"), { preallocate: "full" })).seen);
  });

  for (const preallocate of ["off", "full"]) {
    it(`does not count in the progress or rate of a fast device: preallocation ${preallocate}`, (t) =>
      withLoopDevice({ size: 64 * MIB, fill: "zeros" }, async (device) => {
        t.mock.method(performance, "now", () => 0);
        const { result, seen } = await watch(t, "small.qcow2", device, { preallocate });
        assert.deepEqual([seen.at(-1).total, result.bytesFilled], [2 * MIB, undefined]);
      }));
  }

  it("does not count in the progress of a raw stream to a fast device", (t) =>
    withLoopDevice({ size: 64 * MIB, fill: "zeros" }, async (device) => {
      t.mock.method(performance, "now", () => 0);
      const { seen } = await watch(t, "small.gz", device);
      assert.deepEqual(new Set(seen.map(({ total }) => total)), new Set([fs.statSync(at("small.gz")).size]));
    }));
});
