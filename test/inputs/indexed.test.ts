/**
 * Archives with random access, whose disk is chosen before anything is written.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { compare, convert, inspect } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { convertFile, convertImage } from "../support/drivers/convert-image.ts";
import { assertDisk, assertRefusal, expectDisk } from "../support/drivers/expect-conversion.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { splitVmdk } from "./split-vmdk.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";
import { writeThreaded } from "../support/system/inline-writes.ts";

const DISK = partitionedDisk(2 << 20, 600_000);
const make = inputBuilder(DISK);
const build = (line: string, files = {}) => fs.readFileSync(make(line, files));

const PACKERS = {
  zip: "infozip -r",
  "zip with data descriptors": "infozip -r -fd",
  zip64: "infozip -r -fz",
  "7z": "sevenzip -mx1",
};

async function download(bytes: Buffer, fault = (_number: number) => undefined) {
  return await withServer({ bytes, etag: '"1"', fault }, ({ origin }) =>
    withTemporaryFolder((folder) => convertFile(`${origin}/vm`, folder)),
  );
}

describe("an archive with an index", { skip }, () => {
  for (const [kind, pack] of Object.entries(PACKERS)) {
    it(`${kind}: two disks are refused before the target is opened`, async () => {
      const archive = make(`cp disk.img other.img; ${pack} disk.img other.img`);
      // inspect reads only as far as a conversion does before it writes.
      assert.match((await inspect(archive)).refused?.message ?? "", /2 disks/);
    });

    it(`${kind}: the disk is found behind a large unidentified file, locally and over HTTP`, async () => {
      const archive = build(`truncate -s 9000001 a-kernel; echo note > z.txt; ${pack} a-kernel disk.img z.txt`, {
        "a-kernel": noise(0, 4096),
      });
      await expectDisk(archive, DISK);
      assertDisk(await download(archive), DISK);
    });
  }

  it("a zip is imported by its first GET when the server refuses every other request", async () => {
    const archive = build("echo note > README; infozip README disk.img");
    assertDisk(await download(archive, (number) => (number > 1 ? { status: 403 } : undefined)), DISK);
  });

  it("a zip whose directory is not in the order of its members is read as a stream", async () => {
    const archive = build("echo note > note.txt; infozip -X note.txt disk.img");
    const first = archive.lastIndexOf("PK\x01\x02", archive.lastIndexOf("PK\x01\x02") - 1);
    const [second, end] = [archive.lastIndexOf("PK\x01\x02"), archive.lastIndexOf("PK\x05\x06")];
    const parts = [[0, first], [second, end], [first, second], [end]].map((range) => archive.subarray(...range));
    await expectDisk(Buffer.concat(parts), DISK);
  });

  it("a zip is refused for its member count alone, before a member is read", async () => {
    const archive = build("echo note > README; infozip -fz README disk.img");
    archive.writeBigUInt64LE(65_537n, archive.lastIndexOf("PK\x06\x06") + 32);
    assertRefusal(await convertImage(archive), "FORMAT_OUT_OF_BOUNDS", [/more than 65536 entries/]);
  });

  it("a small file behind a large disk in a solid 7z is examined only in the single pass", async () => {
    const archive = make("cp disk.img other.img; truncate -s 32M disk.img; sevenzip -mx1 -ms=on disk.img other.img");
    assert.equal((await inspect(archive)).refused, null);
    await assert.rejects(convert(archive, "null:"), { message: /2 disks/ });
  });
});

describe("a split VMDK in an archive", { skip }, () => {
  for (const type of ["Sparse", "Flat"] as const) {
    it(`${type} extents are joined in a tar, and verified by two threads`, async (context) => {
      const started = writeThreaded(context);
      const converted = await convertImage(build(`${splitVmdk(type)}; tar -cSf out vm`), {
        threads: 2,
        args: ["--verify"],
      });
      assert.ok(started() > 0);
      assertDisk(converted, DISK);
      assert.equal(converted.result?.format, "vmdk");
    });

    for (const [kind, pack] of Object.entries(PACKERS)) {
      it(`${type} extents are joined in a ${kind}, locally and over HTTP`, async () => {
        const archive = build(`${splitVmdk(type)}; ${pack} vm`);
        await expectDisk(archive, DISK);
        assertDisk(await download(archive), DISK);
      });
    }
  }

  it("compare reads the joined extents of a zip", async () => {
    const archive = make(`${splitVmdk("Sparse")}; infozip -r vm`);
    assert.equal((await compare(archive, path.join(path.dirname(archive), "disk.img"))).equal, true);
  });

  it("the extents that qemu-img writes for 5 GiB give the same disk from a 7z", async () => {
    const archive = make(`mkdir vm; qemu-img create -f vmdk -o subformat=twoGbMaxExtentSparse vm/os.vmdk 5G
      qemu-io -c 'write -P 1 5100M 1M' -c 'write -P 2 2040M 20M' -c 'write -P 3 7M 4k' -c 'write -P 4 0 1k' vm/os.vmdk
      echo note > vm/os.nvram; sevenzip -mx1 -ms=on vm`);
    await convert(archive, `${archive}.raw`, { threads: 2 });
    execFileSync("qemu-img", ["compare", path.join(path.dirname(archive), "vm/os.vmdk"), `${archive}.raw`]);
  });

  for (const pack of ["tar -cf out", "infozip -r"]) {
    const pick = (change: string, ...args: string[]) =>
      convertImage(build(`${splitVmdk("Sparse")}; ${change}; ${pack} vm`), { args });

    it(`${pack}: a missing extent is named`, async () => {
      assertRefusal(await pick("rm vm/a-s001.vmdk"), "FORMAT_INVALID", [/"vm\/a-s001.vmdk".*not in the archive/]);
    });

    it(`${pack}: a truncated extent is refused, not filled from its neighbour`, async () => {
      assertRefusal(await pick("truncate -s -65536 vm/b-s001.vmdk"), "FORMAT_CORRUPT", [/outside the file/]);
    });

    it(`${pack}: an extent named by a path outside the archive is not opened`, async () => {
      assertRefusal(
        await pick(`sed -i "s#a-s001#$PWD/vm/a-s001#" vm/disk.vmdk`, "--member", "disk.vmdk"),
        "FORMAT_INVALID",
        [/not in the archive/],
      );
    });

    it(`${pack}: the base of a snapshot is imported only when --member names it`, async () => {
      const snapshot = "qemu-img create -f vmdk -o subformat=twoGbMaxExtentSparse -b disk.vmdk -F vmdk vm/snap.vmdk";
      assertRefusal(await pick(snapshot), "FORMAT_UNSUPPORTED", [/disks.*disk\.vmdk/, /snap\.vmdk/]);
      assertDisk(await pick(snapshot, "--member", "disk.vmdk"), DISK);
    });
  }

  it("a compressed tar is refused with the advice to use --follow", async () => {
    const archive = make(`${splitVmdk("Sparse")}; tar -czf out vm`);
    await assert.rejects(convert(archive, "null:"), { code: "FORMAT_UNSUPPORTED", remedy: /the option follow/ });
  });
});
