import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { consequences } from "../../../importer/contract/outcome.ts";
import { SourceError } from "../../../importer/errors.ts";
import { crc32cChecked } from "../../../importer/io/crc32c-stream.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { slowCrc32c } from "../../support/builders/vhdx.ts";
import { readAll } from "../../support/fakes/http-client.ts";
import { streamOf } from "../../support/fakes/streams.ts";

const BYTES = baseDisk(4096 + 7);

describe("CRC-32C stream", () => {
  it("passes through bytes that match the CRC, for any chunk size", async () => {
    for (const length of [1, 7, 4096, BYTES.length]) {
      const stream = crc32cChecked(
        streamOf(BYTES, () => length),
        slowCrc32c(BYTES),
        "disk",
      );
      assert.ok((await readAll(stream)).equals(BYTES));
      assert.equal(await stream.read(Buffer.alloc(1)), 0);
    }
    assert.equal((await readAll(crc32cChecked(streamOf(Buffer.alloc(0)), 0, "disk"))).length, 0);
  });

  it("fails at EOF with a retryable error if the CRC differs", async () => {
    const damaged = Buffer.from(BYTES);
    damaged.writeUInt8(damaged.readUInt8(100) ^ 1, 100);
    for (const bytes of [damaged, BYTES.subarray(1), Buffer.alloc(0)]) {
      const stream = crc32cChecked(
        streamOf(bytes, () => 1000),
        slowCrc32c(BYTES),
        "gs://b/k",
      );
      assert.equal(await stream.read(Buffer.alloc(0)), 0);
      await assert.rejects(readAll(stream), (error) => {
        assert.ok(error instanceof SourceError && error.context.restart === "from-zero");
        assert.equal(consequences[error.code].retry, "transient");
        assert.match(
          error.message,
          /^gs:\/\/b\/k was corrupted in transit: its CRC-32C is [0-9a-f]{8}, but the server reports [0-9a-f]{8}$/,
        );
        return true;
      });
    }
  });
});
