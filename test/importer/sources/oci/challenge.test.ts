import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseChallenges } from "../../../../importer/sources/oci/challenge.ts";

describe("parseChallenges", () => {
  it("parses Bearer and Basic challenges", () => {
    const header = `Bearer realm="https://auth.docker.io/token",service="registry.docker.io",scope="repository:a/b:pull,push"`;
    assert.deepEqual(parseChallenges(header), [
      {
        scheme: "bearer",
        parameters: {
          realm: "https://auth.docker.io/token",
          service: "registry.docker.io",
          scope: "repository:a/b:pull,push",
        },
      },
    ]);
    assert.deepEqual(parseChallenges(`BASIC REALM=plain`), [{ scheme: "basic", parameters: { realm: "plain" } }]);
  });

  it("parses several challenges with quoted commas", () => {
    const schemes = parseChallenges(`Negotiate, Basic realm="a, b \\"c\\"" , Bearer realm=x,service=y`);
    assert.deepEqual(schemes, [
      { scheme: "negotiate", parameters: {} },
      { scheme: "basic", parameters: { realm: `a, b "c"` } },
      { scheme: "bearer", parameters: { realm: "x", service: "y" } },
    ]);
  });

  it("returns no parameters for a malformed header", () => {
    for (const header of ["", "=", `"`, "realm=x", ",,,", `Bearer realm="open`]) {
      assert.deepEqual(
        parseChallenges(header).flatMap(({ parameters }) => Object.keys(parameters)),
        [],
        header,
      );
    }
    const long = parseChallenges(`Bearer ${'a="b",'.repeat(100_000)}`);
    assert.ok(long.length <= 2);
  });
});
