import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FormatError } from "../../../formats/errors.ts";
import { bytesOf, namesOf } from "../../../importer/extract/entry-path.ts";

describe("the path of an archive entry", () => {
  it("is split into components, without empty and '.' ones", () => {
    for (const path of ["a/b", "./a/b", "/a/b", "//a//b/", "a/./b/."])
      assert.deepEqual(namesOf(path), ["a", "b"], path);
    for (const path of ["", ".", "./", "/", "/./."]) assert.deepEqual(namesOf(path), [], path);
    assert.deepEqual(namesOf("..a/b../..."), ["..a", "b..", "..."]);
  });

  it("is rejected if it contains '..'", () => {
    for (const path of ["..", "../a", "/..", "a/..", "a/../b", "./../a", "a/..//"]) {
      assert.throws(() => namesOf(path), FormatError, path);
    }
  });

  it("is rejected with a NUL or more than 1024 components", () => {
    assert.throws(() => namesOf("a\0"), { code: "FORMAT_INVALID" });
    assert.equal(namesOf("a/".repeat(1024)).length, 1024);
    assert.throws(() => namesOf("a/".repeat(1025)), { code: "FORMAT_OUT_OF_BOUNDS" });
  });

  it("keeps bytes that are not valid UTF-8", () => {
    assert.deepEqual([...bytesOf("\udce4ä")], [0xe4, 0xc3, 0xa4]);
  });
});
