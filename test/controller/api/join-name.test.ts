import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { joinName } from "../../../controller/api/join-name.ts";

/** RFC 1123, as the API server checks it. */
const SUBDOMAIN = /^(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;

describe("joinName", () => {
  it("gives a valid name for a suffix of any length", () => {
    for (let length = 1; length <= 253; length++) assert.match(joinName("cdi-upload", "c".repeat(length)), SUBDOMAIN);
  });

  it("gives a valid name wherever the base has a dot", () => {
    for (let at = 1; at < 252; at++)
      assert.match(joinName(`${"a".repeat(at)}.`.padEnd(253, "b"), "scratch"), SUBDOMAIN);
  });

  it("keeps the suffix while one character of the base fits", () => {
    assert.match(joinName("import-proxy-cm", "c".repeat(242)), /^i-[0-9a-f]{8}-c{242}$/);
    assert.match(joinName("import-proxy-cm", "c".repeat(243)), /^import-proxy-cm-[0-9a-f]{8}$/);
  });
});
