import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { authOf, basicHeader, withoutAuth } from "../../../importer/network/basic-auth.ts";

describe("basic authentication", () => {
  it("takes percent-decoded credentials from a URL", () => {
    assert.deepEqual(authOf(new URL("http://me%40home:p%3Aw@host/")), { user: "me@home", password: "p:w" });
    assert.deepEqual(authOf(new URL("http://100%:50%x@host/")), { user: "100%", password: "50%x" });
    assert.deepEqual(authOf(new URL("http://:token@host/")), { user: "", password: "token" });
    assert.equal(authOf(new URL("http://host/")), undefined);
  });

  it("keeps a stray percent sign, and decodes the escapes around it", () => {
    const passwords = ["50%^up", "a%z=b", "50%off%40home", "9%ab^", "%ü%E2%82%AC%2541"];
    assert.deepEqual(
      passwords.map((password) => authOf(new URL(`http://me:${password}@host/`)).password),
      ["50%^up", "a%z=b", "50%off@home", "9%ab^", "%ü€%41"],
    );
  });

  it("strips user info and fragment from a copy of the URL", () => {
    const url = new URL("http://me:pw@host/a?b#c");
    assert.equal(withoutAuth(url).href, "http://host/a?b");
    assert.equal(url.href, "http://me:pw@host/a?b#c");
  });

  it("encodes the header as UTF-8", () => {
    // RFC 7617, sections 2 and 2.1
    assert.equal(basicHeader({ user: "Aladdin", password: "open sesame" }), "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");
    assert.equal(basicHeader({ user: "test", password: "123£" }), "Basic dGVzdDoxMjPCow==");
  });
});
