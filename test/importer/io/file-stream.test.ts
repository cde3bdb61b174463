import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FileStream } from "../../../importer/io/file-stream.ts";
import { readAll } from "../../support/drivers/decode.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { withStored } from "../../support/drivers/job-files.ts";

describe("FileStream", () => {
  it("reads the whole file and leaves it open", async () => {
    const bytes = baseDisk(100_000);
    await withStored(bytes, async (file) => {
      for (const length of [1000, 65_536, 200_000]) {
        assert.ok((await readAll(new FileStream(file), length)).equals(bytes));
      }
      assert.equal(file.readAt(new Uint8Array(5), 0), 5);
    });
  });
});
