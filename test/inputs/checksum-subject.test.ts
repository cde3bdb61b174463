/**
 * Sound files whose published checksum is of something other than the source as it is stored.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { convert, convertAllDisks } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { buildOva } from "../support/builders/ova.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const convertAfter = (script, source, options, run = convert) =>
  withTemporaryFolder((cwd) => {
    fs.writeFileSync(`${cwd}/disk.img`, noise(1, 2 ** 20));
    fs.writeFileSync(`${cwd}/vm.ova`, buildOva({ disks: [{ name: "d.img", content: noise(1, 2 ** 20) }] }));
    execFileSync("sh", ["-ec", script], { cwd });
    return run(`${cwd}/${source}`, "null:", { checksumFile: `${cwd}/SUMS`, ...options });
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

describe("a list with only the unpacked file", { skip: requireTools("qemu-img", "xz", "zstd", "7zz") }, () => {
  const WRONG = { code: "SOURCE_CHECKSUM", remedy: /unpacked before it was hashed/ };
  for (const { file, suffix, pack, make = "true", run } of [
    { file: "disk.img", suffix: "gz", pack: "gzip disk.img" },
    { file: "disk.img", suffix: "zst", pack: "zstd -q disk.img", make: "truncate -s 99M disk.img" },
    { file: "disk.img", suffix: "zip", pack: "7zz a disk.img.zip disk.img" },
    { file: "disk.img", suffix: "7z", pack: "7zz a disk.img.7z disk.img" },
    { file: "d.qcow2", suffix: "xz", pack: "xz -0 d.qcow2", make: "qemu-img convert -O qcow2 disk.img d.qcow2" },
    { file: "d.tar", suffix: "gz", pack: "gzip d.tar", make: "tar -b 2000 -cf d.tar disk.img" },
    ...[convert, convertAllDisks].flatMap((run) => [
      { file: "vm.ova", suffix: "gz", pack: "gzip vm.ova", run },
      { file: "vm.ova", suffix: "zip", pack: "7zz a vm.ova.zip vm.ova", make: "truncate -s +1M vm.ova", run },
    ]),
  ]) {
    it(`checks ${file} in its .${suffix} to the last byte${run ? `, in ${run.name}` : ""}`, async () => {
      const checked = (change) =>
        convertAfter(`${make}; sha256sum ${file} > SUMS; ${change}; ${pack}`, `${file}.${suffix}`, {}, run);
      assert.match((await checked("true")).sourceVersion.checksum, /^sha256:/);
      await assert.rejects(checked(`truncate -s +512 ${file}`), WRONG);
    });
  }

  it("checks a file that a browser has unpacked without renaming it", async () => {
    const script = "sha256sum disk.img > SUMS; cp disk.img disk.img.gz";
    assert.equal((await convertAfter(script, "disk.img.gz")).size, 2 ** 20);
    await assert.rejects(convertAfter(`${script}; truncate -s 2M disk.img.gz`, "disk.img.gz"), { code: WRONG.code });
  });

  it("is refused for an archive that has a VM's files in the place of that file", () => {
    const script = "sha256sum vm.ova > SUMS; tar xf vm.ova; 7zz a vm.ova.zip *.ovf d.img";
    return assert.rejects(convertAfter(script, "vm.ova.zip", {}, convertAllDisks), { message: /source has several/ });
  });
});
