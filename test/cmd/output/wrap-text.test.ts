import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { wrapText } from "../../../cmd/output/wrap-text.ts";

describe("wrapText", () => {
  it("fills paragraphs", () => {
    assert.equal(wrapText("one\ntwo three four\n\nList:\n  five\n", 13), "one two three\nfour\n\nList:\n  five\n");
  });

  it("wraps a table row within its last column", () => {
    assert.equal(wrapText("  2   usage error", 14), "  2   usage\n      error");
  });

  it("continues a command with a backslash, outside quotes", () => {
    assert.equal(wrapText('  decant --member "Hard disk 2" a', 26), '  decant --member \\\n    "Hard disk 2" a');
  });
});
