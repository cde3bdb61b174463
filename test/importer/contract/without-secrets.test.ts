import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { lineWithoutSecrets, rememberUrlSecrets, withoutSecrets } from "../../../importer/contract/without-secrets.ts";

describe("withoutSecrets", () => {
  it("redacts every occurrence, preferring the longer of two overlapping secrets", () => {
    assert.equal(withoutSecrets("a pass, a password, a pass", ["pass", "password"]), "a ***, a ***, a ***");
  });

  it("matches secrets literally, not as patterns", () => {
    assert.equal(withoutSecrets("x.*$& $&y", ["x.*$&"]), "*** $&y");
  });

  for (const [text, shown] of [
    ['cannot open "http://me:pass@host/a?sig=x&y": missing', 'cannot open "http://***@host/a?***": missing'],
    ["http://CORP\\me:pass@host:80/a", "http://***@host:80/a"],
    ["ftp://me@corp:p/a?s#s@w@host/a@b", "ftp://***@host/a@b"],
    ["/data/https:/token@host/a?x.", "/data/https:/***@host/a?***."],
    ["http://[::1]:80/a?mail=a@b", "http://[::1]:80/a?***"],
    ["docker://me:pass@host@sha256:00", "docker://***@host@sha256:00"],
    ["s3://bucket/a?versionId=1&sig=x", "s3://bucket/a?***"],
    ["http://me:12/x@host:80/a", "http://***@host:80/a"],
    ["no http://host/a;jsessionid=1A.node2: 404", "no http://host/a;jsessionid=***: 404"],
    ["http://host/a?uuid=1", "http://host/a?***"],
  ]) {
    it(`shows ${text} as ${shown}`, () => assert.equal(withoutSecrets(text), shown));
  }

  for (const text of [
    "docker://alpine:3@sha256:00",
    "docker://alpine@sha256:00",
    "http://host:8080/a@b",
    "file:///a@b",
    "vm-10:30@host.raw",
    "vm-10:30:00@host.qcow2.xz",
    "rbd:pool/disk@snapshot",
    "vi://HOST/?uuid=UUID",
    "nbd+unix:///EXPORT?socket=PATH",
    "Did you mean http://host/a?",
  ]) {
    it(`keeps ${text}`, (t) => {
      t.after(() => rememberUrlSecrets([]));
      rememberUrlSecrets([text]);
      assert.equal(withoutSecrets(text), text);
    });
  }

  for (const [input, text, shown] of [
    ["me:disk@host/a?sig=x", "no disk at me:disk@host/a?sig=x", "no disk at me:***@host/a?***"],
    ['http://me:a long pass "x"@host', String.raw`"http://me:a long pass \"x\"@host"`, '"http://***@host"'],
    ["me:pass@host/a.raw", "me:pass@host/a.raw", "me:***@host/a.raw"],
    ["me:pass@host:a.raw", "me:pass@host:a.raw", "me:***@host:a.raw"],
    ["token@host.example/a.raw", "no token@host.example/a.raw", "no ***@host.example/a.raw"],
    ["me:pass@host.zip", "me:pass@host.zip", "me:***@host.zip"],
    ["me:a/b@host:80/a", "cannot open me:a/b@host:80/a", "cannot open me:***@host:80/a"],
    ["http://me:0123456789abcdef@host", "http://me:0123456789abc…", "http://me:***…"],
    ["http://0123456789abcdef@host", "http://0123456789abc…", "http://***…"],
  ]) {
    it(`hides what a message quotes of the argument ${input}`, (t) => {
      t.after(() => rememberUrlSecrets([]));
      rememberUrlSecrets([input]);
      assert.equal(withoutSecrets(text), shown);
    });
  }

  it("keeps a line of JSON valid", () => {
    assert.equal(lineWithoutSecrets('{"a":"http://host?x","b":1}\n'), '{"a":"http://host?***","b":1}\n');
  });

  it("ignores secrets shorter than four characters", () => {
    assert.equal(withoutSecrets("abc and more", ["abc", ""]), "abc and more");
  });
});

describe("a password that a URL parser takes for the host", () => {
  it("is hidden in the URL and in the failed lookup", (test) => {
    test.after(() => rememberUrlSecrets([]));
    rememberUrlSecrets(["http://bob:P@Sekr3t/more@example.org/disk"]);
    assert.equal(
      withoutSecrets("cannot read http://sekr3t/more@example.org/disk: getaddrinfo ENOTFOUND sekr3t"),
      "cannot read http://***/***@example.org/disk: getaddrinfo ENOTFOUND ***",
    );
  });
});
