/** The job pool, inline and with worker threads. Also covers decant-thread.ts. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32, deflateRawSync } from "node:zlib";
import { FormatError } from "../../../../formats/errors.ts";
import type { JobPool } from "../../../../importer/engine/threads/job-pool.ts";
import { Interrupted, SourceError, TargetError } from "../../../../importer/errors.ts";
import { baseDisk } from "../../../support/builders/base-disk.ts";
import {
  localJob,
  plain,
  openJobPool,
  withJobFiles,
  type JobFiles,
  type JobFilesOptions,
} from "../../../support/drivers/job-files.ts";
import { until } from "../../../support/process/start-decant.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const disk = baseDisk(4 * MIB).map((byte) => byte | 1);

async function withPool(
  image: Uint8Array,
  threads: number,
  body: (pool: JobPool, places: JobFiles) => Promise<void>,
  options: JobFilesOptions = {},
): Promise<void> {
  await withJobFiles(image, options, async (places) => {
    const pool = openJobPool(places.spec, threads);
    try {
      await body(pool, places);
    } finally {
      await pool.close();
    }
  });
}

/** A job that copies [offset, offset + length) of the file to the same offset. */
function copy(offset: number, length: number, image: Uint8Array = disk) {
  return localJob(new Uint8Array(image.subarray(offset, offset + length)), plain(offset, length, 0));
}

for (const threads of [1, 2]) {
  describe(`job pool (threads: ${threads})`, () => {
    it("runs every job, calls each callback and sums the counters", async () => {
      await withPool(disk, threads, async (pool, { target }) => {
        const done: number[] = [];
        for (let i = 0; i < 64; i++) await pool.submit(copy(i * 64 * KIB, 64 * KIB), () => void done.push(i));
        await pool.drain();
        assert.deepEqual(
          done.sort((a, b) => a - b),
          Array.from({ length: 64 }, (_, i) => i),
        );
        assert.ok(target().equals(disk));
        assert.equal(pool.counters.bytesWritten, disk.length);
        assert.equal(pool.counters.writes, 64);
        assert.equal(await pool.waitForJob(), false);
      });
    });

    it("runs jobs whose input is the slab or their own bytes", async () => {
      const slab = new SharedArrayBuffer(MIB);
      new Uint8Array(slab).set(disk.subarray(0, MIB));
      const use = async (pool: JobPool, { target }: JobFiles): Promise<void> => {
        await pool.submit(localJob(new Uint8Array(slab), plain(0, 64 * KIB, 512)));
        const bytes = Uint8Array.from(disk.subarray(MIB, MIB + 64 * KIB));
        await pool.submit({ ...localJob(bytes, plain(64 * KIB, 64 * KIB, 0)), bytes });
        await pool.drain();
        assert.ok(
          target()
            .subarray(0, 64 * KIB)
            .equals(disk.subarray(512, 512 + 64 * KIB)),
        );
        assert.ok(
          target()
            .subarray(64 * KIB)
            .equals(disk.subarray(MIB, MIB + 64 * KIB)),
        );
      };
      await withPool(disk, threads, use);
    });

    it("reports a job's zero ranges", async () => {
      const found: number[] = [];
      const use = async (pool: JobPool): Promise<void> => {
        await pool.submit(copy(0, MIB, Buffer.alloc(MIB)), ({ zeroRanges }) => void found.push(...zeroRanges));
        await pool.drain();
      };
      await withPool(Buffer.alloc(MIB), threads, use, { startsZeroed: false });
      assert.deepEqual(found, [0, MIB]);
    });

    it("stops at the first error, which keeps its class, code, context and cause", async () => {
      await withPool(disk, threads, async (pool) => {
        const stored = { encoding: "zlib", offset: 0, length: 4096, decodedLength: 64 * KIB, skip: 0 } as const;
        const damaged = localJob(disk, { offset: 5 * MIB, length: 64 * KIB, stored });
        const isTheFirst = (error: unknown): boolean => {
          assert.ok(error instanceof FormatError, String(error));
          assert.equal(error.code, "FORMAT_CORRUPT");
          assert.deepEqual(error.context, { offset: 5 * MIB, hostOffset: 0 });
          assert.ok(error.cause instanceof FormatError);
          return true;
        };
        await assert.rejects(async () => {
          await pool.submit(damaged);
          await pool.drain();
        }, isTheFirst);
        const beyond = localJob(disk, plain(0, 512, disk.length));
        await assert.rejects(pool.submit(beyond), isTheFirst);
        await assert.rejects(pool.drain(), isTheFirst);
        await assert.rejects(pool.waitForJob(), isTheFirst);
      });
    });

    it("fails if a job's callback throws", async () => {
      await withPool(disk, threads, async (pool) => {
        const failure = new SourceError("SOURCE_UNAVAILABLE", "no more");
        await assert.rejects(async () => {
          await pool.submit(copy(0, 512), () => {
            throw failure;
          });
          await pool.drain();
        }, failure);
      });
    });

    it("rejects jobs after close, and may be closed twice", async () => {
      await withPool(disk, threads, async (pool) => {
        await pool.close();
        await assert.rejects(pool.submit(copy(0, 512)), Interrupted);
      });
    });
  });
}

