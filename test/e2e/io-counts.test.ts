/**
 * Counts the system calls that read an image and write its disk. Unlike a timing, this catches cluster-by-cluster reads
 * or written zeros on any machine.
 * The counts are in test/golden/io-counts.json (`npm run golden`). One thread keeps them deterministic.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { after, describe, it } from "node:test";
import { COUNTED_IMAGES, countLines, EMPTY_15_TIB, type CountedImage } from "../support/builders/counted-images.ts";
import { guestImage } from "../support/builders/qcow2.ts";
import { golden } from "../support/golden.ts";
import { traceDecant } from "../support/process/start-decant.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { requirePtrace, requireTools } from "../support/tools.ts";

interface Job extends CountedImage {
  readonly target?: "null:";
}

/** Counts by system call, on the image and on the disk. */
type Counts = Readonly<Record<"image" | "disk", Readonly<Record<string, number>>>>;

/** Without fdatasync, because a timer starts the early flushes. */
const CALLS = "pread64,pwrite64,preadv,preadv2,pwritev,fallocate,ftruncate,fsync";

/** Allows the header and the L1 table in a few reads, but not one read per entry. */
const MOST_CALLS_WHEN_EMPTY = 16;

const EMPTY: readonly Job[] = [
  EMPTY_15_TIB,
  { name: "empty qcow2 of 15 TiB, clusters of 2 MiB", make: () => guestImage("15T", "cluster_size=2M", []) },
  {
    name: "empty qcow2 of 64 TiB, clusters of 64 KiB, to null:",
    make: () => guestImage("64T", "cluster_size=64k", []),
    target: "null:",
  },
  {
    name: "empty qcow2 of 64 TiB, clusters of 2 MiB, to null:",
    make: () => guestImage("64T", "cluster_size=2M", []),
    target: "null:",
  },
];

const JOBS: readonly Job[] = [...EMPTY, ...COUNTED_IMAGES];

describe(
  "the number of read and write system calls",
  { skip: requirePtrace() || requireTools("qemu-img", "qemu-io") },
  () => {
    const counted: Record<string, Counts> = {};
    for (const job of JOBS) {
      it(`matches the golden counts for ${job.name}`, async () => {
        const counts = await countCalls(job);
        counted[job.name] = counts;
        if (EMPTY.includes(job)) assertFew(counts);
        if (process.env["UPDATE_GOLDEN"] !== undefined) return;
        const expected = JSON.parse(golden("io-counts.json", () => "{}")) as Record<string, Counts>;
        assert.deepEqual(counts, expected[job.name], "if the change is intended, run npm run golden");
      });
    }
    after(() => golden("io-counts.json", () => countLines(counted)));
  },
);

function assertFew({ image, disk }: Counts): void {
  const reads = image["pread64"] ?? 0;
  assert.ok(reads <= MOST_CALLS_WHEN_EMPTY, `${reads} reads`);
  assert.equal(disk["pwrite64"] ?? 0, 0, "nothing is written");
  const all = Object.values(disk).reduce((a, b) => a + b, 0);
  assert.ok(all <= MOST_CALLS_WHEN_EMPTY, `${all} calls on the disk`);
}

async function countCalls({ make, target }: Job): Promise<Counts> {
  return await withFolder(async (folder) => {
    const image = path.join(folder, "image");
    fs.writeFileSync(image, make());
    const disk = path.join(folder, "disk.raw");
    const args = ["convert", "--threads", "1", "--progress", "none", image, target ?? disk];
    const { status, stderr, trace } = await traceDecant(CALLS, args);
    assert.equal(status, 0, stderr);
    const { pread64 = 0, preadv2 = 0, ...others } = countOn(trace, image);
    // Whether a read is served by preadv2 or repeated with pread64 depends on the filesystem, so both count as one.
    const repeated = trace.filter((line) => /RWF_NOWAIT\) += -1/.test(line)).length;
    return {
      image: { pread64: pread64 + preadv2 - repeated, ...others },
      disk: countOn(trace, path.join(folder, ".disk.raw.decant-partial")),
    };
  });
}

/** How often each call was made on a descriptor of `file`, by name. */
function countOn(trace: readonly string[], file: string): Record<string, number> {
  const counts = new Map<string, number>();
  for (const line of trace) {
    const call = /^\d+\s+(\w+)\(\d+<([^>]*)>/.exec(line);
    if (call?.[1] === undefined || call[2] !== file) continue;
    counts.set(call[1], (counts.get(call[1]) ?? 0) + 1);
  }
  return Object.fromEntries([...counts].sort(([a], [b]) => (a < b ? -1 : 1)));
}
