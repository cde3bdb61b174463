import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withoutSecrets } from "../../../importer/contract/without-secrets.ts";

describe("withoutSecrets", () => {
  it("redacts every occurrence, preferring the longer of two overlapping secrets", () => {
    assert.equal(withoutSecrets("a pass, a password, a pass", ["pass", "password"]), "a ***, a ***, a ***");
  });

  it("matches secrets literally, not as patterns", () => {
    assert.equal(withoutSecrets("x.*$& $&y", ["x.*$&"]), "*** $&y");
  });

  it("ignores secrets shorter than four characters", () => {
    assert.equal(withoutSecrets("abc and more", ["abc", ""]), "abc and more");
  });
});
