import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { openTarget } from "../../../importer/targets/open-target.ts";

describe("null target", () => {
  it("accepts writes of any size and cannot be read", async () => {
    const target = openTarget("null:");
    assert.equal(target.kind, "null");
    assert.equal(target.zeros.startsZeroed, true);
    await target.begin(2 ** 50);
    await target.writer.write(new Uint8Array(10), 2 ** 49);
    target.zeros.add(0, 2 ** 49);
    await target.zeros.finish();
    assert.equal(target.zeros.writtenBytes, 0);
    await target.resize(2 ** 50);
    await target.flush();
    assert.throws(() => target.readAt(new Uint8Array(1), 0), { code: "USAGE" });
    target.commit();
    target.abort();
  });
});
