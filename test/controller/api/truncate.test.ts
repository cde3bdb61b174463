/**
 * Texts in fields with a limit.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { truncate } from "../../../controller/api/truncate.ts";
import { assertProperty } from "../../support/property.ts";

describe("truncate", () => {
  for (const [text, maxLength, wanted] of [
    ["", 10, ""],
    ["ten bytes.", 10, "ten bytes."],
    ["eleven byte", 10, "eleven …"],
    ["äöüäö", 10, "äöüäö"],
    ["äöüäöü", 10, "äöü…"],
    ["🐟🐟🐟", 8, "🐟…"],
  ] as const) {
    it(`cuts "${text}" to "${wanted}" for a limit of ${maxLength} bytes`, () => {
      assert.equal(truncate(text, maxLength), wanted);
    });
  }

  it("returns a prefix within the limit and never splits a character", async () => {
    await assertProperty(
      fc.property(
        fc.string({ unit: "grapheme", maxLength: 40 }),
        fc.integer({ min: 3, max: 60 }),
        (text, maxLength) => {
          // What stands for half a character may be one of the text's own.
          fc.pre(!text.includes("\uFFFD"));
          const cut = truncate(text, maxLength);
          assert.ok(Buffer.byteLength(cut) <= maxLength);
          assert.ok(cut === text || text.startsWith(cut.slice(0, -1)));
          assert.ok(!cut.includes("\uFFFD"));
        },
      ),
    );
  });
});
