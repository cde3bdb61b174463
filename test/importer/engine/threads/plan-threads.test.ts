import assert from "node:assert/strict";
import { it } from "node:test";
import { planThreads } from "../../../../importer/engine/threads/plan-threads.ts";

/** The threads, the depth of each one's queue, and the MiB of a part. */
const PLANS = {
  "a local image": [{ source: "local" }, [8, 3, 1]],
  "a tiny image": [{ source: "local", fileSize: 1e6, output: "ordered" }, [1, 3, 1.5]],
  "a tiny image with compressed output": [{ source: "local", fileSize: 1e6, output: "compressed" }, [8, 3, 0.5]],
  "a download": [{ source: "download" }, [8, 4, 1]],
  "a stream": [{ source: "stream" }, [8, 8, 1]],
};

for (const [title, [facts, [threads, queueDepth, mebibytes]]] of Object.entries(PLANS))
  it(`plans the threads of ${title}`, () =>
    assert.deepEqual(planThreads(Object.assign({ threads: 8, output: "flat" }, facts)), {
      threads,
      queueDepth,
      partLength: mebibytes * 2 ** 20,
    }));
