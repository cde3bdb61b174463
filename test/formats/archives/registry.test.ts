import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { archives, detectArchive } from "../../../formats/archives/registry.ts";
import { buildTar } from "../../support/builders/tar.ts";

describe("detectArchive", () => {
  it("detects tar, and returns undefined for zeros or a short input", () => {
    assert.equal(detectArchive(buildTar([{ name: "a" }]))?.name, "tar");
    assert.equal(detectArchive(new Uint8Array(65_536)), undefined);
    assert.equal(detectArchive(Buffer.from("PK")), undefined);
  });

  it("gives each archive format a unique name", () => {
    assert.equal(new Set(archives.map(({ name }) => name)).size, archives.length);
  });
});
