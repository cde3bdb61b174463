import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { amended, FormatError } from "../../formats/errors.ts";

describe("FormatError", () => {
  it("carries code, remedy, context and cause", () => {
    const cause = new Error("below");
    const error = new FormatError("FORMAT_CORRUPT", "it is damaged", {
      remedy: "Fetch it again.",
      context: { offset: 5 },
      cause,
    });
    assert.ok(error instanceof Error);
    const { name, code, message, remedy, context } = error;
    assert.deepEqual(
      [name, code, message, remedy],
      ["FormatError", "FORMAT_CORRUPT", "it is damaged", "Fetch it again."],
    );
    assert.deepEqual(context, { offset: 5 });
    assert.equal(error.cause, cause);
  });

  it("defaults to no remedy, no cause and an empty context", () => {
    const error = new FormatError("FORMAT_INVALID", "no");
    assert.deepEqual([error.remedy, error.context, "cause" in error], [undefined, {}, false]);
  });
});

it("amended keeps an error's class, code, cause and whatever it is not given", () => {
  const error = new FormatError("FORMAT_CORRUPT", "old", { remedy: "Retry.", context: { offset: 1 }, cause: "why" });
  const copy = amended(error, { message: "new", context: { layer: "top" } });
  assert.ok(copy instanceof FormatError);
  assert.deepEqual(
    [String(copy), copy.code, copy.cause, copy.remedy, copy.context],
    ["FormatError: new", "FORMAT_CORRUPT", "why", "Retry.", { offset: 1, layer: "top" }],
  );
  assert.deepEqual([amended(error, { remedy: "Stop." }).remedy, error.context], ["Stop.", { offset: 1 }]);
});
