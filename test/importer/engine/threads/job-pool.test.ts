/** The job pool, inline and with worker threads. Also covers decant-thread.ts. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { deflateRawSync } from "node:zlib";
import { FormatError } from "../../../../formats/errors.ts";
import { OrderedOutput } from "../../../../importer/engine/ordered/ordered-output.ts";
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
        assert.equal(pool.totals().bytesWritten, disk.length);
        assert.equal(pool.totals().writes, 64);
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
        if (threads === 1) return; // submit has thrown it already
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

describe("job pool with one thread", () => {
  it("runs jobs at once until they add up to 8 MiB, and then off the main thread", async () => {
    await withPool(disk, 1, async (pool) => {
      let done = 0;
      for (let i = 0; i < 9; i++) await pool.submit(copy(0, MIB), () => void done++);
      assert.equal(done, 7);
      await pool.drain();
      assert.equal(pool.totals().bytesWritten, 9 * MIB);
    });
  });

  it("queues four jobs, and then waits", async () => {
    await withPool(disk, 1, async (pool) => {
      for (let i = 0; i < 9; i++) await pool.submit(copy(0, MIB));
      await pool.drain();
      let done = 0;
      for (let i = 0; i < 4; i++) await pool.submit(copy(0, MIB), () => void done++);
      assert.equal(done, 0);
      await pool.submit(copy(0, MIB));
      assert.ok(done > 0);
    });
  });
});

describe("job pool with workers", () => {
  it("adds the planned threads for the first job that needs them", async () => {
    const image = Buffer.concat([deflateRawSync(disk.subarray(0, 4 * KIB))], MIB);
    const encoded = (encoding) => {
      const stored = { encoding, offset: 0, length: 4 * KIB + 512, decodedLength: 4 * KIB, skip: 0 };
      return { offset: 0, length: 4 * KIB, stored };
    };
    await withJobFiles(disk, {}, async ({ spec }) => {
      const pool = openJobPool(spec, 1, { forCopying: 2, forDecoding: 3 });
      try {
        for (const [index, item] of [plain(0, 512, 0), encoded("vhd-block"), encoded("deflate")].entries()) {
          await pool.submit(localJob(image, item));
          await pool.drain();
          assert.equal(pool.threads, index + 1);
        }
      } finally {
        await pool.close();
      }
    });
  });

  it("keeps at most two jobs per worker in flight", async () => {
    await withPool(disk, 2, async (pool) => {
      let inFlight = 0;
      let most = 0;
      for (let i = 0; i < 40; i++) {
        await pool.submit(copy(0, MIB), () => (inFlight -= 1));
        inFlight += 1;
        most = Math.max(most, inFlight);
      }
      await pool.drain();
      assert.equal(inFlight, 0);
      assert.equal(most, 4);
    });
  });

  it("keeps at most eight parts of an uncompressed, ordered output in flight", async () => {
    await withJobFiles(disk, {}, async ({ spec }) => {
      const ordered = new OrderedOutput({ write: () => sleep(5) }, true, "portable");
      const pool = openJobPool(spec, 2, { queueDepth: 10 }, ordered);
      let [inFlight, most] = [0, 0];
      try {
        for (let i = 0; i < 30; i++) {
          await pool.submit(copy(0, 4 * KIB), () => void inFlight--);
          most = Math.max(most, ++inFlight);
        }
      } finally {
        await pool.close();
      }
      assert.equal(most, 8);
    });
  });

  it("rejects a pending submit on close, and writes nothing afterwards", async () => {
    await withPool(disk, 2, async (pool, { target }) => {
      // Too long for any machine to finish. Only its last item makes the target larger than the disk.
      const long = localJob(
        disk,
        ...Array.from({ length: 50_000 }, () => plain(0, disk.length, 0)),
        plain(disk.length, disk.length, 0),
      );
      for (let i = 0; i < 4; i++) await pool.submit(long);
      const waiting = assert.rejects(pool.submit(long), Interrupted);
      while (target().length < disk.length) await sleep(1);
      await pool.close();
      const { writes } = pool.totals();
      assert.equal(target().length, disk.length, "closed in the middle");
      await waiting;
      await sleep(50);
      assert.equal(pool.totals().writes, writes);
    });
  });

  it("reports a worker's write error with its errno", async () => {
    await withJobFiles(disk, {}, async ({ spec }) => {
      assert.ok(spec.writer !== undefined);
      const pool = openJobPool({ ...spec, writer: { ...spec.writer, fd: 1_000_000 } }, 2);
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
