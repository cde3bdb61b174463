import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FormatError } from "../../../formats/errors.ts";
import { withRead } from "../../../formats/helpers/byte-stream.ts";
import { StreamWindow } from "../../../importer/io/stream-window.ts";
import { MemberContent } from "../../../importer/unwrap/member-content.ts";
import { readAll } from "../../support/fakes/http-client.ts";

/** Reads of 8 bytes, so that they do not align with the extents. */
function windowOf(bytes: Uint8Array): StreamWindow {
  let at = 0;
  return new StreamWindow({
    read(into) {
      const piece = bytes.subarray(at, at + Math.min(8, into.length));
      into.set(piece);
      at += piece.length;
      return piece.length;
    },
    close: () => undefined,
  });
}

const OUTER = Buffer.from("0123456789abcdefghij");

describe("MemberContent", () => {
  it("concatenates the extents and fills holes with zeros", async () => {
    const extents = [
      { offset: 2, length: 3, hostOffset: 1 },
      { offset: 5, length: 9, hostOffset: 6 },
      { offset: 20, length: 1, hostOffset: 19 },
    ];
    const content = new MemberContent({ name: "disk", size: 23, extents }, windowOf(OUTER));
    const bytes = await readAll(withRead({ readSparse: (into) => content.readSparse(into), close: () => undefined }));
    assert.equal(bytes.toString("latin1"), `\0\x001236789abcde${"\0".repeat(6)}j\0\0`);
    assert.equal(await content.readSparse(new Uint8Array(1)), 0);
  });

  it("fails with FORMAT_CORRUPT if the archive ends inside the member", async () => {
    const member = { name: "disk", size: 30, extents: [{ offset: 0, length: 30, hostOffset: 0 }] };
    const content = new MemberContent(member, windowOf(OUTER));
    await assert.rejects(
      readAll(withRead({ readSparse: (into) => content.readSparse(into), close: () => undefined })),
      (error) => {
        return (
          error instanceof FormatError && error.code === "FORMAT_CORRUPT" && /inside its member/.test(error.message)
        );
      },
    );
  });
});
