import assert from "node:assert/strict";
import { it } from "node:test";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { SlowSeeks } from "../../../../importer/engine/local/slow-seeks.ts";

for (const [title, jobs, step, waitedMs, isSlow] of [
  ["are slow if jobs that go back in the file wait long", 10, -1, 500, true],
  ["are not blamed for a slow source that is read in order", 10, 1, 500, false],
  ["are not slow on fast storage, however long the run", 1000, -1, 10, false],
  ["are not judged by a short wait", 3, -1, 500, false],
])
  it(`seeks ${title}`, () => {
    const seeks = new SlowSeeks();
    for (let n = 0; n < jobs; n++) seeks.add({ length: MIB, reads: [{ offset: (jobs + n * step) * MIB }] }, waitedMs);
    assert.equal(seeks.isSlow, isSlow);
  });
