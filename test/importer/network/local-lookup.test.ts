import assert from "node:assert/strict";
import type { LookupAddress, LookupOptions } from "node:dns";
import { describe, it } from "node:test";
import { localLookup } from "../../../importer/network/local-lookup.ts";

function lookup(name: string, options: LookupOptions): Promise<string | LookupAddress[]> {
  return new Promise((resolve, reject) => {
    localLookup(name, options, (error, address) => (error === null ? resolve(address) : reject(error)));
  });
}

describe("localLookup", () => {
  it("resolves localhost to the loopback addresses", async () => {
    for (const name of ["localhost", "LocalHost"]) {
      assert.equal(await lookup(name, {}), "127.0.0.1");
      assert.equal(await lookup(name, { family: 6 }), "::1");
      assert.deepEqual(await lookup(name, { all: true }), [
        { address: "127.0.0.1", family: 4 },
        { address: "::1", family: 6 },
      ]);
      assert.deepEqual(await lookup(name, { all: true, family: 4 }), [{ address: "127.0.0.1", family: 4 }]);
    }
  });

  it("passes other names to the system resolver", async () => {
    assert.equal(await lookup("127.0.0.1", {}), "127.0.0.1");
    await assert.rejects(lookup("no-such-host.invalid", {}), (error) => error instanceof Error && "code" in error);
  });
});
