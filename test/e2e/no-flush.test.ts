/**
 * `convert --no-flush`: which calls it leaves out, what it cannot be combined with, and its dirty pages.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { GIB, MIB } from "../../formats/helpers/bytes.ts";
import { unflushedBytes } from "../../importer/api/defaults.ts";
import { compare, convert } from "../../importer/index.ts";
import { readMachine } from "../../importer/system/machine/machine.ts";
import { noise, withNoiseServer } from "../support/builders/noise.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { startDecant, traceDecant } from "../support/process/start-decant.ts";
import { withFolder, withLoopDevice } from "../support/system/loop-device.ts";
import { requireMemoryCgroups, withMemoryCgroup } from "../support/system/memory-cgroup.ts";
import { requireSlowDisks, withSlowDisk } from "../support/system/slow-disk.ts";
import { fuse } from "../support/system/storage-kinds.ts";
import { requireLoopDevices, requirePtrace } from "../support/tools.ts";

const SYNCS = "fsync,fdatasync,sync_file_range,syncfs";
const isLimited = unflushedBytes(false) !== Infinity;

/** Converts `in` to `out`, and counts the calls that write back or flush. */
async function countSyncs(cwd, args) {
  const { status, stderr, trace } = await traceDecant(SYNCS, ["convert", "--force", ...args, "in", "out"], { cwd });
  assert.equal(status, 0, stderr);
  const counts = {};
  for (const [, call, file] of trace.map((line) => /^\d+\s+(\w+)\(\d+<([^>]*)>/.exec(line) ?? [])) {
    if (call === undefined || !file.startsWith(cwd)) continue;
    const place = file === cwd ? "directory" : file.endsWith(".out.decant-partial") ? "disk" : "temporary";
    counts[`${call} ${place}`] = (counts[`${call} ${place}`] ?? 0) + 1;
  }
  return counts;
}

describe("the sync calls", { skip: requirePtrace() || (isLimited && "needs a process without a memory limit") }, () => {
  it("are left out only with --no-flush", () =>
    withFolder(async (cwd) => {
      fs.writeFileSync(`${cwd}/in`, noise(0, 80 * MIB));
      const flushed = await countSyncs(cwd, ["-t", "unsafe"]);
      assert.deepEqual([flushed["fsync disk"], flushed["fsync directory"]], [2, 1]);
      assert.ok(flushed["sync_file_range disk"] > 1, JSON.stringify(flushed));
      for (const format of ["raw", "qcow2"]) {
        assert.deepEqual(await countSyncs(cwd, ["--no-flush", "-O", format]), {});
        assert.equal((await compare(`${cwd}/in`, `${cwd}/out`)).equal, true);
      }
    }));

  it("stay for a temporary file that is read back", () =>
    withFolder(async (cwd) => {
      // The last cluster is incomplete, so it waits in a temporary file until it is compressed.
      fs.writeFileSync(`${cwd}/in`, noise(0, MIB + 4096));
      const counts = await countSyncs(cwd, ["--no-flush", "-c", "-O", "qcow2"]);
      assert.ok(counts["fdatasync temporary"] > 0, JSON.stringify(counts));
      assert.deepEqual(
        Object.keys(counts).filter((key) => !key.endsWith("temporary")),
        [],
      );
    }));
});

const overQuota = fuse("quota");

it("an error at close leaves the old disk, with and without a flush", { skip: overQuota.skip }, () =>
  overQuota.use(async ({ volume, file }) => {
    const [stored, source] = [`${volume}/../files/file`, `${volume}/../in`];
    fs.writeFileSync(stored, "the old disk");
    fs.writeFileSync(source, noise(0, MIB));
    for (const args of [[], ["--no-flush"], ["--no-flush", "-O", "qcow2"]]) {
      const { status, stderr } = await runDecant(["convert", "--force", ...args, source, file]);
      assert.deepEqual(
        [status, /quota exceeded/.test(stderr), fs.readFileSync(stored, "utf8")],
        [4, true, "the old disk"],
        stderr,
      );
    }
  }),
);

describe("--no-flush is refused", () => {
  it("with an option that needs the data on the storage", async () => {
    for (const other of ["--direct", "--verify", "--resume", "-tnone"]) {
      const { status, stderr } = await runDecant(["convert", "--no-flush", other, "blank:1Mi", "null:"]);
      assert.deepEqual([status, /--no-flush and --\w+ are mutually exclusive/.test(stderr)], [2, true], stderr);
    }
    await assert.rejects(convert("blank:1Mi", "null:", { flush: false, verify: true }), /the option flush: false and/);
  });

  it("by the worker", async () => {
    const { status, stderr } = await runDecant(["import", "--standalone", "--no-flush", "blank:1Mi"]);
    assert.deepEqual([status, /unknown option .*--no-flush/.test(stderr)], [2, true], stderr);
  });

  it("for a device, which stays unchanged", { skip: requireLoopDevices() }, () =>
    withLoopDevice({ size: 4 * MIB }, async (path) => {
      const before = fs.readFileSync(path);
      await assert.rejects(convert("blank:1Mi", path, { flush: false }), { code: "USAGE", message: /only to a file/ });
      assert.ok(fs.readFileSync(path).equals(before));
    }),
  );
});

describe("the dirty pages of --no-flush", () => {
  it("are left to the kernel without a memory limit, and get a quarter of the free memory under one", () => {
    const machine = { ...readMachine(), totalMemory: 16 * GIB, ownMemoryLimit: 16 * GIB, freeMemory: 4 * GIB };
    const bytes = (limits, isOneOfSeveral = false) =>
      unflushedBytes(isOneOfSeveral, { ...machine, hardMemoryLimit: Infinity, ...limits }) / MIB;
    assert.deepEqual(
      [
        bytes({}),
        bytes({ ownMemoryLimit: 4 * GIB }),
        bytes({ hardMemoryLimit: 4 * GIB }),
        bytes({ hardMemoryLimit: 4 * GIB }, true),
        bytes({ ownMemoryLimit: 256 * MIB, freeMemory: 200 * MIB }),
      ],
      [Infinity, 1024 - 192, 1024 - 192, 0, 0],
    );
  });

  it("stay within that in a cgroup, on a slow disk", { skip: requireSlowDisks() || requireMemoryCgroups() }, () =>
    withFolder((folder) =>
      withSlowDisk(folder, { size: GIB, rate: 40e6 }, (cwd) =>
        withMemoryCgroup(1200 * MIB, (group) =>
          withNoiseServer(640 * MIB, async (url) => {
            let dirty = 0;
            using _ = setInterval(() => (dirty = Math.max(dirty, group.dirty())), 50);
            const args = ["convert", "--no-flush", url, "disk.raw"];
            const { status, stderr } = await startDecant(args, { cwd, under: group.under, maxMs: 180_000 }).ended;
            assert.deepEqual([status, group.kills()], [0, 0], stderr);
            assert.ok(dirty > 0 && dirty <= 300 * MIB, `${dirty} bytes were dirty`);
          }),
        ),
      ),
    ),
  );
});
