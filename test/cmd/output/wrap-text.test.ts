import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { wrapText, writeWrapped } from "../../../cmd/output/wrap-text.ts";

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

describe("writeWrapped", () => {
  const text = "disk: 2 MiB in 0.10 s\n  note: one two three four\n";
  const written = (isTTY) => {
    let all = "";
    writeWrapped({ isTTY, columns: 19, write: (part) => void (all += part) }, text);
    return all;
  };

  it("wraps at words on a terminal, and indents the rest of each line", () => {
    assert.equal(written(true), "disk: 2 MiB in\n  0.10 s\n  note: one two\n    three four\n");
  });

  it("leaves the lines of a log whole", () => {
    assert.equal(written(false), text);
  });
});
