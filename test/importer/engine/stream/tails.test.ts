import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Hold } from "../../../../importer/engine/stream/hold.ts";
import { ScratchNeeded, spillInto } from "../../../../importer/engine/stream/spill-file.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

const startOf = (index) => 100 + index * 1000;
const tailOf = (index) => Buffer.alloc(2 + (index % 510), `${index},`);

async function holdWith(count, openSpill) {
  const hold = new Hold(openSpill);
  for (let index = 0; index < count; index++) await hold.tails.keep(startOf(index), tailOf(index));
  hold.forgetTails(Infinity);
  return hold;
}

describe("the kept tails of compressed clusters", () => {
  it("are all read back, from memory and from their file", async () => {
    await withTemporaryFolder(async (folder) => {
      const hold = await holdWith(20_000, () => spillInto(folder));
      for (let index = 0; index < 20_000; index++) {
        const [start, tail] = [startOf(index), tailOf(index)];
        assert.ok(tail.subarray(1).equals(hold.read(start + 1, 1000)), `tail ${index}`);
        assert.equal(hold.read(start - 1, 9) ?? hold.read(start + tail.length, 9), undefined);
      }
      hold.close();
    });
  });

  it("need no scratch space until a missing tail is asked for", async () => {
    const failure = new ScratchNeeded("none");
    const hold = await holdWith(9000, () => Promise.reject(failure));
    assert.ok(tailOf(0).equals(hold.read(startOf(0), 1000)));
    assert.deepEqual([hold.read(startOf(8192), 9), hold.tails.failure], [undefined, failure]);
  });
});
