/**
 * The mode that a disk's file gets: that of the empty file which it replaces, or else no more than its source's.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { convert, convertAllDisks } from "../../importer/index.ts";
import { inputBuilder, partitionedDisk, skip } from "../inputs/input-builder.ts";
import { buildImage, buildLayer, file as layerFile, ociArchive } from "../support/builders/container-image.ts";
import { buildOva } from "../support/builders/ova.ts";
import { requireRoot } from "../support/tools.ts";

const MIB = 1 << 20;
const disk = partitionedDisk(4 * MIB);
const build = inputBuilder(disk);

const make = (line, files = {}) => build(`${line}; touch -d yesterday *`, files);
const beside = (file, name) => path.join(path.dirname(file), name);

describe("an empty target", { skip }, () => {
  it("is written without force, and keeps its mode", async () => {
    const file = make("touch out; chmod 660 out");
    await convert(beside(file, "disk.img"), file);
    assert.deepEqual([fs.readFileSync(file).equals(disk), fs.statSync(file).mode & 0o777], [true, 0o660]);
  });

  it("of another user is written only in a directory that others cannot write", { skip: requireRoot() }, async () => {
    const file = make("touch out; chown 1 out; chmod 1777 .");
    await assert.rejects(convert(beside(file, "disk.img"), file), { code: "USAGE", message: /already exists/ });
    fs.chmodSync(path.dirname(file), 0o755);
    await convert(beside(file, "disk.img"), file);
    assert.deepEqual([fs.statSync(file).size, fs.statSync(file).uid], [disk.length, 1]);
  });

  it("is refused while it is open for writing, since that descriptor would not see the disk", async () => {
    const file = make("touch out");
    await using _ = await fs.promises.open(file, "r+");
    await assert.rejects(convert(beside(file, "disk.img"), file), { code: "USAGE", message: /already exists/ });
  });

  it("is kept if it gets data during the conversion", async () => {
    const file = make("touch out");
    async function* source() {
      yield disk.subarray(0, MIB);
      fs.writeFileSync(file, "data");
      yield disk.subarray(MIB);
    }
    await assert.rejects(convert(source(), file), { code: "USAGE", message: /already exists/ });
    assert.equal(fs.readFileSync(file, "utf8"), "data");
  });
});

describe("a new file", { skip }, () => {
  for (const [line, mode] of [
    ["chmod 600 out", 0o600],
    ["chmod 440 out", 0o640],
    ["chmod 444 out", 0o644],
    ...(process.getuid() === 0
      ? [
          ["chmod 640 out; chgrp 1 out", 0o600],
          ["chgrp 1 out", 0o644],
        ]
      : []),
    ["chmod 600 base", 0o600],
  ]) {
    it(`has mode ${mode.toString(8)} after ${line}`, async (t) => {
      const umask = process.umask(0o022);
      t.after(() => process.umask(umask));
      const file = make(`image qcow2 base; qemu-img create -qf qcow2 -F qcow2 -b base out; ${line}`);
      await convert(file, beside(file, "disk"), { follow: true });
      assert.equal(fs.statSync(beside(file, "disk")).mode & 0o777, mode);
    });
  }

  it("of a private later piece is private", async () => {
    const file = make("split -dn 2 disk.img d.; chmod 600 d.01");
    await convert(beside(file, "d.00"), file, { join: true });
    assert.equal(fs.statSync(file).mode & 0o077, 0);
  });

  it("of a private OCI archive is private", async () => {
    const file = make("chmod 600 out", {
      out: ociArchive(buildImage([buildLayer([layerFile("disk/a", disk)])])),
    });
    await convert(`oci-archive:${file}`, beside(file, "disk"));
    assert.equal(fs.statSync(beside(file, "disk")).mode & 0o077, 0);
  });

  it("of a private OVA is private", async () => {
    const ova = buildOva({ disks: [{ name: "d.img", content: disk, capacity: disk.length }] });
    const file = make("chmod 600 out", { out: ova });
    const { disks } = await convertAllDisks(file, beside(file, "vm"));
    assert.equal(fs.statSync(disks[0].target).mode & 0o077, 0);
  });
});
