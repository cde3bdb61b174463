import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseHeaders } from "../../../cmd/options/header-file.ts";
import { UsageError } from "../../../importer/errors.ts";

describe("parseHeaders", () => {
  it("reads one header per line, trims values, and skips comments and blank lines", () => {
    const text =
      "# for the mirror\r\nX-Token:  a: b \t\r\n\n  \nAuthorization: Bearer c\nX-Empty:\nX-Twice: 1\nX-Twice: 2";
    assert.deepEqual(parseHeaders(text, "file"), [
      ["X-Token", "a: b"],
      ["Authorization", "Bearer c"],
      ["X-Empty", ""],
      ["X-Twice", "1"],
      ["X-Twice", "2"],
    ]);
  });

  it("reports an invalid header by line number, without its text", () => {
    for (const line of ["hunter2", "hunter 2: x", ": hunter2", "X: hunter2\u0000", "X: hunter2\ry"]) {
      assert.throws(
        () => parseHeaders(`A: b\n${line}\n`, "file"),
        (error) => error instanceof UsageError && error.message.startsWith("line 2 of file is not a valid header"),
      );
    }
  });

  it("rejects a 60,000-character invalid line without catastrophic backtracking", () => {
    assert.throws(() => parseHeaders(`${"x".repeat(60_000)}\u0001`, "file"), UsageError);
    assert.throws(() => parseHeaders(`X:${" ".repeat(60_000)}\u0001`, "file"), UsageError);
  });
});
