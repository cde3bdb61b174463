import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as signatures from "../../../formats/identify/signatures.ts";
import { wordRemedy } from "../../../formats/remedy.ts";

const types = Object.values(signatures)
  .flat()
  .filter((one) => one.remedy !== undefined);

describe("the message for a file type", () => {
  it("has a name that continues a sentence", () => {
    assert.ok(types.length > 80);
    for (const { name } of types) assert.match(name, /^(?:an? \S.*[^.]|.*\bdata\b.*)$/);
  });

  it("has a remedy in whole sentences for every audience", () => {
    for (const { name, remedy } of types) {
      for (const to of ["command", "library", "cluster", "upload", "underCdi", "job"])
        assert.match(wordRemedy(remedy, to), /^[A-Z].*\.$/, `${name}, for ${to}`);
    }
  });
});
