/**
 * --join and --no-join, which do not look at the content.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { compare, convert } from "../../importer/index.ts";
import { inputBuilder, partitionedDisk } from "./input-builder.ts";

const DISK = partitionedDisk(256 << 10);
const make = inputBuilder(DISK);

describe("numbered files", () => {
  it("are joined on request, although each is a whole disk", async () => {
    const out = make("cp disk.img out1.img; cp disk.img out2.img");
    await convert(`${out}1.img`, out, { join: true, strict: true });
    assert.ok(fs.readFileSync(out).equals(Buffer.concat([DISK, DISK])));
    assert.equal((await compare(`${out}1.img`, out, { join: true })).equal, true);
  });

  it("are left alone on request, and otherwise the message names both options", async () => {
    const piece = `${make("tail -c 224k disk.img | split -b 4k - out.")}.aa`;
    for (const follow of [false, true]) {
      assert.equal((await convert(piece, "null:", { follow, join: false, strict: true })).size, 4096);
      assert.match(
        (await convert(piece, "null:", { follow, accept: "SOURCE_MAY_BE_PIECE" })).warnings[0].message,
        /^(?=.*the option join(?!:))(?=.*the option join: false)/,
      );
    }
  });

  it("are not joined over a gap, from a later piece, or from a stream", async () => {
    const out = make("split -b 50k disk.img out.; rm out.ad");
    await assert.rejects(convert(`${out}.aa`, "null:", { join: true }), { code: "SOURCE_TRUNCATED" });
    for (const source of [`${out}.ab`, out.replace(/out$/, "disk.img"), fs.createReadStream(`${out}.aa`)])
      await assert.rejects(convert(source, "null:", { join: true }), { code: "USAGE" });
  });
});
