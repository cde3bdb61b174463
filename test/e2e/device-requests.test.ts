/**
 * What an import asks of a device, by the kernel's counts. A loop device on ramfs has no zeroing command, like thin LVM.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomFillSync } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { loadKernel } from "../../importer/system/kernel.ts";
import { assertSame } from "../suites/target.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withLoopDevice, withRamfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { writeInline } from "../support/system/inline-writes.ts";

const MIB = 1024 * 1024;
const SIZE = 64 * MIB;
const [ISLAND, ISLANDS] = [64 * 1024, 192];
/** A page for each MiB records how far the device was written. */
const RECORDS = (SIZE / MIB + 1) * 4096;
/** The data, and the disk's first and last MiB, which are zeroed first. */
const THIN = ISLANDS * ISLAND + 3 * MIB + RECORDS;
/** Every byte, the first and last MiB again, and the first page twice more at the start and at the commit. */
const ONCE = SIZE + 2 * MIB + 4 * 4096 + RECORDS;

describe(
  "an image with many holes",
  { skip: requireLoopDevices() || requireTools("qemu-img", "qemu-io", "gzip") },
  () => {
    const disk = Buffer.alloc(SIZE);
    let folder;
    before(() => {
      for (let island = 0; island < ISLANDS; island++) randomFillSync(disk, 4 * island * ISLAND, ISLAND);
      disk.fill(1, 0, 512);
      folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-holes-"));
      fs.writeFileSync(path.join(folder, "raw"), disk);
      execFileSync("sh", ["-ec", "qemu-img convert -f raw -O qcow2 raw qcow2; gzip -1k raw qcow2"], { cwd: folder });
    });
    after(() => fs.rmSync(folder, { recursive: true }));

    /** Checks the disk. @returns the bytes that the device has read and written */
    async function importTo(deviceOptions, source, { expected = disk, ...options } = {}) {
      return await withLoopDevice({ size: SIZE, ...deviceOptions }, async (device, backing) => {
        const counts = () =>
          fs
            .readFileSync(`/sys/block/${path.basename(device)}/stat`, "latin1")
            .trim()
            .split(/ +/);
        const start = counts();
        const file = path.join(folder, source.replace("remote ", ""));
        const run = async (name) => await convert(name, device, { threads: 1, ...options });
        const { notes } = await (source.startsWith("remote")
          ? withServer({ bytes: fs.readFileSync(file), etag: '"1"' }, ({ origin }) => run(origin))
          : run(file));
        const change = counts().map((count, at) => (count - start[at]) * 512);
        assertSame(fs.readFileSync(backing), expected);
        return {
          read: change[2],
          written: change[6],
          note: notes.find(({ code }) => code === "ZEROS_WRITTEN")?.message,
        };
      });
    }

    const withoutCommand = (fill, source, options) =>
      withRamfs((ramfs) => importTo({ fill, folder: ramfs }, source, options));

    for (const [source, options] of [
      ["qcow2"],
      ["qcow2", { direct: true }],
      ["remote raw"],
      ["qcow2.gz"],
      ["raw.gz", { direct: true }],
    ] as const) {
      const what = `${source}${options ? " with --direct" : ""}`;

      const declared = { ...options, unwrittenIsZero: true };

      it(`writes a new volume once, and says so in a note: ${what}`, async () => {
        const { written, note } = await withoutCommand("zeros", source, { ...options, strict: true });
        assert.ok(written >= SIZE && written <= ONCE, `${written} bytes written`);
        assert.match(note, /^filled 51 MiB.* If .*zeroing on, the option unwrittenIsZero /);
      });

      it(`keeps a declared volume thin: ${what}`, async () => {
        const { written, note } = await withoutCommand("zeros", source, declared);
        assert.equal(note, undefined);
        assert.ok(written <= THIN, `${written} bytes written`);
      });

      it(`writes a declared but used device once, and hardly reads it: ${what}`, async () => {
        const { read, written, note } = await withoutCommand("random", source, declared);
        assert.match(note, /because they held data; only a new/);
        assert.ok(written <= ONCE && read <= 16 * MIB, `${written} bytes written, ${read} read`);
      });

      it(`does not send a zeroing command for each: ${what}`, async (t) => {
        t.mock.method(performance, "now", () => 0);
        writeInline(t);
        const { mock } = t.mock.method(loadKernel(), "fallocate");
        await importTo({}, source, options);
        // The first command is a probe, and the next ones start short.
        // A raw stream has no size at first: one call for each 9 MiB with short holes, and one for the rest.
        assert.equal(mock.callCount(), source === "raw.gz" ? 9 : 4);
      });
    }

    for (const fill of ["zeros", "random"]) {
      it(`applies an overlay's zeros to a device of ${fill}, and does not take the base for old content`, async () => {
        const script = "qemu-img create -qf qcow2 -b qcow2 -F qcow2 trimmed; qemu-io -c 'write -z 47M 10M' trimmed";
        execFileSync("sh", ["-ec", script], { cwd: folder });
        const options = { overlays: [path.join(folder, "trimmed")], expected: Buffer.from(disk).fill(0, 47 * MIB) };
        const { written } = await withoutCommand(fill, "qcow2", { ...options, unwrittenIsZero: true });
        assert.equal(written <= THIN + 4 * ISLAND, fill === "zeros", `${written} bytes written`);
      });
    }

    it("names the declaration if the zeros fill the pool", async (t) => {
      writeInline(t);
      t.mock.method(loadKernel(), "blockZeroOut", () => "ENOSPC");
      await assert.rejects(withoutCommand("zeros", "qcow2"), {
        code: "TARGET_NO_SPACE",
        remedy: /the option unwrittenIsZero/,
      });
    });

    it("writes everything once with preallocation", async () => {
      const { written } = await withoutCommand("zeros", "qcow2.gz", { preallocate: "full", unwrittenIsZero: true });
      assert.ok(written >= SIZE && written <= ONCE, `${written} bytes written`);
    });
  },
);
