import assert from "node:assert/strict";
import { it } from "node:test";
import { planThreads } from "../../../../importer/engine/threads/plan-threads.ts";

/** Threads at the start, for copying and for decoding, and the depth of each queue. */
const PLANS = {
  "a local image": [{ source: "local" }, [1, 8, 8, 2]],
  "a local image with direct writes": [{ source: "local", output: "direct" }, [1, 8, 8, 2]],
  "a tiny image": [{ source: "local", fileSize: 1e6 }, [1, 1, 1, 2]],
  "a tiny image with compressed output": [{ source: "local", fileSize: 1e6, output: "compressed" }, [8, 8, 8, 2]],
  "a download": [{ source: "download" }, [1, 1, 8, 4]],
  "a download with direct writes": [{ source: "download", output: "direct" }, [2, 2, 8, 4]],
  "a stream": [{ source: "stream" }, [1, 1, 8, 8]],
  "a slow stream with direct writes": [{ source: "stream", output: "direct", hasSlowWrapper: true }, [1, 2, 8, 8]],
  "a raw stream on two cores": [{ source: "raw stream", output: "direct", threads: 2 }, [1, 1, 1, 8]],
  "a raw stream on one core": [{ source: "raw stream", threads: 1 }, [1, 1, 1, 8]],
};

for (const [title, [facts, [atStart, forCopying, forDecoding, queueDepth]]] of Object.entries(PLANS))
  it(`plans the threads of ${title}`, () =>
    assert.deepEqual(planThreads(Object.assign({ threads: 8, output: "buffered" }, facts)), {
      atStart,
      forCopying,
      forDecoding,
      queueDepth,
    }));
