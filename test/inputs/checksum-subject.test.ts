/**
 * Sound files whose published checksum is of something other than the source as it is stored.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const convertAfter = (script, source, options) =>
  withTemporaryFolder((cwd) => {
    fs.writeFileSync(`${cwd}/disk.img`, noise(1, 2 ** 20));
    execFileSync("sh", ["-ec", script], { cwd });
    return convert(`${cwd}/${source}`, "null:", { checksumFile: `${cwd}/SUMS`, ...options });
  });

describe("a checksum", () => {
  it("of the unpacked image is explained", () =>
    assert.rejects(convertAfter("sha256sum < disk.img > SUMS; gzip disk.img", "disk.img.gz"), {
      code: "SOURCE_CHECKSUM",
      remedy: /^The gzip file was hashed .* unpacked/,
    }));

  for (const [split, first] of Object.entries({
    "-d disk.img disk.img.": "disk.img.00",
    "disk.img disk.img.part-": "disk.img.part-aa",
  })) {
    const pieces = (script) => convertAfter(`split -b 400k ${split}; ${script}`, first, { join: true });

    it(`of the whole file covers the pieces from ${first} on`, async () => {
      assert.equal((await pieces("sha256sum disk.img* > SUMS")).size, 2 ** 20);
      await assert.rejects(pieces("echo >> disk.img; sha256sum disk.img > SUMS"), { code: "SOURCE_CHECKSUM" });
    });

    it(`for each piece from ${first} on is refused before the conversion`, () =>
      assert.rejects(pieces("sha256sum disk.img.* > SUMS"), { code: "USAGE", message: /for each piece/ }));
  }
});
