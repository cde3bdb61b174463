/**
 * Links in a tar, read from a file and from a stream.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { file, hardLink, symbolicLink } from "../support/builders/container-image.ts";
import { buildTar, type TarEntry } from "../support/builders/tar.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { partitionedDisk } from "./input-builder.ts";

const DISK = partitionedDisk(1 << 20, 600_000);
const SEED = Buffer.alloc(1 << 16);
SEED.write("\x01CD001\x01", 0x8000, "latin1");
SEED.write("cidata".padEnd(32), 0x8028);
SEED.writeUInt32LE(SEED.length / 2048, 0x8050);
SEED.writeUInt16LE(2048, 0x8080);

/** The warning codes, or the error's message. Both ways of reading must agree. */
function outcomeOf(entries: readonly TarEntry[], member?: string): Promise<string> {
  return withTemporaryFolder(async (folder) => {
    const [bytes, local] = [buildTar(entries), path.join(folder, "vm.tar")];
    fs.writeFileSync(local, bytes);
    const run = (source: string | Readable) =>
      convert(source, "null:", { member }).then(
        ({ warnings }) => warnings.map(({ code }) => code).join(),
        (error: Error) => error.message,
      );
    const outcome = await run(local);
    assert.equal(await run(Readable.from([bytes])), outcome);
    return outcome;
  });
}

describe("a link in a tar", () => {
  it("that --member names is not replaced by another file of its base name", async () => {
    for (const link of [hardLink, symbolicLink]) {
      const entries = [file("v2.img", DISK), link("disk.img", "v2.img"), file("old/disk.img", DISK)];
      assert.equal(await outcomeOf(entries, "disk.img"), '"disk.img" is only a link to "v2.img"');
    }
  });

  it("of the same base name is refused, unless a full name was given", async () => {
    const entries = [file("vm/v2.img", DISK), symbolicLink("vm/disk.img", "v2.img"), file("vm/old/disk.img", DISK)];
    assert.match(await outcomeOf(entries, "disk.img"), /only a link.*\[ARCHIVE_MEMBER_IGNORED\]/);
    assert.equal(await outcomeOf(entries, "vm/old/disk.img"), "");
  });

  it("changes nothing if it leads to the disk", async () => {
    const entries = [
      file("vm/images/disk.img", DISK),
      symbolicLink("vm/links/current.img", "../images/./disk.img"),
      symbolicLink("vm/latest.img", "links/current.img"),
      hardLink("disk.img", "./vm/images/disk.img"),
      symbolicLink("vm/notes.txt", "/srv/notes.txt"),
    ];
    for (const member of [undefined, "disk.img"]) assert.equal(await outcomeOf(entries, member), "");
  });

  it("to a disk elsewhere refuses a cloud-init volume, and another disk", async () => {
    const link = symbolicLink("vm/disk.qcow2", "/pool/web.qcow2");
    assert.match(await outcomeOf([file("vm/seed.iso", SEED), link]), /only a link to "\/pool\/web.qcow2"$/);
    assert.match(await outcomeOf([link, file("vm/data.img", DISK)]), /only a link.*\[ARCHIVE_MEMBER_IGNORED\]/);
  });
});
