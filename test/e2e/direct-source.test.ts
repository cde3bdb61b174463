/**
 * -T none. A loop device stands for shared storage: writing to the file behind it is what another host would do.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { readSomeInBackground } from "../../importer/io/read-descriptor.ts";
import { DeviceReader } from "../../importer/targets/device/read-back.ts";
import { encodeVolume } from "../../importer/worker/clone/send-volume.ts";
import { dataOn } from "../../importer/worker/volume/used-volume.ts";
import { noise } from "../support/builders/noise.ts";
import { buildOvf } from "../support/builders/ova.ts";
import { startDecant } from "../support/process/start-decant.ts";
import { withExt4, withFolder, withLoopDevice, withRamfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";

/** Large enough for worker threads even when compressed, and not a whole number of pages. */
const DISK = Buffer.from(noise(1, 12 * MIB + 512).map((byte) => byte & 0xbf));

/** The device holds DISK, and its cache other data. */
const withStaleDevice = (use) =>
  withLoopDevice({ size: DISK.length }, async (device, storage) => {
    await using held = await fs.promises.open(device);
    await held.read(Buffer.alloc(DISK.length), { position: 0 });
    fs.writeFileSync(storage, DISK, { flag: "r+" });
    await withFolder((cwd) => use(device, cwd, held.fd));
  });

describe("-T none", { skip: requireLoopDevices() || requireTools("qemu-img", "mke2fs", "gzip", "tar") }, () => {
  for (const mode of ["none", "off", "directsync"]) {
    it(`converts and compares what the storage holds, as -T ${mode}`, () =>
      withStaleDevice(async (device, cwd) => {
        for (const command of [["convert", "--verify", "--strict"], ["compare"]]) {
          const { status, stderr } = await startDecant([...command, "-T", mode, device, "out"], { cwd }).ended;
          assert.equal(status, 0, stderr);
        }
        assert.ok(fs.readFileSync(`${cwd}/out`).equals(DISK));
      }));
  }

  it("is how a worker finds data on its volume, up to the last byte of the first MiB", () =>
    withLoopDevice({ size: 2 * MIB }, (device, storage) => {
      fs.writeFileSync(storage, Buffer.alloc(MIB).fill(1, MIB - 1), { flag: "r+" });
      assert.match(dataOn(device).found, /data of unknown origin/);
    }));

  it("needs under 5 MiB of buffers for any number of unaligned reads", (test) =>
    withStaleDevice(async (_, __, fd) => {
      const copy = test.mock.method(Buffer.prototype, "copy");
      const read = () => readSomeInBackground({ fd, direct: true }, new Uint8Array(512), 512);
      await Promise.all(Array.from({ length: 100 }, read));
      const bytes = [...new Set(copy.mock.calls.map((call) => call.this))].reduce((sum, one) => sum + one.length, 0);
      assert.ok(bytes > 0 && bytes < 5 * MIB, String(bytes));
    }));

  it("is how a clone's sender reads a device, without a copy in memory", (test) =>
    withStaleDevice(async (device, cwd) => {
      fs.writeFileSync(`${cwd}/disk.img`, DISK);
      const sent = async (volume) => {
        const hash = createHash("md5");
        for await (const batch of encodeVolume(volume, "disk")) for (const bytes of batch) hash.update(bytes);
        return hash.digest("hex");
      };
      const expected = await sent(cwd);
      const copy = test.mock.method(Buffer.prototype, "copy");
      assert.equal(await sent(device), expected);
      assert.ok(copy.mock.calls.reduce((bytes, { result }) => bytes + result, 0) < MIB);
    }));

  for (const isRefused of [false, true]) {
    it(`is how a device is read back${isRefused ? ", unless O_DIRECT is refused" : ""}`, (test) =>
      withStaleDevice(async (_, __, fd) => {
        const cached = fs.readFileSync(`/proc/self/fd/${fd}`);
        const refuse = () => assert.fail(Object.assign(new Error("refused"), { code: "EINVAL" }));
        if (isRefused) test.mock.method(fs, "openSync", refuse, { times: 1 });
        const pieces = await Array.fromAsync(new DeviceReader("x", { fd }).range([0, DISK.length]), ({ bytes }) =>
          Buffer.from(bytes),
        );
        assert.ok(Buffer.concat(pieces).equals(isRefused ? cached : DISK));
      }));
  }

  it("drops the cache of standard input", () =>
    withStaleDevice(async (_, cwd, stdin) => {
      const { stderr } = await startDecant(["convert", "-T", "none", "-", "out"], { cwd, stdin }).ended;
      assert.match(stderr, /note: standard input cannot be read with O_DIRECT, so its cached pages were dropped/);
      assert.ok(fs.readFileSync(`${cwd}/out`).equals(DISK));
    }));

  it("converts from a filesystem without O_DIRECT, with a note", () =>
    withRamfs(async (folder) => {
      fs.writeFileSync(`${folder}/disk`, DISK);
      const { notes } = await convert(`${folder}/disk`, `${folder}/out`, { directSource: true, strict: true });
      assert.deepEqual(notes.map(({ code }) => code).sort(), ["RAW_UNRECOGNISED", "SOURCE_NOT_DIRECT"]);
      assert.ok(fs.readFileSync(`${folder}/out`).equals(DISK));
    }));

  it("reads every kind of local source from the storage, although it is cached", () =>
    withExt4(160 * MIB, (cwd, device) =>
      withFolder(async (folder) => {
        fs.writeFileSync(`${cwd}/disk.raw`, DISK);
        fs.writeFileSync(
          `${cwd}/vm.ovf`,
          buildOvf({ disks: [{ name: "disk.raw", content: DISK, capacity: DISK.length }] }),
        );
        execSync(
          `set -e; qemu-img convert -c -O qcow2 disk.raw base.qcow2; qemu-img create -f qcow2 -b base.qcow2 -F qcow2 top.qcow2
          truncate -r disk.raw empty.raw; qemu-img convert -O qcow2 -B empty.raw -F raw disk.raw full.qcow2
          gzip -1k disk.raw; tar cf disk.tar disk.raw; split -d -b 5000001 disk.raw piece.; touch -d 2020-01-01 *`,
          { cwd },
        );
        const bytesRead = () =>
          512 *
          Number(
            fs
              .readFileSync(`${device.replace("dev", "sys/block")}/stat`, "utf8")
              .trim()
              .split(/ +/)[2],
          );
        for (const [name, options] of Object.entries({
          "disk.raw": { verify: true },
          "base.qcow2": { threads: 2 },
          "top.qcow2": { follow: true, threads: 2 },
          "empty.raw": { overlays: [`${cwd}/full.qcow2`] },
          "disk.raw.gz": {},
          "disk.tar": {},
          "piece.00": { join: true },
          "vm.ovf": { follow: true },
        })) {
          const before = bytesRead();
          await convert(`${cwd}/${name}`, `${folder}/out`, { ...options, directSource: true, force: true });
          assert.ok(fs.readFileSync(`${folder}/out`).equals(DISK), name);
          assert.ok(bytesRead() - before > (options.verify ? 20 : 10) * MIB, name);
        }
      }),
    ));
});
