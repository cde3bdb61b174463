import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseNbdUri } from "../../../../importer/sources/nbd/uri.ts";

describe("parseNbdUri", () => {
  it("reads the server and the export name as the specification says", () => {
    const tcp = { host: "host.test", port: 10809 };
    for (const [uri, server, exportName] of [
      ["nbd://host.test", tcp, ""],
      ["NBD://host.test/", tcp, ""],
      ["nbd://host.test//a/../b%20c+d", tcp, "/a/../b c+d"],
      ["nbd://me:secret@[::1]:99/vda", { host: "::1", port: 99 }, "vda"],
      ["nbd+unix:///vda?socket=a+b%26c", { path: "a+b&c" }, "vda"],
      ["nbd+unix://?socket=%00/abstract", { path: "\0/abstract" }, ""],
    ] as const) {
      const { name, ...parsed } = parseNbdUri(uri);
      assert.deepEqual(parsed, { server, exportName, tlsHost: undefined });
      assert.doesNotMatch(name, /secret/);
    }
  });

  it("says which name the certificate of an nbds server must have", () => {
    const uris = ["NBDS://h:1/x", "nbds://[::1]", "nbds://h?tls-hostname=a", "nbds+unix:///?socket=s"];
    assert.deepEqual(
      uris.map((uri) => parseNbdUri(uri).tlsHost),
      ["h", "::1", "a", "localhost"],
    );
  });

  it("refuses unknown parameters and malformed parts", () => {
    const uris = `nbds://h?tls-verify-peer=false nbd://h?tls-hostname=a nbd+unix:///?socket=s&socket=t nbd://h?tls-type=psk nbd+unix:/// nbd+unix://h/?socket=s nbd+unix:///?socket=s&x=1
      nbd://h:99999 nbd://h/%ff nbd://h/%00 nbd://h/a#b nbd://h/${"a".repeat(4097)}`;
    for (const uri of uris.split(/\s+/)) assert.throws(() => parseNbdUri(uri), { code: "USAGE" }, uri);
  });
});
