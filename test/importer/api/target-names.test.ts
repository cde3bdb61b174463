import assert from "node:assert/strict";
import fs from "node:fs";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { convert } from "../../../importer/index.ts";
import { noise } from "../../support/builders/noise.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

const DISK = Buffer.from(noise(0, 4096));

/** Converts to a path that is relative to an empty directory, and checks the disk. */
function warningsOf(target: string, options = {}) {
  return withTemporaryFolder(async (folder) => {
    const before = process.cwd();
    process.chdir(folder);
    try {
      const { warnings } = await convert(Readable.from(DISK), target, { strict: true, threads: 1, ...options });
      assert.deepEqual(fs.readFileSync(target), DISK);
      return warnings.map(({ code, message }) => `${code} ${message}`).join();
    } finally {
      process.chdir(before);
    }
  });
}

describe("a target that is named like storage", () => {
  for (const [target, remedy] of [
    ["rbd:pool/name:id=admin:key=hunter2", /rbd map/],
    ["nbd://127.0.0.1:1/name", /nbd-client/],
    ["nbd+unix:///name?socket=nbd.sock", /nbd-client/],
    ["local:100/vm-100-disk-0.raw", /pvesm path/],
    ["local-lvm:vm-100-disk-0", /pvesm path.* start it with \.\/$/],
    ["oci:layout", /container image/],
    ["docker-archive:disk.img", /container image/],
    ["iscsi://user%hunter2@127.0.0.1/iqn/1", /a file or a block device/],
  ] as const) {
    it(`is refused with the way to its device, and without secrets: ${target}`, async () => {
      const error = await warningsOf(target).catch((caught) => caught);
      assert.equal(error.code, "USAGE");
      assert.match(error.remedy, remedy);
      assert.doesNotMatch(inspect(error), /hunter2/);
    });
  }

  it("gets no warning after ./, and neither does another name with a colon", async () => {
    for (const target of ["./local-lvm:vm-100-disk-0", "backup-12:30.raw"]) assert.equal(await warningsOf(target), "");
  });
});

describe("a target that is named like another format", () => {
  for (const target of ["disk.qcow2", "DISK.VMDK", "disk.vhdx"]) {
    it(`needs its format stated: ${target}`, async () => {
      await assert.rejects(warningsOf(target), { code: "USAGE", remedy: /outputFormat: "raw"/ });
      assert.equal(await warningsOf(target, { outputFormat: "raw" }), "");
    });
  }

  it("is refused in every format if it is a compressed file or an archive", async () => {
    for (const target of ["disk.raw.gz", "os.qcow2.XZ", "./vm.ova", "disk.tgz"]) {
      for (const outputFormat of [undefined, "raw", "qcow2"])
        await assert.rejects(warningsOf(target, { outputFormat }), { code: "USAGE", remedy: /compress or pack/ });
    }
  });

  it("may be a flat extent, which is raw", async () => assert.equal(await warningsOf("disk-flat.vmdk"), ""));
});