/** `count` clusters of 64 KiB, which all decode from the same bytes. */
function clusters(count: number, encoding = "deflate") {
  const image = Buffer.concat([deflateRawSync(disk.subarray(0, 64 * KIB))], MIB);
  const stored = { encoding, offset: 0, length: 65 * KIB, decodedLength: 64 * KIB, skip: 0 };
  return localJob(
    image,
    ...Array.from({ length: count }, (_, i) => ({ offset: i * 64 * KIB, length: 64 * KIB, stored })),
  );
}

describe("job pool", () => {
  it("adds the planned threads for the first job that needs decompressing", () =>
    withPool(disk, 3, async (pool) => {
      const threads = [];
      for (const job of [copy(0, 512), clusters(1, "vhd-block"), clusters(1)]) {
        await pool.submit(job);
        await pool.drain();
        threads.push(pool.threads);
      }
      assert.deepEqual(threads, [1, 1, 3]);
    }));

  it("writes a long job in parts and in order, and gives it one result", () =>
    withJobFiles(disk, {}, async ({ spec }) => {
      const offsets = [];
      const put = async (pieces) => (offsets.push(pieces.map(({ offset }) => offset / MIB)), {});
      const [pool, results] = [openJobPool(spec, 3, {}, put), []];
      await pool.submit({ ...clusters(40), needsCrc: true }, (result) => void results.push(result));
      await pool.drain().finally(() => pool.close());
      assert.deepEqual(offsets, [[0, 0.5], [1, 1.5], [2]]);
      const decoded = Buffer.alloc(40 * 64 * KIB, disk.subarray(0, 64 * KIB));
      assert.deepEqual(results, [{ zeroRanges: [], crc: crc32(decoded) }]);
    }));

  for (const [what, [job, most]] of Object.entries({
    "the planned plain jobs": [() => copy(0, 4 * KIB), 4],
    "the planned parts with slots": [() => clusters(1), 6],
  }))
    it(`keeps at most ${what} under way`, () =>
      withJobFiles(disk, {}, async ({ spec }) => {
        const pool = openJobPool(spec, 2, {}, () => sleep(5, {}));
        let [underWay, seen] = [0, 0];
        for (let i = 0; i < 30; i++) {
          await pool.submit(job(), () => void underWay--);
          seen = Math.max(seen, ++underWay);
        }
        await pool.close();
        assert.equal(seen, most);
      }));

  it("rejects a pending submit on close, and writes nothing afterwards", () =>
    withJobFiles(disk, {}, async ({ spec }) => {
      let puts = 0;
      const pool = openJobPool(spec, 2, {}, () => (puts++, sleep(5, {})));
      const waiting = assert.rejects(pool.submit(clusters(50_000)), Interrupted);
      await until(() => puts > 0);
      const [closed, before] = [pool.close(), puts];
      await Promise.all([closed, waiting, sleep(50)]);
      assert.equal(puts, before);
    }));

  it("writes no job that was already decoded when it was closed", () =>
    withJobFiles(disk, {}, async ({ spec }) => {
      const closings = [];
      const pool = openJobPool(spec, 1, {}, async () => (closings.push(pool.close()), {}));
      for (let i = 0; i < 3; i++) pool.submitNow(copy(i * KIB, KIB), () => undefined);
      await assert.rejects(pool.drain(), Interrupted);
      await Promise.all([...closings, sleep(20)]);
      assert.equal(closings.length, 1);
    }));

  it("reports a write error with its errno", async () => {
    await withJobFiles(disk, {}, async ({ spec }) => {
      const pool = openJobPool({ ...spec, storage: { ...spec.storage, fd: 1_000_000 } }, 2);
      try {
        await pool.submit(copy(0, 512));
        await assert.rejects(pool.drain(), (error) => {
          assert.ok(error instanceof TargetError && error.cause instanceof Error);
          assert.deepEqual([error.code, error.context["errno"]], ["TARGET_IO", "EBADF"]);
          assert.match(error.cause.message, /EBADF/);
          return true;
        });
      } finally {
        await pool.close();
      }
    });
  });
});
