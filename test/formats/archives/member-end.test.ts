import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkMemberEnd, memberEnd } from "../../../formats/archives/member-end.ts";
import { tar } from "../../../formats/archives/tar/tar.ts";
import { FormatError } from "../../../formats/errors.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { walkArchive } from "../../support/drivers/archive.ts";

describe("memberEnd and checkMemberEnd", () => {
  const file = buildTar([{ name: "disk", content: Buffer.alloc(1000, 1) }]);
  const member = walkArchive(tar, file).members[0] ?? { name: "", size: 0, extents: [] };

  it("reject an archive that ends before the member's last byte", () => {
    assert.equal(memberEnd(member), 512 + 1000);
    checkMemberEnd(member, 512 + 1000);
    assert.throws(
      () => checkMemberEnd(member, 512 + 999),
      (error) =>
        error instanceof FormatError &&
        error.code === "FORMAT_CORRUPT" &&
        /truncated at offset 1511, inside a member/.test(error.message),
    );
  });

  it("accept a fully sparse member at any archive length", () => {
    const hole = { name: "hole", size: 2 ** 40, extents: [] };
    assert.equal(memberEnd(hole), 0);
    checkMemberEnd(hole, 0);
  });
});
