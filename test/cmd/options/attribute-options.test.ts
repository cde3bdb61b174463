import assert from "node:assert/strict";
import { it } from "node:test";
import { takeAttributes } from "../../../cmd/options/attribute-options.ts";
import { UsageError } from "../../../importer/errors.ts";

it("reads a file's attributes as qemu-img spells them", () => {
  for (const [text, bytes] of Object.entries({ 0: 0, 4096: 4096, "64k": 65_536, "1M": 1_048_576, "1.5m": 1_572_864 }))
    assert.deepEqual(takeAttributes([`extent_size_hint=${text}`]).attributes, { extentSizeHint: bytes });
  assert.deepEqual(takeAttributes(["nocow=off", "compat=1.1", "nocow=on"]), {
    attributes: { nocow: true },
    others: ["compat=1.1"],
  });
});

it("refuses a malformed attribute", () => {
  for (const option of ["nocow=1", "nocow=", ...["", "=", "=-1", "=4G", "=1MB"].map((end) => `extent_size_hint${end}`)])
    assert.throws(() => takeAttributes([option]), UsageError, option);
});
