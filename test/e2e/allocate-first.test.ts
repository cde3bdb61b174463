/**
 * With `--no-flush` on ext4, a large write is preceded by an allocation of its range.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { alignDown, KIB, MIB } from "../../formats/helpers/bytes.ts";
import { noise } from "../support/builders/noise.ts";
import { traceDecant } from "../support/process/start-decant.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { STORAGE_KINDS } from "../support/system/storage-kinds.ts";
import { requireLoopDevices, requirePtrace, requireTools } from "../support/tools.ts";
import { threadLog } from "../support/process/thread-log.ts";

const { ext4, tmpfs } = STORAGE_KINDS;

/** Data, stored zeros, data, zeros with one short piece of data, and data. */
const DISK = Buffer.alloc(32 * MIB);
for (const [start, end] of [
  [0, 8],
  [12, 16],
  [20, 20.5],
  [26, 32],
])
  DISK.set(noise(start, (end - start) * MIB), start * MIB);
// qemu-img compresses only clusters that get smaller.
DISK.fill(1, 0, MIB);

/** Converts the disk, stored as qemu-img's `options` say. Returns the allocated ranges in MiB, and the outcome. */
function withImage(options, use, env?) {
  return withFolder((cwd) => {
    fs.writeFileSync(`${cwd}/disk`, DISK);
    execSync(`qemu-img convert -O qcow2 ${options} disk in; touch -d yesterday in`, { cwd });
    return use(async (file, ...args) => {
      if (!args.includes("--force")) fs.rmSync(file, { force: true });
      const { status, stderr, trace } = await traceDecant("fallocate", ["convert", "-q", ...args, "in", file], {
        cwd,
        env,
      });
      const calls = trace.flatMap((line) => [...line.matchAll(/FALLOC_FL_KEEP_SIZE, (\d+), (\d+)/g)]);
      const ranges = calls.map(([, offset, length]) => [offset / MIB, length / MIB]);
      if (status !== 0)
        return { ranges, outcome: [status, stderr.replace(/write \d+ bytes at \d+/, "write"), fs.existsSync(file)] };
      assert.ok(fs.readFileSync(file).equals(DISK));
      // Rounding leaves out the block of an extent tree, which depends on where the free space lies.
      return { ranges, outcome: [status, alignDown(fs.statSync(file).blocks * 512, 16 * KIB)] };
    });
  });
}

describe(
  "allocating before a write",
  { skip: requireLoopDevices() || requirePtrace() || requireTools("qemu-img") || ext4.skip },
  () => {
    it("covers only large writes of data, only with --no-flush, and leaves the same file", () =>
      ext4.use(({ file }) =>
        withImage("-S 0", async (run) => {
          const [usual, unflushed] = [await run(file), await run(file, "--no-flush")];
          assert.deepEqual(usual.ranges, []);
          assert.deepEqual(
            unflushed.ranges,
            [0, 2, 4, 6, 12, 14, 26, 28, 30].map((offset) => [offset, 2]),
          );
          assert.deepEqual(
            [usual.outcome, unflushed.outcome],
            [
              [0, 18.5 * MIB],
              [0, 18.5 * MIB],
            ],
          );
          assert.deepEqual((await run(file, "--no-flush", "--file-order")).ranges, []);
        }),
      ));

    it("is not done when a file is replaced, so that ext4 starts to write the new one at the rename", () =>
      ext4.use(({ file }) =>
        withImage("", async (run) => {
          assert.notDeepEqual((await run(file, "--no-flush", "--force")).ranges, []);
          assert.deepEqual((await run(file, "--no-flush", "--force")).ranges, []);
        }),
      ));

    it("is done with any number of decoding threads, since one thread writes", async (context) => {
      const { env, started } = threadLog(context);
      await ext4.use(({ file }) =>
        withImage(
          "-c -o cluster_size=2M",
          async (run) => {
            for (const threads of ["1", "2"])
              assert.deepEqual((await run(file, "--no-flush", "--threads", threads)).ranges[0], [0, 2]);
          },
          env,
        ),
      );
      assert.equal(started(), 1 + 2);
    });

    it("is not done on another filesystem", () =>
      tmpfs.use(({ file }) =>
        withImage("", async (run) => assert.deepEqual((await run(file, "--no-flush")).ranges, [])),
      ));

    it("leaves the error of a full filesystem to the write", () =>
      ext4.use(({ file, volume }) =>
        withImage("", async (run) => {
          execSync("fallocate -l 5M room; fallocate -l 1G padding || rm room; sync -f .", {
            cwd: volume,
            stdio: "ignore",
          });
          const [usual, unflushed] = [await run(file), await run(file, "--no-flush")];
          assert.match(usual.outcome[1], /cannot write to \S+: no space left/);
          assert.notDeepEqual(unflushed.ranges, []);
          assert.deepEqual(unflushed.outcome, usual.outcome);
        }),
      ));

    it("ends after the first refusal", () =>
      ext4.use(({ file, volume }) =>
        withImage("", async (run) => {
          // ext4 cannot allocate for a file without extents.
          execSync(
            "DEVICE=$(findmnt -no SOURCE volume); umount volume; mke2fs -Fq -t ext3 -b 4096 $DEVICE; mount $DEVICE volume",
            { cwd: `${volume}/..` },
          );
          const { ranges, outcome } = await run(file, "--no-flush");
          assert.deepEqual([ranges, outcome[0]], [[[0, 2]], 0]);
        }),
      ));
  },
);
