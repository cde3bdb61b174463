import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { nameFromBytes, osPath } from "../../../importer/system/os-path.ts";
import { assertProperty } from "../../support/property.ts";

describe("osPath", () => {
  it("round-trips arbitrary bytes and leaves valid UTF-8 unchanged", async () => {
    await assertProperty(
      fc.property(fc.uint8Array(), fc.string({ unit: "binary" }), (noise, text) => {
        const bytes = Buffer.concat([Buffer.from(text), noise]);
        assert.deepEqual(Buffer.from(osPath(nameFromBytes(bytes))), bytes);
        assert.equal(osPath(nameFromBytes(Buffer.from(text))), text);
      }),
    );
  });
});
