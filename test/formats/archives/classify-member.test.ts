import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { classifyHead, mayBeDisk } from "../../../formats/archives/classify-member.ts";
import { buildOvf, manifestOf } from "../../support/builders/ova.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { requireTools } from "../../support/tools.ts";

function withMagic(magic: string, at: number): Uint8Array {
  const bytes = Buffer.alloc(65_536);
  bytes.write(magic, at, "latin1");
  return bytes;
}

const startsAsDisk = (head: Uint8Array) => mayBeDisk(classifyHead(head));

describe("classifyHead", () => {
  it("recognises raw disks by their partition table or filesystem signature", () => {
    const magics: [string, number][] = [
      ["\x55\xaa", 510],
      ["EFI PART", 512],
      ["CD001", 32_769],
      ["\x53\xef", 0x438],
      ["XFSB", 0],
    ];
    for (const [magic, at] of magics) {
      assert.equal(startsAsDisk(withMagic(magic, at)), true, magic);
      assert.equal(startsAsDisk(withMagic(magic, at + 1)), false, magic);
    }
  });

  it("recognises gzip, zstd and tar as possible disks", () => {
    assert.equal(startsAsDisk(zlib.gzipSync("disk")), true);
    assert.equal(startsAsDisk(zlib.zstdCompressSync("disk")), true);
    assert.equal(startsAsDisk(buildTar([{ name: "disk" }])), true);
  });

  it("recognises the disk formats", { skip: requireTools("qemu-img") }, () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-disk-"));
    try {
      for (const format of ["qcow2", "vmdk", "vdi", "vhdx", "vpc"]) {
        const file = path.join(folder, `disk.${format}`);
        execFileSync("qemu-img", ["create", "-q", "-f", format, file, "1M"]);
        assert.equal(startsAsDisk(fs.readFileSync(file).subarray(0, 65_536)), true, format);
      }
    } finally {
      fs.rmSync(folder, { recursive: true, force: true });
    }
  });

  it("does not take text, empty files, zeros or an OVA's small files for a disk", () => {
    const entry = { name: "vm.ovf", content: Buffer.from("a") };
    const texts = [
      "",
      "a",
      "Read me.\n".repeat(9000),
      buildOvf({ disks: [] }),
      manifestOf([entry], "sha256"),
      "#!/bin/sh\n",
      "{}\n",
    ];
    for (const text of texts) assert.equal(startsAsDisk(Buffer.from(text)), false, text.slice(0, 20));
    assert.equal(startsAsDisk(new Uint8Array(65_536)), false);
  });
});
