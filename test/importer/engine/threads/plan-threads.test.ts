import assert from "node:assert/strict";
import { it } from "node:test";
import { planThreads } from "../../../../importer/engine/threads/plan-threads.ts";

/** The threads, the plain jobs, the slots, and the MiB of a part. */
const PLANS = {
  "a local image": [{ source: "local" }, [8, 4, 10, 2]],
  "a download on two cores": [{ source: "download", threads: 2 }, [2, 6, 4, 2.75]],
  "a stream": [{ source: "stream" }, [8, 8, 10, 2]],
  "a tiny image with a table": [{ source: "local", fileSize: 1e6, isOrdered: true }, [1, 4, 3, 1.5]],
  "a tiny, compressed output": [
    { source: "local", fileSize: 1e6, isOrdered: true, blockSize: 2 ** 16 },
    [8, 4, 18, 0.5],
  ],
  "large compressed blocks": [{ source: "local", isOrdered: true, blockSize: 2 ** 21 }, [8, 4, 50, 0.5]],
};

for (const [title, [facts, [threads, plainJobs, slots, mebibytes]]] of Object.entries(PLANS))
  it(`plans the threads of ${title}`, () =>
    assert.deepEqual(planThreads(Object.assign({ threads: 8 }, facts)), {
      threads,
      plainJobs,
      slots,
      partLength: mebibytes * 2 ** 20,
    }));
